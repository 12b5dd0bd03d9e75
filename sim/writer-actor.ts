/**
 * A program that writes a volume. It reports its writes and every acknowledgement to the model, and compares its reads
 * with the model.
 */
import { VolumeError } from '../src/protocol/errors.ts'
import { blockNumber, type Lsn, type VolumeId, volumeName } from '../src/protocol/lsn.ts'
import { FIRST_RECORD_FORMAT, RECORD_FORMAT } from '../src/protocol/record.ts'
import type { Change } from '../src/volume/records/change.ts'
import type { VolumeWriter } from '../src/volume/writing/writer.ts'
import { faultyCacheFile } from './cache-file.ts'
import type { SimClient } from './client.ts'
import { type Timeline, Violation, type VolumeModel } from './oracle.ts'
import type { Random } from './random.ts'
import { NO_ANSWER } from './sim-registry.ts'
import type { Simulation } from './simulation.ts'

const GRANULE_BYTES = 16
/** Maximum number of concurrent operations. */
const OPERATIONS_MAX = 12

type Step =
  | { readonly block: number; readonly how: 'delta' | 'full' | 'zeros' }
  | { readonly trim: number; readonly count: number }

/** Maximum number of blocks that are read together. */
const RUN_BLOCKS_MAX = 6
const EMPTY = new Uint8Array(0)

/** Length of the pattern that compressible blocks repeat. */
const REPEATED_BYTES = 64

/** Fills a block with arithmetic sequences, like an index page with tuples of 16 bytes. */
function fillSequences(bytes: Uint8Array): void {
  const words = new Uint32Array(bytes.buffer, bytes.byteOffset, bytes.length / 4)
  for (let w = 4; w < words.length; w++) words[w] = (words[w - 4] as number) + (words[w % 4] as number)
}

export class WriterActor {
  readonly client: SimClient
  readonly volume: VolumeId
  readonly #simulation: Simulation
  readonly #random: Random
  #writer: VolumeWriter | undefined
  #timeline: Timeline | undefined
  #operations = 0
  #runs = 0
  /** The last record of each group that was reported to the simulation. */
  readonly #ends = new Map<number, Lsn>()

  constructor(simulation: Simulation, client: SimClient, volume: VolumeId) {
    this.#simulation = simulation
    this.client = client
    this.volume = volume
    this.#random = simulation.random.fork(client.name)
    client.onTick(() => this.#noteProgress())
  }

  get writer(): VolumeWriter | undefined {
    return this.#writer
  }

  get isOpen(): boolean {
    return this.client.state === 'up' && this.#writer?.state === 'open'
  }

  /** Whether the process has crashed or lost the volume. */
  get isOver(): boolean {
    return this.client.state === 'down' || (this.#writer !== undefined && this.#writer.state !== 'open')
  }

  get isIdle(): boolean {
    return this.#operations < OPERATIONS_MAX
  }

  get #model(): VolumeModel {
    return this.#simulation.oracle.volume(this.volume)
  }

  /** Opens the volume. */
  async open(): Promise<void> {
    const { swarm, hasMoves, hasDiskCaches } = this.#simulation
    const after = this.client.after.bind(this.client)
    const writer = await this.client.volumes.open(this.volume, {
      cacheFile: hasDiskCaches ? faultyCacheFile(swarm.blockBytes, this.#random.fork('cache'), after) : undefined,
      cacheBytes: swarm.blockBytes * swarm.writer.cacheBlocks,
      unackedBytesMax: swarm.writer.unackedBytesMax,
      frameBytes: swarm.writer.frameBytes,
      compressBytesMin: swarm.writer.packBytesMin,
      // The format can change at any time.
      recordFormat: () => (hasMoves && this.#random.chance(0.9) ? RECORD_FORMAT : FIRST_RECORD_FORMAT),
    })
    const { epoch } = writer.volume
    const timeline = this.#model.timelineOf(epoch)
    if (timeline === undefined)
      throw new Violation('every recovery is recorded', `${volumeName(this.volume)} epoch ${epoch}`)
    this.#simulation.ledger.addWriter(this.volume, epoch, this.client.name)
    // Also if the process has crashed while it sent its first messages: they told some nodes that the start is durable.
    timeline.acknowledge(timeline.start)
    if (this.client.state === 'down') return
    this.#timeline = timeline
    this.#writer = writer
    this.#simulation.count('writer opened')
    writer.onDurable((vdl) => timeline.acknowledge(vdl))
    this.#simulation.leases?.hold(this.client, writer)
  }

  /** Reports records that the volume writes by itself (wall clock). */
  #noteProgress(): void {
    const writer = this.#writer
    if (writer === undefined || this.#timeline === undefined) return
    this.#model.advanceHead(this.#timeline, writer.lastLsn)
    this.#noteEnds(writer)
  }

  #noteEnds(writer: VolumeWriter): void {
    for (const { group, lastLsn: last } of writer.replication.groups.values()) {
      if (this.#ends.get(group) === last) continue
      this.#ends.set(group, last)
      this.#simulation.recordGroupEnd(this.volume, group, writer.lastLsn, last, writer.volume.epoch)
    }
  }

  // -------------------------------------------------------------- writing

  writeDelta(): Promise<void> {
    return this.#write([{ block: this.#block(), how: 'delta' }])
  }

  writeFull(): Promise<void> {
    return this.#write([{ block: this.#block(), how: this.#random.chance(0.1) ? 'zeros' : 'full' }])
  }

  writeMany(): Promise<void> {
    const blocks = new Set<number>()
    const count = this.#random.between(1, this.#simulation.swarm.mtrBlocksMax)
    for (let i = 0; i < count; i++) blocks.add(this.#block())
    const steps: Step[] = [...blocks].map((block) => ({ block, how: this.#random.pick(['delta', 'full', 'delta']) }))
    if (this.#random.chance(0.15)) steps.splice(this.#random.below(steps.length + 1), 0, this.#trimStep())
    return this.#write(steps)
  }

  trim(): Promise<void> {
    return this.#write([this.#trimStep()])
  }

  #trimStep(): Step {
    const { blocks } = this.#simulation.swarm
    const trim = this.#block()
    return { trim, count: this.#random.magnitude(1, Math.max(1, blocks - trim)) }
  }

  #block(): number {
    const { blocks } = this.#simulation.swarm
    // Half of the writes go to three blocks, which get long chains of versions.
    return this.#random.chance(0.5) ? this.#random.below(Math.min(3, blocks)) : this.#random.below(blocks)
  }

  async #write(steps: readonly Step[]): Promise<void> {
    const writer = this.#writer
    const timeline = this.#timeline
    if (writer === undefined || timeline === undefined) return
    // Programs usually read a block before they change it, which puts it into the cache for deltas.
    if (this.#random.chance(0.3)) {
      for (const step of steps) if ('block' in step && step.how === 'delta') await this.#read(step.block)
    } else if (this.#simulation.hasMoves && this.#random.chance(0.25)) {
      for (const step of steps) if ('block' in step) await writer.loadForDeltas(blockNumber(step.block), 2)
    }
    const zeros = new Uint8Array(this.#simulation.swarm.blockBytes)
    const shape = steps.map(
      (step): Change =>
        'block' in step
          ? { block: blockNumber(step.block), bytes: zeros }
          : { trim: blockNumber(step.trim), count: step.count },
    )
    for (let wait = writer.prepare(shape); wait !== undefined; wait = writer.prepare(shape)) await wait
    if (this.client.state === 'down') return
    const content = new Map<number, Uint8Array | undefined>()
    const changes = steps.map((step): Change => {
      if ('trim' in step) {
        for (let block = step.trim; block < step.trim + step.count; block++) content.set(block, undefined)
        return { trim: blockNumber(step.trim), count: step.count }
      }
      const before = content.has(step.block) ? content.get(step.block) : timeline.block(step.block, timeline.head)
      const bytes = this.#next(before ?? zeros, step.how)
      content.set(step.block, bytes)
      return { block: blockNumber(step.block), bytes: bytes.slice() }
    })
    this.#noteProgress()
    const after = writer.lastLsn
    try {
      void writer.append(changes)
    } finally {
      // Also after a crash, as records may have been sent.
      if (writer.lastLsn > after) this.#model.addMtr(timeline, { after, cpl: writer.lastLsn, changes: content })
      this.#noteEnds(writer)
    }
    this.#simulation.count('written')
    if (this.#random.chance(this.#simulation.swarm.writer.syncChance)) await this.sync()
  }

  #next(before: Uint8Array, how: 'delta' | 'full' | 'zeros'): Uint8Array {
    if (how === 'zeros') return new Uint8Array(before.length)
    const bytes = before.slice()
    if (how === 'full') {
      this.#random.fill(bytes)
      // Compressible blocks: half of them with sequences, half with a repeated pattern.
      if ((bytes[0] as number) % 2 === 0) fillSequences(bytes)
      else
        for (let at = REPEATED_BYTES; at < bytes.length; at += REPEATED_BYTES) bytes.copyWithin(at, 0, REPEATED_BYTES)
      return bytes
    }
    // A delta that is applied twice, or to another version, then gives other bytes.
    if (this.#simulation.hasMoves) bytes.copyWithin(this.#random.below(bytes.length), this.#random.below(bytes.length))
    for (let n = this.#random.between(1, 3); n > 0; n--) {
      const at = this.#random.below(bytes.length / GRANULE_BYTES) * GRANULE_BYTES
      this.#random.fill(bytes.subarray(at, at + this.#random.between(1, GRANULE_BYTES)))
    }
    return bytes
  }

  async sync(): Promise<void> {
    const writer = this.#writer
    const timeline = this.#timeline
    if (writer === undefined || timeline === undefined) return
    const wanted = writer.lastLsn
    const vdl = await writer.sync()
    if (this.client.state === 'down') return
    if (vdl < wanted) throw new Violation('a sync covers all earlier writes', `${vdl} instead of ${wanted}`)
    timeline.acknowledge(vdl)
    this.#simulation.count('synced')
  }

  // -------------------------------------------------------------- reading

  /** Reads neighbouring blocks, which may be cached, changing, or in different groups. */
  readHead(): Promise<void> {
    return this.#read(this.#random.below(this.#simulation.swarm.blocks + 1), 1 + (this.#runs++ % RUN_BLOCKS_MAX))
  }

  async #read(first: number, count = 1): Promise<void> {
    const writer = this.#writer
    const timeline = this.#timeline
    if (writer === undefined || timeline === undefined) return
    this.#noteProgress()
    const from = timeline.head
    const blocks = new Map<number, Uint8Array>()
    try {
      await writer.readRun(blockNumber(first), count, (bytes, index) => {
        if (blocks.has(index))
          throw new Violation('a read passes on each block once', `${timeline} block ${first + index}`)
        blocks.set(index, bytes.slice())
      })
    } catch (error) {
      const record = this.#simulation.watch.records.get(this.volume)
      const isCurrent = record?.stage === 'live' && record.epoch === timeline.epoch
      if (isCurrent && error instanceof VolumeError && error.code === 'ReadPointTooOld')
        throw new Violation('what a writer reads is kept', `${timeline} block ${first}: ${error.message}`)
      throw error
    }
    if (this.client.state === 'down') return
    for (let i = 0; i < count; i++) this.#checkHead(timeline, from, first + i, blocks.get(i))
    this.#simulation.count('read at the head')
    if (count > 1) this.#simulation.count('run of blocks read')
  }

  /** The result must be the newest content at some moment since `from`. */
  #checkHead(timeline: Timeline, from: Lsn, block: number, bytes: Uint8Array | undefined): void {
    const points = [from, ...timeline.mtrs.filter(({ cpl }) => cpl > from).map(({ cpl }) => cpl)]
    const zeros = new Uint8Array(this.#simulation.swarm.blockBytes)
    const isNewest = (at: Lsn): boolean => Buffer.compare(timeline.block(block, at) ?? zeros, bytes ?? EMPTY) === 0
    if (points.some(isNewest)) return
    throw new Violation(
      'a writer reads its own writes',
      `${timeline} block ${block} at ${from}: ${Buffer.from((bytes ?? EMPTY).subarray(0, 16)).toString('hex')}`,
    )
  }

  /** Runs an operation. Errors of the volume are allowed, but an open writer must outlast the registry. */
  perform(what: string, action: () => Promise<void>): void {
    this.#operations++
    const checked = () =>
      action().catch((error: unknown) => {
        const isOfRegistry = error instanceof VolumeError && error.message.startsWith(NO_ANSWER)
        throw isOfRegistry && this.isOpen ? new Violation('writers outlast the registry', error.message) : error
      })
    this.#simulation.perform(this.client, `${what} of ${volumeName(this.volume)}`, checked, () => this.#operations--)
  }
}

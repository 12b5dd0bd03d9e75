/**
 * Transfers to a zone whose link is slow, or whose machine is busy. Each seed runs one kind of transfer, which must end in a time
 * that fits the link, and use at most 1.3 times the bytes that it needs.
 */
import { blockNumber } from '../../src/protocol/lsn.ts'
import { RECORD_HEADER_BYTES } from '../../src/protocol/record.ts'
import { FleetHealth } from '../../src/volume/fleet/fleet-health.ts'
import type { SimClient } from '../client.ts'
import { Violation } from '../oracle.ts'
import type { Random } from '../random.ts'
import { createRunSeed, type ScenarioDependencies } from '../scenario.ts'
import { BLOCK_BYTES, SimRegion, WrittenVolume } from './region.ts'

/**
 * - `gossip`: the zone was down, and fetches the log while writes continue.
 * - `opening`: the same after the loss of another zone and of the writer, so that the opening needs its copies.
 * - `burst`: the writer sends a lot at once, and needs the zone for its quorum in half of the seeds.
 * - `rebuild`: the zone has lost its disks, and new members copy layers.
 * - `repair`: its layers are damaged.
 * - `read`: a reader in the zone reads everything, while the zone's nodes are down.
 */
const KINDS = ['gossip', 'opening', 'burst', 'rebuild', 'repair', 'read'] as const
type Kind = (typeof KINDS)[number]

const SLOW = 'c'
const BYTES_FACTOR_MAX = 1.3
/** Idle gossip, announcements and status calls, which need the link in any case. */
const IDLE_BYTES_PER_VOLUME_SECOND = 1200
const RECORD_BYTES = BLOCK_BYTES + RECORD_HEADER_BYTES
const SETUP_US_MAX = 60_000_000
const LOOK_MS = 100
const READ_BLOCKS = 32
/** A reader that knows no latencies yet may hedge all its first requests, which must not be all that it ever makes. */
const READ_PASSES = 5
/** The configurations and polls of one change of members. They do not depend on the size of a segment. */
const MEMBERSHIP_CHANGE_BYTES = 64 << 10

interface Plan {
  readonly kind: Kind
  readonly bytesPerSecond: number
  readonly delayUs: number
  readonly cpuWaitUsMax: number
  readonly volumes: number
  /** The blocks of each volume that have to be transferred. */
  readonly blocks: number
  /** The share of the link that writes take meanwhile. */
  readonly writeShare: number
}

function choosePlan(seed: number, random: Random): Plan {
  const kind = KINDS[seed % KINDS.length] as Kind
  const volumes = random.pick([1, 1, 3, 12])
  const isBusy = random.chance(0.25)
  return {
    kind,
    bytesPerSecond: isBusy ? 125_000_000 : random.pick([125_000, 125_000, 400_000, 1_250_000]),
    delayUs: isBusy ? 100 : random.pick([100, 20_000, 150_000, 300_000]),
    cpuWaitUsMax: isBusy ? random.between(200_000, 1_500_000) : 0,
    volumes,
    blocks: Math.ceil(random.between(150, 400) / volumes),
    writeShare: kind === 'gossip' && !isBusy ? random.pick([0, 0.2, 0.6]) : 0,
  }
}

class Run {
  readonly #dependencies: ScenarioDependencies
  readonly #plan: Plan
  readonly #region: SimRegion
  readonly #volumes: WrittenVolume[] = []
  #client: SimClient

  constructor(dependencies: ScenarioDependencies) {
    this.#dependencies = dependencies
    this.#plan = choosePlan(dependencies.seed, dependencies.random)
    dependencies.trace.line('simulation', JSON.stringify(this.#plan))
    this.#region = new SimRegion(dependencies)
    this.#client = this.#region.client('writer', 'a')
  }

  async run(): Promise<void> {
    const { kind, volumes, bytesPerSecond, delayUs, cpuWaitUsMax, writeShare } = this.#plan
    const region = this.#region
    const transfer = await region.complete('volumes can be written', SETUP_US_MAX, async () => {
      await this.#createVolumes()
      return this[kind]()
    })
    const link = region.network.limit(SLOW, { bytesPerSecond, delayUs })
    for (const host of region.zone(SLOW)) host.cpuWaitUsMax = cpuWaitUsMax
    // Both nodes may fetch everything, with half of the link. A round trip moves at least 32 KiB.
    const bytes = (kind === 'read' ? READ_PASSES : 2) * volumes * this.#plan.blocks * RECORD_BYTES
    const linkUs = (2e6 * bytes) / (bytesPerSecond * (1 - writeShare))
    const usMax = 20_000_000 + linkUs + (bytes / 32_768) * (2 * delayUs + cpuWaitUsMax)
    const beganUs = region.nowUs
    const neededBytes = await region.complete(`${kind} ends on a slow link`, usMax, transfer)
    const seconds = (region.nowUs - beganUs) / 1e6
    const idleBytes = Math.ceil(seconds) * volumes * IDLE_BYTES_PER_VOLUME_SECOND
    const used = `${link.bytes} bytes for ${neededBytes} in ${seconds.toFixed(1)} s, ${JSON.stringify(this.#plan)}`
    this.#dependencies.trace.line('simulation', used)
    if (link.bytes - idleBytes > BYTES_FACTOR_MAX * neededBytes)
      throw new Violation(`${kind} uses few more bytes than it needs`, used)
    this.#dependencies.count(`${kind}: ${(link.bytes / neededBytes).toFixed(1)} times the needed bytes`)
    if (kind !== 'read') this.#checkCopies()
  }

  async #createVolumes(): Promise<void> {
    const { volumes } = this.#client
    await this.#region.register(this.#client)
    for (let i = 0; i < this.#plan.volumes; i++) {
      const id = await volumes.create({ blockBytes: BLOCK_BYTES, blocksPerGroup: 4096 })
      this.#volumes.push(new WrittenVolume(id, await volumes.open(id)))
    }
    await this.#writeAll(1)
  }

  async #writeAll(blocks = this.#plan.blocks): Promise<void> {
    for (const volume of this.#volumes) await volume.write(blocks, this.#dependencies.random)
    await Promise.all(this.#volumes.map(({ writer }) => writer.sync()))
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.#client.dependencies.pause(LOOK_MS)
  }

  #stop(zone: string): void {
    for (const host of this.#region.zone(zone)) host.crash('process')
  }

  #start(zone: string): void {
    for (const host of this.#region.zone(zone)) host.start()
  }

  /** Waits until the slow zone has all that is written now. */
  async #caughtUp(): Promise<void> {
    const ends = new Map(this.#volumes.map(({ id, writer }) => [id, writer.lastLsn]))
    await this.#until(() => {
      const segments = this.#region.segmentsOf(SLOW)
      const complete = segments.filter(({ isWhole, scl, volume }) => isWhole && scl >= ends.get(volume.state.volume)!)
      return complete.length === 2 * ends.size
    })
  }

  /** The log of all volumes but their first block, for both nodes: the simulated writer sends each its own frames. */
  get #logBytes(): number {
    return 2 * RECORD_BYTES * this.#volumes.reduce((sum, { blocks }) => sum + blocks.length - 1, 0)
  }

  async #writeLayers(): Promise<number> {
    await this.#writeAll()
    await this.#client.dependencies.pause(2000)
    const full = this.#region.hosts.flatMap((host) => {
      const { table, work } = this.#region.nodeOf(host)
      const segments = [...table.all()].filter(({ kind }) => kind === 'full')
      for (const segment of segments) work.requestFlush(segment)
      return segments
    })
    await this.#until(() => full.every(({ flushed, scl }) => flushed === scl))
    return full.reduce((sum, { layers }) => sum + layers.fileBytes, 0) / 3
  }

  // Each kind prepares its transfer on a fast link, and returns a function that runs it and returns the needed bytes.

  async gossip(): Promise<() => Promise<number>> {
    const { bytesPerSecond, writeShare } = this.#plan
    const { random } = this.#dependencies
    this.#stop(SLOW)
    await this.#writeAll()
    return async () => {
      this.#start(SLOW)
      let isWriting = writeShare > 0
      const write = async (): Promise<void> => {
        while (isWriting) {
          await random.pick(this.#volumes).write(1, random)
          await this.#client.dependencies.pause((2000 * RECORD_BYTES) / (bytesPerSecond * writeShare))
        }
      }
      const writing = write()
      // The second time, it must keep up with the writes since its start.
      await this.#caughtUp()
      await this.#caughtUp()
      isWriting = false
      await writing
      await this.#caughtUp()
      return this.#logBytes
    }
  }

  async opening(): Promise<() => Promise<number>> {
    this.#stop(SLOW)
    await this.#writeAll()
    this.#client.crash(false)
    this.#stop('b')
    this.#client = this.#region.client('next writer', 'a')
    return async () => {
      this.#start(SLOW)
      const open = async (volume: WrittenVolume): Promise<void> => {
        volume.writer = await this.#client.volumes.open(volume.id)
      }
      await Promise.all(this.#volumes.map(open))
      await this.#writeAll(1)
      return this.#logBytes
    }
  }

  async burst(): Promise<() => Promise<number>> {
    if (this.#dependencies.random.chance(0.5)) this.#stop('b')
    return async () => {
      await this.#writeAll()
      await this.#caughtUp()
      return this.#logBytes
    }
  }

  async rebuild(): Promise<() => Promise<number>> {
    const layerBytes = await this.#writeLayers()
    // Peers have recycled the log, as after a longer time.
    for (const zone of ['a', 'b'])
      for (const segment of this.#region.segmentsOf(zone)) {
        segment.dropFlushedElsewhere(segment.scl)
        segment.log.dropTo(segment.flushed)
      }
    this.#stop(SLOW)
    for (const { options } of this.#region.zone(SLOW)) options.disk.erase()
    this.#start(SLOW)
    await this.#region.register(this.#client)
    return async () => {
      const { dependencies, membership } = this.#client
      const health = new FleetHealth(dependencies, membership)
      const incarnations = this.#region.zone(SLOW).map((host) => this.#region.nodeOf(host).incarnation)
      // A node that responds late is replaced in a later round than its neighbour.
      const isChanged = async (): Promise<boolean> =>
        (await membership.listGroups()).every(
          ({ config: { sets, members } }) =>
            sets.length === 1 &&
            incarnations.every((wanted) => members.some(({ incarnation }) => incarnation === wanted)),
        )
      for (await health.heal(); !(await isChanged()); await health.heal()) await dependencies.pause(2000)
      await this.#caughtUp()
      return layerBytes + this.#volumes.length * MEMBERSHIP_CHANGE_BYTES
    }
  }

  async repair(): Promise<() => Promise<number>> {
    const layerBytes = await this.#writeLayers()
    for (const { folder, layers } of this.#region.segmentsOf(SLOW))
      for (const file of new Set(layers.refs.map((ref) => ref.file))) layers.setting.disk.remove(`${folder}/${file}`)
    this.#stop(SLOW)
    return async () => {
      this.#start(SLOW)
      for (const host of this.#region.zone(SLOW)) {
        const { table, work } = this.#region.nodeOf(host)
        for (const segment of table.all()) for (const { id } of segment.layers.refs) work.requestVerify(segment, id)
      }
      await this.#until(() => this.#region.segmentsOf(SLOW).some(({ isWhole }) => !isWhole))
      await this.#caughtUp()
      return layerBytes
    }
  }

  async read(): Promise<() => Promise<number>> {
    await this.#writeAll()
    this.#stop(SLOW)
    for (const zone of ['a', 'b'])
      for (const host of this.#region.zone(zone)) host.cpuWaitUsMax = this.#plan.cpuWaitUsMax
    const reader = this.#region.client('reader', SLOW)
    const readAll = async ({ id, blocks, writer }: WrittenVolume): Promise<void> => {
      const view = await reader.volumes.view(id, writer.vdl)
      const check = (bytes: Uint8Array, block: number): void => {
        if (Buffer.compare(bytes, blocks[block]!) !== 0) throw new Violation('reads are correct', `block ${block}`)
      }
      check(await view.read(blockNumber(0)), 0)
      for (let pass = 0; pass < READ_PASSES; pass++) {
        const runs: Promise<void>[] = []
        for (let first = 1; first < blocks.length; first += READ_BLOCKS) {
          const count = Math.min(READ_BLOCKS, blocks.length - first)
          runs.push(view.readRun(blockNumber(first), count, (bytes, index) => check(bytes, first + index)))
        }
        await Promise.all(runs)
      }
    }
    return async () => {
      await Promise.all(this.#volumes.map(readAll))
      return READ_PASSES * BLOCK_BYTES * this.#volumes.reduce((sum, { blocks }) => sum + blocks.length, 0)
    }
  }

  #checkCopies(): void {
    for (const segment of this.#region.segmentsOf(SLOW)) {
      if (segment.kind !== 'full') continue
      const { blocks } = this.#volumes.find(({ id }) => id === segment.volume.state.volume)!
      for (const [block, written] of blocks.entries()) {
        const { bytes = new Uint8Array(0) } = segment.read(block, segment.scl, segment.scl)
        if (Buffer.compare(bytes, written) !== 0) throw new Violation('copies are correct', `block ${block}`)
      }
    }
  }
}

export const runSeed = createRunSeed((dependencies) => new Run(dependencies).run())

/**
 * Copies all layers of a full segment from a peer, for example for a new member.
 *
 * The source keeps its files open meanwhile. Each copied file is verified; if one is damaged, the source is told to verify
 * its own. When a source fails, the copy starts again with another one. Gossip fetches the log above the layers.
 */
import type { Calls, LayerSource } from '../../protocol/calls.ts'
import { invariant, VolumeError } from '../../protocol/errors.ts'
import type { Member } from '../../protocol/group.ts'
import { type Lsn, maxLsn } from '../../protocol/lsn.ts'
import type { NodeContext } from '../context/node-context.ts'
import type { PeerAnswer } from '../context/peer-calls.ts'
import type { DiskFile } from '../disk/disk.ts'
import { type LayerManifest, type LayerRef, parseLayerManifest } from '../layers/layer-ref.ts'
import { LayerSet } from '../layers/layer-set.ts'
import { scrub } from '../layers/scrub.ts'
import type { Segment } from '../segment/segment.ts'
import type { BackgroundWork } from '../writing/background-work.ts'
import { awaitDetached } from './detached-source.ts'
import { SourcePatience } from './source-patience.ts'

export type LayerCopyState = 'waiting' | 'asking' | 'copying' | 'done'

/** Small enough that the source is never busy long with one piece. */
const PIECE_BYTES = 512 * 1024
const RETRY_MS = 200
/** A third of the time after which the source closes files that are not read (`layer-holds.ts`). */
const RENEW_HOLD_MS = 10_000

export class LayerCopy {
  readonly #segment: Segment
  readonly #node: NodeContext
  readonly #work: BackgroundWork
  readonly #atLeast: Lsn
  #state: LayerCopyState = 'waiting'
  #notBeforeMs = 0
  #next = 0
  #source: Member | undefined
  #listing:
    | {
        readonly source: LayerSource
        readonly manifest: LayerManifest
      }
    | undefined
  #queue: LayerRef[] = []
  #file: DiskFile | undefined
  #offset = 0
  /** Names of the copied files, by the source's. */
  readonly #names = new Map<string, string>()
  /** Counts the attempts that have failed: their answers are ignored. */
  #attempt = 0
  readonly #patience = new SourcePatience()
  #requestedAtMs = 0

  /** @param atLeast the LSN that the layers of a source must reach */
  constructor(segment: Segment, node: NodeContext, work: BackgroundWork, atLeast: Lsn) {
    this.#segment = segment
    this.#node = node
    this.#work = work
    this.#atLeast = atLeast
  }

  get state(): LayerCopyState {
    return this.#state
  }

  tick(): void {
    const now = this.#node.now()
    if (this.#state === 'waiting' && now >= this.#notBeforeMs) this.#ask()
    if (this.#state !== 'copying') return
    if (this.#patience.isOver(now)) this.#failed()
    else if (now - this.#requestedAtMs >= RENEW_HOLD_MS) {
      // The next piece waits for those of many other segments.
      const argument = this.#piece(this.#queue[0] as LayerRef, 0)
      this.#node.peers.call((this.#source as Member).address, 'layerBytes', argument, () => {})
    }
  }

  /** The layers are no longer needed: removes the copied files, and ignores later answers. */
  end(): void {
    this.#failed()
    this.#state = 'done'
  }

  #failed(): void {
    this.#attempt++
    this.#file?.close()
    this.#file = undefined
    this.#listing = undefined
    if (this.#state === 'done') return
    // The next attempt uses new names.
    for (const name of this.#names.values()) this.#node.disk.remove(`${this.#segment.folder}/${name}`)
    this.#names.clear()
    this.#state = 'waiting'
    this.#notBeforeMs = this.#node.now() + RETRY_MS
  }

  /** Processes an answer. After a failure of the peer or the disk, the copy starts again. */
  #guard(action: () => void): void {
    try {
      action()
    } catch (error) {
      if (!(error instanceof VolumeError) || error.family === 'invariant') throw error
      this.#failed()
    }
  }

  #ask(): void {
    const segment = this.#segment
    const sources = segment.peers().filter((peer) => peer.kind === 'full')
    if (sources.length === 0) return
    const source = sources[this.#next++ % sources.length] as Member
    this.#source = source
    this.#state = 'asking'
    this.#patience.begin(this.#node.now())
    const attempt = this.#attempt
    const { volume, group, config } = segment
    this.#node.peers.call(
      source.address,
      'layers',
      {
        volume: volume.state.volume,
        group,
        volumeEpoch: volume.state.epoch,
        membershipEpoch: config.epoch,
        // The layers must also reach the start of the log here, or there would be a gap.
        atLeast: maxLsn(this.#atLeast, segment.log.from),
      },
      (answer) => {
        if (this.#attempt !== attempt) return
        if ('error' in answer) this.#failed()
        else this.#guard(() => this.#begin(answer.value))
      },
      () => {
        if (this.#attempt === attempt) this.#failed()
      },
    )
  }

  #begin(source: LayerSource): void {
    // A source that still reads some blocks from an ancestor has not all blocks of a detached branch in its layers.
    if (source.below !== null && this.#segment.below === null)
      throw awaitDetached(this.#segment, this.#source as Member, this.#node.peers)
    const manifest = parseLayerManifest(source.layers)
    this.#listing = { source, manifest }
    this.#names.clear()
    this.#queue = []
    for (const ref of manifest.refs) {
      if (this.#names.has(ref.file)) continue
      this.#names.set(ref.file, `layer-copy-${this.#segment.layers.takeId()}`)
      this.#queue.push(ref)
    }
    this.#state = 'copying'
    this.#requestedAtMs = this.#node.now()
    this.#nextFile()
  }

  #nextFile(): void {
    const ref = this.#queue[0]
    if (ref === undefined) {
      this.#install()
      return
    }
    this.#file = this.#segment.layers.setting.disk.create(`${this.#segment.folder}/${this.#names.get(ref.file)}`)
    this.#offset = 0
    this.#nextPiece(ref)
  }

  #nextPiece(ref: LayerRef): void {
    if (this.#offset >= ref.fileBytes) {
      this.#file?.sync()
      this.#file?.close()
      this.#file = undefined
      this.#verify(ref)
      this.#queue.shift()
      this.#nextFile()
      return
    }
    const attempt = this.#attempt
    let length = Math.min(PIECE_BYTES, ref.fileBytes - this.#offset)
    this.#node.peers.transfer((this.#source as Member).address, {
      method: 'layerBytes',
      bytesWanted: length,
      argument: (bytesMax) => {
        length = bytesMax
        return this.#attempt === attempt ? this.#piece(ref, length) : undefined
      },
      overdue: () => {
        if (this.#attempt === attempt) this.#patience.noteStall(this.#node.now())
      },
      done: (answer) => {
        if (this.#attempt === attempt) this.#guard(() => this.#received(ref, length, answer))
      },
    })
  }

  #piece({ id: layer }: LayerRef, length: number): Calls['layerBytes']['argument'] {
    this.#requestedAtMs = this.#node.now()
    const { volume, group } = this.#segment
    return { volume: volume.state.volume, group, layer, offset: this.#offset, length }
  }

  #received(ref: LayerRef, length: number, answer: PeerAnswer<'layerBytes'>): void {
    if ('error' in answer) {
      const { code, message } = answer.error
      if (code !== 'TimedOut' && code !== 'Unreachable') throw new VolumeError('Conflict', message)
      // The source may still hold its files, so only this piece is requested again.
      this.#patience.noteStall(this.#node.now())
    } else {
      if (answer.attachment.length !== length) throw new VolumeError('Corrupt', `layer ${ref.id} is too short`)
      this.#file?.write(this.#offset, answer.attachment)
      this.#node.count('copiedBytes', length)
      this.#offset += length
      this.#patience.noteProgress(this.#node.now())
    }
    this.#nextPiece(ref)
  }

  /** Verifies a copied file, about 30 ms for 64 MiB: the source may have damage that it has not found. */
  #verify(ref: LayerRef): void {
    const { layers, volume, group } = this.#segment
    const file = this.#names.get(ref.file) as string
    const refs = this.#listing?.manifest.refs.filter(({ id }) => id === ref.id).map((each) => ({ ...each, file }))
    const alone = LayerSet.fromManifest({ ...LayerSet.emptyManifest(), refs }, layers.setting)
    const steps = scrub(alone)
    let step = steps.next()
    while (step.done !== true) step = steps.next()
    alone.close()
    const [damage] = step.value.damages
    if (damage === undefined) return
    const { address } = this.#source as Member
    this.#node.peers.call(address, 'verify', { volume: volume.state.volume, group, layer: ref.id }, () => {})
    throw new VolumeError('Corrupt', `the copy of layer ${ref.id} is damaged: ${damage.message}`)
  }

  #install(): void {
    invariant(this.#listing !== undefined, 'layers were installed before they were listed')
    const { manifest, source } = this.#listing
    const segment = this.#segment
    this.#node.disk.syncFolder(segment.folder)
    const refs = manifest.refs.map((ref) => ({ ...ref, file: this.#names.get(ref.file) as string }))
    this.#work.endJobOf(segment)
    segment.volume.adoptGrant(source.grant)
    segment.installCopiedLayers({ ...manifest, refs }, source.flushed, source.completeTo, source.below)
    this.#state = 'done'
  }
}

/**
 * Background work on the layers of one segment: merges, so that a read uses few layers, and garbage collection, so that they need
 * little space.
 */
import type { CompactionBacklog } from '../../protocol/calls.ts'
import { invariant } from '../../protocol/errors.ts'
import { ZERO_LSN } from '../../protocol/lsn.ts'
import { collect } from './collect.ts'
import { expiredBytes, type Grant, planCollect } from './collect-plan.ts'
import type { LayerEdit } from './layer-ref.ts'
import type { LayerSet } from './layer-set.ts'
import { LAYER_TARGET_BYTES } from './layer-writer.ts'
import { merge } from './merge.ts'
import { FAN_IN_MAX, mergeBacklog, mergeDebt, planMerge } from './merge-plan.ts'
import type { ParentRead } from './read-block.ts'

export interface CompactionSetting {
  readonly layers: LayerSet
  /** Only for a branch, in which versions of zeros must be kept. */
  readonly parentRead?: ParentRead | undefined
  /** Less garbage is not collected. Default: a sixteenth of a file. */
  readonly minGarbageBytes?: number
}

/** A search that found no garbage is repeated when the cutoff has advanced by 1/32 of the retained history. */
const REPEAT_SHARE = 32

export class Compaction {
  readonly #layers: LayerSet
  readonly #parentRead: ParentRead | undefined
  readonly #targetBytes: number
  readonly #minGarbageBytes: number
  #grant: Grant = { cutoff: ZERO_LSN, pins: [] }
  #pins = ''
  /** The block at which the next search for garbage starts. */
  #nextBlock = 0
  /** The state in which the last search found no garbage. */
  #idle: { readonly version: number; readonly cutoff: number; readonly pins: string } | undefined
  #collectNext = false
  #debt: { readonly version: number; readonly bytes: number } | undefined
  #garbage = 0

  constructor(setting: CompactionSetting) {
    this.#layers = setting.layers
    this.#parentRead = setting.parentRead
    this.#targetBytes = setting.layers.setting.layerBytes ?? LAYER_TARGET_BYTES
    this.#minGarbageBytes = setting.minGarbageBytes ?? this.#targetBytes / 16
  }

  get grant(): Grant {
    return this.#grant
  }

  /** Allows garbage collection as the grant says, which must be durable. @throws VolumeError `Invariant` if the cutoff decreases */
  setGrant(grant: Grant): void {
    invariant(grant.cutoff >= this.#grant.cutoff, () => `cutoff went from ${this.#grant.cutoff} to ${grant.cutoff}`)
    this.#grant = grant
    this.#pins = [...grant.pins].sort((a, b) => a - b).join()
  }

  /** The estimated number of bytes that merges are behind, including those of the current garbage collection. */
  needed(): number {
    const { version } = this.#layers
    if (this.#debt?.version !== version) this.#debt = { version, bytes: mergeDebt(this.#layers) }
    return this.#debt.bytes + this.#garbage
  }

  /** Garbage that the last search has left is not worth collecting, and does not count. Reads no files. */
  backlog(): CompactionBacklog {
    const garbageBytes = this.#hasNewGrant() ? expiredBytes(this.#layers, this.#grant) : 0
    return { mergeBytes: mergeBacklog(this.#layers), garbageBytes }
  }

  /**
   * Runs the most urgent job, which writes at most one file of the target size. Only one job and one flush may run on a layer set at
   * the same time. Yields after about a millisecond of work. Ending it early (`return()`, or an error) removes the file.
   * @returns the edit to install; undefined if there is nothing to do
   * @throws VolumeError `Corrupt`, `DiskFull`, and errors of `parentRead`
   */
  *runJob(): Generator<void, LayerEdit | undefined> {
    const plan = planMerge(this.#layers, this.#targetBytes)
    const urgent = plan !== undefined && plan.level === 1 && plan.inputs.length >= FAN_IN_MAX
    // Merges and collections alternate, so that under load neither layers nor garbage grow without limit.
    if (plan !== undefined && (urgent || !this.#collectNext)) {
      this.#collectNext = true
      return yield* merge(this.#layers, plan)
    }
    this.#collectNext = false
    const edit = yield* this.#collect()
    if (edit !== undefined) return edit
    const again = planMerge(this.#layers, this.#targetBytes)
    return again && (yield* merge(this.#layers, again))
  }

  *#collect(): Generator<void, LayerEdit | undefined> {
    const grant = this.#grant
    const layers = this.#layers
    if (grant.cutoff === 0 || !this.#shouldSearch()) return undefined
    const { version } = layers
    const pins = this.#pins
    const plan = yield* planCollect(layers, grant, this.#nextBlock, this.#targetBytes, this.#minGarbageBytes)
    if (plan === undefined) {
      if (layers.version === version) this.#idle = { version, cutoff: grant.cutoff, pins }
      return undefined
    }
    this.#idle = undefined
    this.#garbage = plan.liveBytes + plan.garbageBytes
    try {
      const edit = yield* collect(layers, plan, this.#parentRead)
      this.#nextBlock = edit.hide[0]?.toBlock ?? 0
      return edit
    } finally {
      this.#garbage = 0
    }
  }

  #shouldSearch(): boolean {
    return this.#idle?.version !== this.#layers.version || this.#hasNewGrant()
  }

  /** Whether the grant allows notably more than at the last search that found no garbage. */
  #hasNewGrant(): boolean {
    const idle = this.#idle
    if (idle === undefined || idle.pins !== this.#pins) return true
    const kept = this.#layers.flushedTo - idle.cutoff
    return this.#grant.cutoff > idle.cutoff && (this.#grant.cutoff - idle.cutoff) * REPEAT_SHARE >= kept
  }
}

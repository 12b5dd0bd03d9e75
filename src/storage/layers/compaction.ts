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
import { FAN_IN_MAX, type MergeBacklog, type MergePlan, mergeBacklog, planMerge } from './merge-plan.ts'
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
/** While garbage collection is due, it has to read this many bytes for each flushed one. It removes a third or more, so it catches up. */
const COLLECT_RATIO = 4
/** Arrears of this many files are one step of lag. */
const LAG_STEP_FILES = 8
/** Writers wait for the arrears beyond this many files. Garbage collection runs at full speed before that. */
const ARREARS_FILES_MAX = 32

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
  #mergedLevel = -1
  #merges: (MergeBacklog & { readonly version: number }) | undefined
  /**
   * The bytes that garbage collection is behind the flushes; undefined while none is due. The size of the garbage would be no
   * measure for that: a cutoff that jumps must not stop writers.
   */
  #arrears: number | undefined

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

  get #mergeBacklog(): MergeBacklog {
    const { version } = this.#layers
    if (this.#merges?.version !== version) this.#merges = { ...mergeBacklog(this.#layers), version }
    return this.#merges
  }

  get #mergeLag(): number {
    return Math.max(0, this.#mergeBacklog.runMax - FAN_IN_MAX)
  }

  get #collectLag(): number {
    return (this.#arrears ?? 0) / (LAG_STEP_FILES * this.#targetBytes)
  }

  /** How far compaction is behind: 0 if it keeps up, and 4 when writers begin to wait for it. */
  get lag(): number {
    return Math.max(this.#mergeLag, this.#collectLag)
  }

  /** Whether a merge would gain nothing by waiting for more layers. */
  get hasFullMerge(): boolean {
    return this.#mergeBacklog.runMax >= FAN_IN_MAX
  }

  /** The estimated work that writers have to wait for. */
  get debtBytes(): number {
    return this.#mergeBacklog.debtBytes + Math.max(0, (this.#arrears ?? 0) - ARREARS_FILES_MAX * this.#targetBytes)
  }

  noteFlush({ add }: LayerEdit): void {
    if (this.#arrears !== undefined) this.#arrears += COLLECT_RATIO * add.reduce((sum, ref) => sum + ref.bytes, 0)
  }

  /** Garbage that the last search has left is not worth collecting, and does not count. Reads no files. */
  backlog(): CompactionBacklog {
    const garbageBytes = this.#hasNewGrant() ? expiredBytes(this.#layers, this.#grant) : 0
    return { mergeBytes: this.#mergeBacklog.dueBytes, garbageBytes }
  }

  /**
   * Runs the most urgent job, which writes at most one file of the target size. Only one job and one flush may run on a layer set at
   * the same time. Yields after about a millisecond of work. Ending it early (`return()`, or an error) removes the file.
   * @returns the edit to install; undefined if there is nothing to do
   * @throws VolumeError `Corrupt`, `DiskFull`, and errors of `parentRead`
   */
  *runJob(): Generator<void, LayerEdit | undefined> {
    const plan = planMerge(this.#layers, this.#targetBytes, this.#mergedLevel)
    // Merges and collections alternate, so that under load neither layers nor garbage grow without limit. A collection that
    // is under way yields to merges that are further behind.
    const isUrgent = this.#arrears !== undefined && this.#mergeLag > this.#collectLag
    if (plan !== undefined && (isUrgent || !this.#collectNext)) {
      this.#collectNext = true
      return yield* this.#merge(plan)
    }
    this.#collectNext = false
    const edit = yield* this.#collect()
    if (edit !== undefined) return edit
    const again = planMerge(this.#layers, this.#targetBytes, this.#mergedLevel)
    return again && (yield* this.#merge(again))
  }

  #merge(plan: MergePlan): Generator<void, LayerEdit> {
    this.#mergedLevel = plan.level - 1
    return merge(this.#layers, plan)
  }

  *#collect(): Generator<void, LayerEdit | undefined> {
    const grant = this.#grant
    const layers = this.#layers
    if (grant.cutoff === 0 || !this.#shouldSearch()) return undefined
    const { version } = layers
    const pins = this.#pins
    const plan = yield* planCollect(layers, grant, this.#nextBlock, this.#targetBytes, this.#minGarbageBytes)
    if (plan === undefined) {
      this.#idle = { version, cutoff: grant.cutoff, pins }
      this.#arrears = undefined
      return undefined
    }
    this.#idle = undefined
    this.#arrears ??= 0
    const edit = yield* collect(layers, plan, this.#parentRead)
    this.#nextBlock = edit.hide[0]?.toBlock ?? 0
    this.#arrears = Math.max(0, this.#arrears - edit.inputBytes)
    return edit
  }

  /** A job that cannot run, for example on a full disk or above a damaged ancestor, must not stop writers. */
  noteFailure(): void {
    this.#arrears = undefined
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

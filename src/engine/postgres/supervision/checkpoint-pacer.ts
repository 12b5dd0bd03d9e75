/**
 * Adapts the checkpoint distance of a writer to its load (`checkpoint-distance.ts`), and requests a checkpoint when the load ends.
 * The same samples determine its commit delay (`commit-delay.ts`).
 */

import { SerialQueue } from '../../../system/time/serial-queue.ts'
import type { EngineReport, VolumeSpace } from '../../interface/database-engine.ts'
import { pauseUnlessAborted, repeatCheck } from '../../supervision/repeat.ts'
import { DISTANCE_BYTES_MIN, nextDistance, type ReplayLimits } from '../defaults/checkpoint-distance.ts'
import { nextDelayUs } from '../defaults/commit-delay.ts'
import { PAGE_BYTES } from '../files/file-rules.ts'
import { parseWalLsn } from '../files/wal-position.ts'
import type { WriteSample } from './write-sample.ts'

const SAMPLE_MS = 2000
/** The load that determines the commit delay is averaged over at least this time. */
const DELAY_WINDOW_MS = 4000
/** The writer counts as idle with less WAL between two samples. */
const IDLE_BYTES_MAX = 16 << 10
/** The next load may be of another kind, so after this time of light load it starts with the shortest distance. */
const FORGET_MS = 60_000
/** A light load does not reach the shortest distance in that time. */
const LIGHT_BYTES_MAX = (DISTANCE_BYTES_MIN * SAMPLE_MS) / FORGET_MS

/** WAL that changes this many times more pages than that of the last interval is another kind of load, as after a bulk load. */
const SCATTER_FACTOR = 3

/** A writer is busy if the shortest distance makes it checkpoint three times a minute instead of once. */
const BUSY_BYTES_PER_MS = (3 * DISTANCE_BYTES_MIN) / 60_000
const BUSY_WINDOW_MS = 30_000

/** `reader`: the reader that would take over cannot be promoted in place, and nothing else keeps the distance short. */
export type LongReplayObstacle = 'reader' | 'other'

export interface PacedWriter {
  space(): VolumeSpace
  /** Returns the end of the WAL as last seen, without a query. */
  walLsn(): string | null
  /** Returns undefined if only restarts, clones and backtracks would replay WAL. A failover that replays it has no time to spare. */
  longReplayObstacle(needsRestart: boolean): LongReplayObstacle | undefined
  sample(): Promise<WriteSample>
  checkpoint(): Promise<void>
  /** Applies `distanceBytes` and `commitDelayUs`. */
  reconfigure(): Promise<void>
  onError(error: unknown): void
}

export class CheckpointPacer {
  #distanceBytes = DISTANCE_BYTES_MIN
  #commitDelayUs = 0
  #windowStart: WriteSample | undefined
  readonly #writer: PacedWriter
  readonly #end = new AbortController()
  readonly #checkpoints = new SerialQueue()
  #last: WriteSample | undefined
  /** The first sample after the last checkpoint. */
  #intervalStart: WriteSample | undefined
  /** The values of `pagesPerByte` since then, and their lower quartile in the interval before. */
  readonly #densities: number[] = []
  #usualDensity = 0
  #lightMs = 0
  /** Set while a reader keeps the distance short: the start of the current window, and the time of the busy ones before it. */
  #heldShort: { readonly from: WriteSample; readonly busyMs: number } | undefined

  constructor(writer: PacedWriter, pause = pauseUnlessAborted) {
    this.#writer = writer
    const { signal } = this.#end
    void repeatCheck(
      signal,
      () => pause(SAMPLE_MS, signal),
      () => this.#step(),
      writer.onError,
    )
  }

  get distanceBytes(): number {
    return this.#distanceBytes
  }

  get commitDelayUs(): number {
    return this.#commitDelayUs
  }

  /** `EngineReport.longReplay` */
  get longReplay(): EngineReport['longReplay'] {
    const { redo: from = 0, end: to = 0 } = this.#last ?? {}
    return this.#distanceBytes > DISTANCE_BYTES_MIN && to - from > 2 * DISTANCE_BYTES_MIN ? { from, to } : undefined
  }

  /** `EngineReport.shortCheckpointsMs` */
  get shortCheckpointsMs(): number | undefined {
    return this.#heldShort?.busyMs || undefined
  }

  /** Resolves when `longReplay` shows the result. Requests that wait together share one checkpoint. */
  checkpoint(): Promise<void> {
    return this.#checkpoints.refresh(async () => {
      await this.#writer.checkpoint()
      this.#last = await this.#writer.sample()
    })
  }

  stop(): void {
    this.#end.abort()
  }

  /** A lightly loaded writer is not queried, as each session costs a process. */
  #isWorthSampling(): boolean {
    if (this.#distanceBytes > DISTANCE_BYTES_MIN || this.#commitDelayUs > 0 || this.shortCheckpointsMs) return true
    const lsn = this.#writer.walLsn()
    if (lsn === null || this.#writer.longReplayObstacle(false) === 'other') return false
    return Number(parseWalLsn(lsn)) - (this.#last?.end ?? 0) >= DISTANCE_BYTES_MIN / 2
  }

  async #step(): Promise<void> {
    if (!this.#isWorthSampling()) return
    const writer = this.#writer
    const sample = await writer.sample().catch(async (error: unknown) => {
      if (writer.longReplayObstacle(false) !== undefined) await this.#apply(DISTANCE_BYTES_MIN, 0)
      throw error
    })
    const newBytes = sample.end - (this.#last?.end ?? 0)
    const isIdle = newBytes < IDLE_BYTES_MAX
    this.#lightMs = newBytes < LIGHT_BYTES_MAX ? this.#lightMs + SAMPLE_MS : 0
    if (sample.pagesPerByte !== undefined && !isIdle) this.#densities.push(sample.pagesPerByte)
    this.#last = sample
    const hasLongReplay = this.longReplay !== undefined
    const adapted = this.#adapt(sample)
    const obstacle = writer.longReplayObstacle(sample.needsRestart)
    this.#noteObstacle(obstacle, sample)
    const isAllowed = obstacle === undefined && this.#lightMs < FORGET_MS
    await this.#apply(isAllowed ? adapted : DISTANCE_BYTES_MIN, this.#delayAfter(sample))
    // PostgreSQL would wait for the next WAL file, or for `checkpoint_timeout`.
    if (hasLongReplay && (isIdle || !isAllowed)) await this.checkpoint()
  }

  #noteObstacle(obstacle: LongReplayObstacle | undefined, sample: WriteSample): void {
    const { from, busyMs } = this.#heldShort ?? { from: sample, busyMs: 0 }
    const ms = sample.atMs - from.atMs
    const isBusy = sample.end - from.end >= ms * BUSY_BYTES_PER_MS
    if (obstacle !== 'reader') this.#heldShort = undefined
    else this.#heldShort = ms < BUSY_WINDOW_MS ? { from, busyMs } : { from: sample, busyMs: isBusy ? busyMs + ms : 0 }
  }

  async #apply(distanceBytes: number, delayUs: number): Promise<void> {
    const [beforeBytes, beforeUs] = [this.#distanceBytes, this.#commitDelayUs]
    if (distanceBytes === beforeBytes && delayUs === beforeUs) return
    this.#distanceBytes = distanceBytes
    this.#commitDelayUs = delayUs
    await this.#writer.reconfigure().catch((error: unknown) => {
      // A later step tries again.
      this.#distanceBytes = beforeBytes
      this.#commitDelayUs = beforeUs
      throw error
    })
  }

  #delayAfter(sample: WriteSample): number {
    this.#windowStart ??= sample
    const start = this.#windowStart
    const ms = sample.atMs - start.atMs
    if (ms < DELAY_WINDOW_MS) return this.#commitDelayUs
    this.#windowStart = sample
    const commitsPerSecond = (1000 * Math.max(sample.transactions - start.transactions, 0)) / ms
    return nextDelayUs(this.#commitDelayUs, { commitsPerSecond, busyShare: (sample.busyMs - start.busyMs) / ms })
  }

  #adapt(sample: WriteSample): number {
    const start = this.#intervalStart
    if (start?.redo === sample.redo) return this.#withinInterval(sample)
    this.#intervalStart = sample
    const densities = this.#densities.splice(0)
    if (densities.length > 0) this.#usualDensity = densities.sort((a, b) => a - b)[densities.length >> 2] ?? 0
    // The statistics may have been reset.
    if (start === undefined || sample.pages < start.pages) return this.#distanceBytes
    const interval = { walBytes: sample.redo - start.redo, pages: sample.pages - start.pages }
    return nextDistance(this.#distanceBytes, interval, this.#limits(sample, interval.pages))
  }

  /** Shortens the interval if two samples in a row show that the last one no longer predicts its pages. */
  #withinInterval(sample: WriteSample): number {
    const walBytes = this.#distanceBytes
    const density = Math.min(this.#densities.at(-1) ?? 0, this.#densities.at(-2) ?? 0)
    if (density <= SCATTER_FACTOR * this.#usualDensity) return walBytes
    return Math.min(walBytes, nextDistance(walBytes, { walBytes, pages: density * walBytes }, this.#limits(sample, 0)))
  }

  /** @param pagesMin the pages that are known to exist, as the size of the files may be some seconds old */
  #limits({ walBytes, bufferBytes, slowdown }: WriteSample, pagesMin: number): ReplayLimits {
    const { bytesUsed, readAheadBytes } = this.#writer.space()
    const dataBytes = Math.max((bytesUsed ?? Number.POSITIVE_INFINITY) - walBytes, pagesMin * PAGE_BYTES)
    return {
      slowdown,
      pagesMax: dataBytes <= bufferBytes ? dataBytes / PAGE_BYTES : Number.POSITIVE_INFINITY,
      prefetchedPagesMax: readAheadBytes / PAGE_BYTES,
    }
  }
}

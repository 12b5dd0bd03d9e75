/**
 * Uploads the unsent objects of several volumes at once. Each volume has one upload at a time, oldest object first, so the store
 * never has a piece of log without the pieces before it. Volumes take turns, and only the volume whose upload failed pauses.
 */
import type { VolumeId } from '../../protocol/lsn.ts'
import { messageOf } from '../../system/user-error.ts'
import { retryPauseMs } from '../job-lane.ts'
import type { UnsentObject, UnsentObjects } from './unsent-objects.ts'

export const UPLOAD_LIMITS = {
  /** 1,000 busy clusters make 100 pieces a second. This is enough for a store that takes 300 ms for each. */
  uploads: 32,
  /** Uploads that have failed before may hang again, so they get only some of the slots. */
  retries: 8,
  /** Objects are in memory while they are uploaded. Two of the largest pieces fit. */
  largeBytes: 96 << 20,
  /** Objects up to this size do not count as large, so they never wait for memory. */
  smallObjectBytes: 512 << 10,
} as const

export interface LogUploadsDependencies {
  readonly unsent: UnsentObjects
  /** Stores an object, or decides that it is not needed. It is removed from `unsent` afterwards. */
  upload(object: UnsentObject): Promise<void>
  /** Called when `problem` is new. */
  onProblem(error: unknown): void
}

interface Failure {
  readonly count: number
  readonly message: string
  /** Undefined when the pause is over. */
  pause: NodeJS.Timeout | undefined
}

export class LogUploads {
  readonly #dependencies: LogUploadsDependencies
  readonly #running = new Map<VolumeId | undefined, Promise<void>>()
  /** Failures in the order in which the volumes began to fail. */
  readonly #failures = new Map<VolumeId | undefined, Failure>()
  #retries = 0
  #largeBytes = 0
  #isStopped = false

  constructor(dependencies: LogUploadsDependencies) {
    this.#dependencies = dependencies
  }

  /** The error of the volume that has failed for the longest time. An outage of the store would give one for each cluster. */
  get problem(): string | undefined {
    return this.#failures.values().next().value?.message
  }

  /** Starts as many uploads as the limits allow. To be called when an object was added. */
  wake(): void {
    let isMemoryFull = false
    for (const object of this.#dependencies.unsent.oldest()) {
      if (this.#isStopped || this.#running.size >= UPLOAD_LIMITS.uploads) return
      const failure = this.#failures.get(object.volume)
      if (this.#running.has(object.volume)) continue
      if (failure !== undefined && (failure.pause !== undefined || this.#retries >= UPLOAD_LIMITS.retries)) continue
      const largeBytes = object.bytes > UPLOAD_LIMITS.smallObjectBytes ? object.bytes : 0
      if (largeBytes > 0) {
        // Later large objects wait too, or the largest ones would never get their turn.
        isMemoryFull ||= this.#largeBytes > 0 && this.#largeBytes + largeBytes > UPLOAD_LIMITS.largeBytes
        if (isMemoryFull) continue
      }
      this.#start(object, largeBytes, failure === undefined ? 0 : 1)
    }
  }

  /** Ends the pauses after failures, for the next `wake`. */
  endPauses(): void {
    for (const failure of this.#failures.values()) {
      clearTimeout(failure.pause)
      failure.pause = undefined
    }
  }

  /** Starts no more uploads, and resolves when the running ones have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const { pause } of this.#failures.values()) clearTimeout(pause)
    await Promise.all(this.#running.values())
  }

  #start(object: UnsentObject, largeBytes: number, retries: number): void {
    this.#largeBytes += largeBytes
    this.#retries += retries
    const running = this.#upload(object).finally(() => {
      this.#largeBytes -= largeBytes
      this.#retries -= retries
      this.#running.delete(object.volume)
      this.#dependencies.unsent.endTurn(object.volume)
      this.wake()
    })
    this.#running.set(object.volume, running)
  }

  async #upload(object: UnsentObject): Promise<void> {
    try {
      await this.#dependencies.upload(object)
      await this.#dependencies.unsent.remove(object)
      this.#failures.delete(object.volume)
    } catch (error) {
      if (!this.#isStopped) this.#recordFailure(object.volume, error)
    }
  }

  #recordFailure(volume: VolumeId | undefined, error: unknown): void {
    const before = this.problem
    const count = (this.#failures.get(volume)?.count ?? 0) + 1
    const retry = (): void => {
      failure.pause = undefined
      this.wake()
    }
    const failure: Failure = { count, message: messageOf(error), pause: setTimeout(retry, retryPauseMs(count)).unref() }
    this.#failures.set(volume, failure)
    if (this.problem !== before) this.#dependencies.onProblem(error)
  }
}

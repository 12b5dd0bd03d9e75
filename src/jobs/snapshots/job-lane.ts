/** Runs jobs one after the other, and repeats those that fail with growing pauses. */
import { backoffMs } from '../../ipc/backoff.ts'
import { messageOf } from '../../system/user-error.ts'

export interface Job {
  /** Identifies the job after a failure. */
  readonly key: string
  readonly run: () => Promise<void>
}

/** The key for failures of `next`, such as a record that cannot be read. */
const LOOKING = 'looking for jobs'
const RETRY_MS_MIN = 1000
const RETRY_MS_MAX = 60_000

export const retryPauseMs = (failures: number): number => backoffMs(failures, RETRY_MS_MIN, RETRY_MS_MAX)

export class JobLane {
  readonly #next: (isDue: (key: string) => boolean) => Job | undefined
  readonly #onFailure: (key: string, error: unknown) => void
  readonly #failures = new Map<
    string,
    { readonly count: number; readonly retryAtMs: number; readonly message: string }
  >()
  #running: Promise<void> | undefined
  #isWoken = false
  #isStopped = true
  #timer: NodeJS.Timeout | undefined

  /**
   * @param next returns a job that is due, or undefined after it has asked for all
   * @param onFailure called once for each different message of a job
   */
  constructor(
    next: (isDue: (key: string) => boolean) => Job | undefined,
    onFailure: (key: string, error: unknown) => void,
  ) {
    this.#next = next
    this.#onFailure = onFailure
  }

  /** The jobs that fail at present, with the reasons. */
  get problems(): string[] {
    return [...this.#failures].map(([key, { message }]) => `${key}: ${message}`)
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  start(): void {
    this.#isStopped = false
    this.wake()
  }

  /** Looks for work. Call it when there may be another job. */
  wake(): void {
    this.#isWoken = true
    if (this.#isStopped || this.#running !== undefined) return
    clearTimeout(this.#timer)
    this.#running = this.#runAll()
      .catch((error: unknown) => {
        this.#recordFailure(LOOKING, error)
        this.#wakeForRetry([LOOKING])
      })
      .finally(() => {
        this.#running = undefined
        // Woken after the last look.
        if (this.#isWoken) this.wake()
      })
  }

  /** Starts no more jobs, and resolves when the running one has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true
    clearTimeout(this.#timer)
    await this.#running
  }

  async #runAll(): Promise<void> {
    // Callers may be inside of a transaction.
    await new Promise((resolve) => setImmediate(resolve))
    while (!this.#isStopped) {
      this.#isWoken = false
      const nowMs = performance.now()
      const existing = new Set<string>()
      const job = this.#next((key) => {
        existing.add(key)
        return (this.#failures.get(key)?.retryAtMs ?? 0) <= nowMs
      })
      this.#failures.delete(LOOKING)
      if (job === undefined) {
        for (const key of this.#failures.keys()) if (!existing.has(key)) this.#failures.delete(key)
        return this.#wakeForRetry([...this.#failures.keys()])
      }
      try {
        await job.run()
        this.#failures.delete(job.key)
      } catch (error) {
        if (!this.#isStopped) this.#recordFailure(job.key, error)
      }
    }
  }

  #recordFailure(key: string, error: unknown): void {
    const message = messageOf(error)
    const before = this.#failures.get(key)
    const count = (before?.count ?? 0) + 1
    this.#failures.set(key, { count, retryAtMs: performance.now() + retryPauseMs(count), message })
    if (before?.message !== message) this.#onFailure(key, error)
  }

  #wakeForRetry(keys: readonly string[]): void {
    if (keys.length === 0) return
    const retryAtMs = Math.min(...keys.map((key) => this.#failures.get(key)?.retryAtMs ?? 0))
    // Timers can fire slightly early, and a job may have become due since it was looked for.
    const pauseMs = Math.max(0, retryAtMs - performance.now()) + 1
    this.#timer = setTimeout(() => this.wake(), pauseMs).unref()
  }
}

/** The deadline of a repeated health check. It grows while checks time out, so that a slow engine does not seem to hang. */

/** A check that is stuck while the engine works is repeated in time, before the writer counts as hung. */
const FIRST_MS = 2000
const LONGEST_MS = 32_000

export class AnswerDeadline {
  #ms = FIRST_MS

  /** Runs a check, which must fail after `deadlineMs`. The next one gets twice as long as this one took. */
  async run<T>(check: (deadlineMs: number) => Promise<T>): Promise<T> {
    const startedMs = performance.now()
    try {
      return await check(this.#ms)
    } finally {
      this.#ms = Math.min(Math.max(2 * (performance.now() - startedMs), FIRST_MS), LONGEST_MS)
    }
  }
}

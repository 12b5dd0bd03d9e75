/** The limits on the number of sessions, and on the rate of new ones. */
import { SqlStateError } from '../rules/errors.ts'
import type { Limits } from '../rules/limits.ts'

type AdmissionLimits = Pick<Limits, 'sessions' | 'newSessionsPerSecond' | 'newSessionsBurst'>

export class Admission {
  readonly #limits: AdmissionLimits
  #sessions = 0
  /** A token bucket: the logins that may begin at `#countedMs`. */
  #tokens: number
  #countedMs: number

  constructor(limits: AdmissionLimits, nowMs: number) {
    this.#limits = limits
    this.#tokens = limits.newSessionsBurst
    this.#countedMs = nowMs
  }

  get sessions(): number {
    return this.#sessions
  }

  /** Counts an attempt to log in. @throws SqlStateError */
  attempt(nowMs: number): void {
    const { newSessionsPerSecond, newSessionsBurst } = this.#limits
    this.#tokens = Math.min(newSessionsBurst, this.#tokens + ((nowMs - this.#countedMs) / 1000) * newSessionsPerSecond)
    this.#countedMs = nowMs
    if (this.#tokens < 1) throw new SqlStateError('sessionRate')
    this.#tokens--
  }

  /** Counts a session until the result is disposed of. Only clients with a valid token take a place. @throws SqlStateError */
  enter(): Disposable {
    if (this.#sessions >= this.#limits.sessions) throw new SqlStateError('sessions')
    this.#sessions++
    return { [Symbol.dispose]: () => void this.#sessions-- }
  }
}

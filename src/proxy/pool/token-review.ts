/**
 * Reviews the IAM token of a session after a server has closed a connection. An administrator revokes access by changing a policy
 * and terminating the user's connections, and the pool would otherwise reconnect with credentials of its own.
 */

import { REVOKED } from '../../engine/logins/login-server-address.ts'
import type { TokenAnswer } from '../../engine/logins/token-check.ts'

/** Sessions must survive a failover while the region is unresponsive. A late refusal still ends them. */
const WAIT_MS_MAX = 2000
/** Each review without a response delays a transaction. */
const RETRY_MS = 60_000

export class TokenReview {
  readonly #ask: () => Promise<TokenAnswer | undefined>
  readonly #onRevoked: (reason: string) => void
  /** `Pool.losses` at the start of the latest check. */
  #losses: number
  #retryAtMs: number | undefined

  constructor(losses: number, ask: () => Promise<TokenAnswer | undefined>, onRevoked: (reason: string) => void) {
    this.#losses = losses
    this.#ask = ask
    this.#onRevoked = onRevoked
  }

  isDue(losses: number): boolean {
    return this.#retryAtMs === undefined ? losses !== this.#losses : performance.now() > this.#retryAtMs
  }

  /** Resolves when the session has ended, or may continue. */
  run(losses: number): Promise<void> {
    this.#losses = losses
    this.#retryAtMs = performance.now() + RETRY_MS
    return new Promise((resolve) => {
      const late = setTimeout(resolve, WAIT_MS_MAX)
      void this.#ask().then((answer) => {
        if (answer?.isValid) this.#retryAtMs = undefined
        else if (answer?.message.startsWith(REVOKED)) this.#onRevoked(answer.message)
        clearTimeout(late)
        resolve()
      })
    })
  }
}

/** Ends a call that takes too long, or that its caller cancels. */
import { SessionError, type UserSession } from '../../../engine/interface/user-session.ts'
import { DetailedError } from '../../protocols/rest-json-responder.ts'
import type { TimeLimits } from './limits.ts'
import { databaseError } from './messages.ts'

const timedOut = (session?: UserSession): Error =>
  new DetailedError('StatementTimeoutException', 400, 'Request timed out', { dbConnectionId: session?.id })

export interface CallEvents {
  readonly cancelled: AbortSignal
  /** Receives a statement that continues after its call has timed out. */
  readonly onContinue?: ((statement: Promise<unknown>) => void) | undefined
}

export class CallTimer implements Disposable {
  readonly #limits: TimeLimits
  readonly #onContinue: CallEvents['onContinue']
  readonly #stop = new AbortController()
  readonly #timer: NodeJS.Timeout
  #onTimeout = (): void => this.#stop.abort(timedOut())

  constructor(limits: TimeLimits, { cancelled, onContinue }: CallEvents) {
    this.#onContinue = onContinue
    this.#limits = limits
    this.#timer = setTimeout(() => this.#onTimeout(), limits.callMs)
    const cancel = (): void => this.#stop.abort(databaseError('The statement was cancelled; SQLState: 57014'))
    if (cancelled.aborted) cancel()
    else cancelled.addEventListener('abort', cancel)
  }

  /** Aborts with the error for the caller. */
  get signal(): AbortSignal {
    return this.#stop.signal
  }

  /**
   * Runs the work of a call in a session. Work that succeeds although it was told to stop is a success of the call.
   * @param onContinue if given, the work continues after the call has timed out, and this is called then
   */
  run<Output>(session: UserSession, work: () => Promise<Output>, onContinue?: () => void): Promise<Output> {
    const { signal } = this
    const { promise, resolve, reject } = Promise.withResolvers<Output>()
    const timers: NodeJS.Timeout[] = []
    const stop = (): void => this.#stop.abort(timedOut(session))
    const closeLater = (): void => void timers.push(setTimeout(() => session.close(), this.#limits.cancelMs))
    signal.addEventListener('abort', closeLater)
    const continueAlone = (): void => {
      timers.push(setTimeout(stop, this.#limits.transactionMs))
      onContinue?.()
      this.#onContinue?.(statement)
      reject(timedOut(session))
    }
    this.#onTimeout = onContinue === undefined ? stop : continueAlone
    const statement = work()
    statement
      .then(resolve, (error) => reject(signal.aborted && error instanceof SessionError ? signal.reason : error))
      .finally(() => {
        signal.removeEventListener('abort', closeLater)
        for (const timer of timers) clearTimeout(timer)
      })
    return promise
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer)
  }
}

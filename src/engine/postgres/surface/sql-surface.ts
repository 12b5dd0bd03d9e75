/**
 * Provides Aurora's SQL functions while the engine runs: installs them in every database of a writer, and handles the faults that
 * they request. The instance injects crashes itself; other faults are reported to the control plane.
 */

import type { Account } from '../../../system/process/account.ts'
import type { EngineEvents } from '../../interface/database-engine.ts'
import { checkRoomFor } from '../../interface/engine-messages.ts'
import type { SqlAnswer, SqlRequest } from '../../interface/sql-request.ts'
import type { SessionAddress } from '../sql/session.ts'
import { RequestMailbox } from './aurora-requests.ts'
import { AuroraSurface } from './aurora-surface.ts'

/** A restored database gets its functions within this time. */
const INSTALL_MS = 10_000

type SqlEvents = Pick<EngineEvents, 'onCrashRequest' | 'onReport' | 'onError'>

export class SqlSurface {
  /** Resolves after the first attempt to install the functions. */
  readonly installed: Promise<void>
  readonly #mailbox: RequestMailbox
  readonly #installing: NodeJS.Timeout | undefined
  readonly #events: SqlEvents
  #requests: readonly SqlRequest[] = []
  #isClosed = false

  private constructor(mailbox: RequestMailbox, surface: AuroraSurface | undefined, events: SqlEvents) {
    this.#mailbox = mailbox
    this.#events = events
    this.installed = surface?.install() ?? Promise.resolve()
    if (surface !== undefined) this.#installing = setInterval(() => void surface.install(), INSTALL_MS)
  }

  /** The engine must be running. */
  static async open(
    place: SessionAddress & { readonly account: Account | undefined },
    role: 'writer' | 'reader',
    events: SqlEvents,
  ): Promise<SqlSurface> {
    const onRequest = (request: SqlRequest): void => {
      if ('fault' in request && request.fault.kind === 'crash') events.onCrashRequest(request.fault.what)
      else opened.#add(request)
    }
    const mailbox = await RequestMailbox.open(place.folder, place.account, onRequest, events.onError)
    // Errors are expected when the engine ends meanwhile.
    const onError = (what: string, error: unknown): void => {
      if (!opened.#isClosed) events.onError(what, error)
    }
    const opened = new SqlSurface(mailbox, role === 'writer' ? new AuroraSurface(place, onError) : undefined, events)
    return opened
  }

  /** Requests that are not answered yet and have not timed out. */
  get sqlRequests(): readonly SqlRequest[] {
    const nowMs = Date.now()
    return this.#requests.filter(({ untilMs }) => untilMs > nowMs)
  }

  #add(request: SqlRequest): void {
    const waiting = this.sqlRequests
    checkRoomFor(request, waiting)
    this.#requests = [...waiting, request]
    this.#events.onReport()
  }

  answerSqlRequest(id: string, answer: SqlAnswer): void {
    if (!this.#requests.some((request) => request.id === id)) return
    this.#requests = this.sqlRequests.filter((request) => request.id !== id)
    const answered = this.#mailbox.answer(id, answer)
    answered.catch((error: unknown) => this.#events.onError('answering a request of an SQL function', error))
    this.#events.onReport()
  }

  /** The engine is ending, or has ended. */
  close(): void {
    this.#isClosed = true
    clearInterval(this.#installing)
    this.#mailbox.close()
  }
}

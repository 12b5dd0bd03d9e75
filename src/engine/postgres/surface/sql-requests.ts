/** The requests that Aurora's SQL functions make. The instance injects crashes itself; the others are reported to the control plane. */

import type { Account } from '../../../system/process/account.ts'
import type { EngineEvents } from '../../interface/database-engine.ts'
import { checkRoomFor } from '../../interface/engine-messages.ts'
import type { SqlAnswer, SqlRequest } from '../../interface/sql-request.ts'
import { RequestMailbox } from './aurora-requests.ts'

type SqlEvents = Pick<EngineEvents, 'onCrashRequest' | 'onReport' | 'onError'>

export class SqlRequests {
  readonly #mailbox: RequestMailbox
  readonly #events: SqlEvents
  #requests: readonly SqlRequest[] = []

  private constructor(mailbox: RequestMailbox, events: SqlEvents) {
    this.#mailbox = mailbox
    this.#events = events
  }

  /** Call it before the engine starts: it discards earlier requests, and a client can make one as soon as it is admitted. */
  static async open(runFolder: string, account: Account | undefined, events: SqlEvents): Promise<SqlRequests> {
    const onRequest = (request: SqlRequest): void => {
      if ('fault' in request && request.fault.kind === 'crash') events.onCrashRequest(request.fault.what)
      else opened.#add(request)
    }
    const opened = new SqlRequests(await RequestMailbox.open(runFolder, account, onRequest, events.onError), events)
    return opened
  }

  /** Requests that are not answered yet and have not timed out. */
  get waiting(): readonly SqlRequest[] {
    const nowMs = Date.now()
    return this.#requests.filter(({ untilMs }) => untilMs > nowMs)
  }

  #add(request: SqlRequest): void {
    const { waiting } = this
    checkRoomFor(request, waiting)
    this.#requests = [...waiting, request]
    this.#events.onReport()
  }

  answer(id: string, answer: SqlAnswer): void {
    if (!this.#requests.some((request) => request.id === id)) return
    this.#requests = this.waiting.filter((request) => request.id !== id)
    const answered = this.#mailbox.answer(id, answer)
    answered.catch((error: unknown) => this.#events.onError('answering a request of an SQL function', error))
    this.#events.onReport()
  }

  /** The engine is ending, or has ended. */
  close(): void {
    this.#requests = []
    this.#mailbox.close()
  }
}

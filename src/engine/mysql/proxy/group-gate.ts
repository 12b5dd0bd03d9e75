/** The proxy's knowledge of its member, for all sessions: whether clients can write, the DDL lock, and queries to the server. */
import { setTimeout as pause } from 'node:timers/promises'
import { literal } from '../sql/quoting.ts'
import { KeptSession, type Row } from '../sql/session.ts'
import type { Access, DdlLockMethods } from './proxy-messages.ts'
import { effectOfBody } from './statements/group-statement.ts'

const ANSWER_MS_MAX = 30_000
const SESSION_POLL_MS = 100

/** @see ReleaseDdlLock in `../group/ddl-lock.ts` */
export type ReleaseDdlLock = () => Promise<void>

export interface SessionGate {
  readonly isPaused: boolean
  untilOpen(): Promise<void>
  /** @throws Error with the reason */
  acquireDdlLock(): Promise<ReleaseDdlLock>
  /** Whether the server is still a member of its group. */
  isOnline(): Promise<boolean>
  /** Whether one of the procedures, or one that it calls, may change the schema. */
  changesSchema(procedures: readonly string[]): Promise<boolean>
  /** Resolves when the server no longer has the session. */
  untilEnded(sessionId: number): Promise<void>
}

export class GroupGate implements SessionGate {
  readonly #supervisor: DdlLockMethods
  readonly #session: KeptSession
  #queries: Promise<unknown> = Promise.resolve()
  #access: Access = 'closed'
  #opened = Promise.withResolvers<void>()
  #lastLockId = 0

  constructor(runFolder: string, supervisor: DdlLockMethods) {
    this.#session = new KeptSession(runFolder)
    this.#supervisor = supervisor
  }

  setAccess(access: Access): void {
    if (this.#access === 'open' && access !== 'open') this.#opened = Promise.withResolvers<void>()
    this.#access = access
    if (access === 'open') this.#opened.resolve()
  }

  get isPaused(): boolean {
    return this.#access !== 'open'
  }

  untilOpen(): Promise<void> {
    return this.#opened.promise
  }

  async acquireDdlLock(): Promise<ReleaseDdlLock> {
    const id = ++this.#lastLockId
    await this.#supervisor.acquireDdlLock(id)
    return () => this.#supervisor.releaseDdlLock(id)
  }

  #query(statement: string): Promise<readonly Row[]> {
    const rows = this.#queries.then(() => this.#session.query(statement, ANSWER_MS_MAX))
    this.#queries = rows.catch(() => {})
    return rows
  }

  async isOnline(): Promise<boolean> {
    const rows = await this.#query(`SELECT 1 FROM performance_schema.replication_group_members
      WHERE member_id = @@server_uuid AND member_state = 'ONLINE'`)
    return rows.length > 0
  }

  async changesSchema(procedures: readonly string[]): Promise<boolean> {
    const names = new Set(procedures)
    for (const name of names) {
      // Such a name depends on the character set of the session.
      if (/[^ -~]/.test(name)) return true
      const rows = await this.#query(`SELECT routine_definition AS body FROM information_schema.routines
        WHERE routine_type = 'PROCEDURE' AND routine_name = ${literal(name)}`)
      for (const { body } of rows) {
        const { changesSchema, calls } = effectOfBody(Buffer.from(body ?? '').toString('latin1'))
        if (changesSchema) return true
        for (const called of calls) names.add(called)
      }
    }
    return false
  }

  async untilEnded(sessionId: number): Promise<void> {
    for (; ; await pause(SESSION_POLL_MS)) {
      const sessions = await this.#query('SHOW PROCESSLIST').catch(() => undefined)
      if (sessions?.every(({ Id }) => Number(Id) !== sessionId)) return
    }
  }
}

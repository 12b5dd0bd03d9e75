/**
 * Clients that insert numbered rows, and record the outcome of each write. A connection function decides where they write: directly,
 * through a pool or a global endpoint, or to the source of an import. Tests use negative numbers for rows of their own.
 */
import assert from 'node:assert/strict'
import type pg from 'pg'
import { pause, until } from '../support/harness/waiting.ts'
import { permanentError } from '../support/load/eager-clients.ts'
import { type Guarantee, ledgerProblems, type Write } from './checks/ledger.ts'

export type Query = (sql: string) => Promise<readonly Readonly<Record<string, unknown>>[]>

/** Disposing it closes the socket without waiting for the server, which may hang. */
export interface Session extends Disposable {
  readonly query: Query
}

/** Returns a session for a function that manages its own connections. */
export const sessionOf = (query: Query, close = (): unknown => undefined): Session => ({
  query,
  [Symbol.dispose]: close,
})

export const pgSession = (client: pg.Client, query_timeout?: number): Session =>
  sessionOf(
    async (text) => (await client.query({ text, query_timeout } as pg.QueryConfig)).rows,
    () => client.connection.stream.destroy(),
  )

export interface LedgerOptions<Client> {
  /** A table without a unique key also shows a write that was applied twice. */
  readonly table?: string
  readonly column?: string
  /** The statements of one write. Default: an `INSERT` of that column alone. */
  insert?(id: number): string | readonly string[]
  /** Replaces the single insert that a client repeats. It calls `record` for its writes. */
  round?(client: Client): Promise<void>
  readonly pauseMs?: number
  /** Whether a client ends at its first error, instead of reconnecting. */
  readonly endsAtError?: boolean
  /** Whether each client has a second session, which must see every acknowledged row. */
  readonly reads?: boolean
  /** The errors, as `CODE message`, that violate the guarantee. A duplicate key always does: a sequence has gone back. */
  readonly forbidden?: RegExp
}

interface RecordedWrite {
  readonly id: number
  readonly client: string
  readonly sentMs: number
  outcome: Write['outcome']
  settledMs?: number
}

/** Covers a takeover, a failover and a repair on a busy machine. */
const PATIENCE_MS = 120_000
/** Tests that run at the same time share the CPUs. */
const PAUSE_MS = 20
const RECONNECT_MS = 100
/** A commit may be held for good. */
const STOP_MS_MAX = 5000
/** The errors after which a write is sure to be absent. */
const REFUSAL = /read.only/
const PROBLEMS_SHOWN = 40

/** Ledgers can share a table. */
let nextId = 1

export class Ledger<Client = void> implements Disposable, AsyncDisposable {
  readonly writes: RecordedWrite[] = []
  /** The wall-clock time of each acknowledgement, by id. */
  readonly acknowledged = new Map<number, number>()
  readonly errors: { readonly client: string; readonly text: string; readonly atMs: number }[] = []
  /** The errors that applications would not retry, including a name that does not resolve. */
  readonly permanentErrors = new Set<string>()
  /** The reads that have missed an acknowledged row. */
  readonly staleReads: { readonly client: string; readonly id: number; readonly atMs: number }[] = []
  /** The longest time between two acknowledgements, since it was reset to 0. */
  longestGapMs = 0
  readonly #connect: (client: Client) => Promise<Session>
  readonly #options: LedgerOptions<Client>
  readonly #rounds = new Map<Client, number>()
  readonly #sessions = new Set<Session>()
  readonly #loops: Promise<void>[] = []
  #stopped = new AbortController()
  #latest: RecordedWrite | undefined

  constructor(connect: (client: Client) => Promise<Session>, options: LedgerOptions<Client> = {}) {
    this.#connect = connect
    this.#options = { table: 'ledger', column: 'id', ...options }
  }

  /** Starts a session for each of these clients, also after `stop`. */
  runOn(...clients: readonly Client[]): this {
    for (const client of clients) {
      this.#loops.push(this.#repeat(client, (session) => this.#round(client, session)))
      if (this.#options.reads) this.#loops.push(this.#repeat(client, (session) => this.#read(client, session)))
    }
    return this
  }

  /** Starts clients that are all alike. */
  run(this: Ledger, count = 1): Ledger {
    return this.runOn(...Array.from({ length: count }, () => undefined))
  }

  async #repeat(client: Client, step: (session: Session) => Promise<void>): Promise<void> {
    const { signal } = this.#stopped
    for (; !signal.aborted; await pause(RECONNECT_MS)) {
      using opened = new DisposableStack()
      try {
        const session = opened.use(await this.#connect(client))
        this.#sessions.add(session)
        opened.defer(() => this.#sessions.delete(session))
        for (; !signal.aborted; await pause(this.#options.pauseMs ?? PAUSE_MS)) await step(session)
      } catch (error) {
        if (!signal.aborted) this.#noteError(client, error as NodeJS.ErrnoException)
        if (this.#options.endsAtError) return
      }
    }
  }

  #noteError(client: Client, error: NodeJS.ErrnoException): void {
    this.errors.push({ client: `${client ?? ''}`, text: `${error.code} ${error.message}`, atMs: Date.now() })
    const permanent = permanentError(error)
    if (permanent !== undefined) this.permanentErrors.add(permanent)
  }

  async #round(client: Client, session: Session): Promise<void> {
    const { table, column, round, insert = (id) => `INSERT INTO ${table} (${column}) VALUES (${id})` } = this.#options
    const commit = async (id: number): Promise<void> => {
      for (const statement of [insert(id)].flat()) await session.query(statement)
    }
    await (round?.(client) ?? this.record(client, commit))
    this.#rounds.set(client, (this.#rounds.get(client) ?? 0) + 1)
  }

  /** @param commit resolves when the server has acknowledged the row @returns its id */
  async record(client: Client, commit: (id: number) => Promise<unknown>): Promise<number> {
    const write: RecordedWrite = { id: nextId++, client: `${client ?? ''}`, sentMs: Date.now(), outcome: 'unknown' }
    this.writes.push(write)
    try {
      await commit(write.id)
    } catch (error) {
      if (REFUSAL.test(`${error}`)) write.outcome = 'failed'
      throw error
    }
    const settledMs = Date.now()
    this.acknowledged.set(write.id, settledMs)
    this.longestGapMs = Math.max(this.longestGapMs, settledMs - (this.#latest?.settledMs ?? settledMs))
    this.#latest = Object.assign(write, { outcome: 'committed', settledMs })
    return write.id
  }

  /** A session that only reads never notices by itself that its writer was replaced. */
  async #read(client: Client, session: Session): Promise<void> {
    const id = this.#latest?.id
    if (id !== undefined && !(await this.isIn((sql) => session.query(sql), id)))
      this.staleReads.push({ client: `${client}`, id, atMs: Date.now() })
  }

  async isIn(query: Query, id: number): Promise<boolean> {
    const { table, column } = this.#options
    return (await query(`SELECT ${column} FROM ${table} WHERE ${column} = ${id}`)).length > 0
  }

  async #untilMore(what: string, count: number, countNow: () => number): Promise<void> {
    const wanted = countNow() + count
    const isOver = () => countNow() >= wanted || (this.#options.endsAtError === true && this.errors.length > 0)
    await until(what, isOver, PATIENCE_MS, () => JSON.stringify(this.errors.slice(-3)))
  }

  /** Waits for more acknowledgements, or until a client has ended with an error. */
  async commits(count = 20): Promise<void> {
    await this.#untilMore(`${count} more commits`, count, () => this.acknowledged.size)
    assert.notEqual(this.acknowledged.size, 0, `${this.errors[0]?.text}`)
  }

  /** Waits until each of these clients has done more work, or one has ended with an error. */
  async progress(...clients: readonly Client[]): Promise<void> {
    assert.notEqual(clients.length, 0)
    await Promise.all(
      clients.map((each) => this.#untilMore(`${each} continues`, 10, () => this.#rounds.get(each) ?? 0)),
    )
  }

  /** Retries a statement in new sessions until it succeeds. */
  query(client: Client, sql: string): ReturnType<Query> {
    let last: unknown
    const attempt = async () => {
      try {
        using session = await this.#connect(client)
        return await session.query(sql)
      } catch (error) {
        last = error
        return undefined
      }
    }
    return until(sql, attempt, PATIENCE_MS, () => last)
  }

  /** Checks the rows that a client sees, which count as committed from now on, and the errors and reads of all. @returns as `checkIn` */
  check(client: Client, guarantee?: Guarantee): Promise<number> {
    return this.checkIn((sql) => this.query(client, sql), guarantee)
  }

  /** @returns the number of rows that are lost as the guarantee allows. They must never return */
  async checkIn(query: Query, guarantee: Guarantee = {}): Promise<number> {
    const { table, column, forbidden } = this.#options
    const writes = structuredClone(this.writes)
    const rows = await query(`SELECT ${column} AS id FROM ${table} WHERE ${column} >= 0`)
    const ids = rows.map(({ id }) => Number(id))
    const problems = [
      ...ledgerProblems({ writes, nextId }, ids, guarantee),
      ...this.staleReads.map(({ client, id }) => `stale read: ${client} did not see entry ${id}`),
      ...this.errors
        .filter(({ text }) => /duplicate/i.test(text) || forbidden?.test(text))
        .map(({ client, text }) => `error: ${client} ${text}`),
    ]
    assert.deepEqual(problems.slice(0, PROBLEMS_SHOWN), [])
    const present = new Set(ids)
    for (const write of this.writes)
      if (write.outcome === 'unknown' && present.has(write.id))
        Object.assign(write, { outcome: 'committed', settledMs: Date.now() })
    const lost = this.writes.filter(({ id }, i) => writes[i]?.outcome === 'committed' && !present.has(id))
    for (const write of lost) {
      write.outcome = 'abandoned'
      this.acknowledged.delete(write.id)
    }
    return lost.length
  }

  /** Lets the clients finish their statements. */
  async stop(): Promise<void> {
    this.#stopped.abort()
    const late = setTimeout(() => this[Symbol.dispose](), STOP_MS_MAX)
    await Promise.all(this.#loops)
    clearTimeout(late)
    this.#stopped = new AbortController()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  [Symbol.dispose](): void {
    this.#stopped.abort()
    for (const session of this.#sessions) session[Symbol.dispose]()
  }
}

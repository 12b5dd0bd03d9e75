/**
 * Chooses the server for each batch of a `split` or `forward` session. Only a transaction that is declared read-only starts on the
 * reader, where its locks hold up no DDL. At its first statement that the reader cannot serve, it is rolled back there and continues
 * on the writer, with its savepoints, unless it has taken a snapshot that it must keep.
 */
import { isAscii } from 'node:buffer'
import { type Consistency, type PoolClient, PoolError, type ServerRole } from '../../interface/pool-protocol.ts'
import type { Basis } from '../../pooling/catalog-cache.ts'
import { route } from '../../pooling/routing.ts'
import type { TransactionStatus } from '../wire/messages.ts'
import type { Step } from './batch-preview.ts'
import { cannotForward } from './client-errors.ts'
import type { Lease } from './lease.ts'
import type { PooledServer } from './pooled-server.ts'
import type { PreparedStatements } from './prepared-statements.ts'
import { ReaderPosition } from './reader-position.ts'
import { ReadClassifier } from './reads/read-classifier.ts'
import { EMPTY_QUERY, type RoutedReads, usesCode } from './routed-reads.ts'
import type { SessionState } from './session-state.ts'
import { SnapshotGuard } from './snapshot-guard.ts'
import { type Effects, effectsOf } from './statement-effects.ts'

const CLASSIFIERS = {
  reads: new ReadClassifier('reads'),
  hidden: new ReadClassifier('hidden'),
  snapshot: new ReadClassifier('snapshot'),
}

/** Called when DDL has committed. */
export function forgetDefinitions(): void {
  for (const classifier of Object.values(CLASSIFIERS)) classifier.forget()
}

/** `movable`: `replay` rebuilds it on the writer. `bound`: it has one snapshot, or is on the writer. */
type Transaction =
  | { readonly is: 'none' | 'bound' }
  | { readonly is: 'movable'; readonly replay: string; readonly isRepeatable: boolean; readonly hasQueried?: true }

/** A transaction with more savepoints and settings than fit in this moves to the writer. */
const REPLAY_CHARS_MAX = 1 << 16
const ISOLATION = /serializable|repeatable read|read (?:un)?committed/gi
/** Drivers ask for these to find the writer. */
const ASKS_FOR_ROLE = /\btransaction_read_only|in_hot_standby|^show\s+all\b/i
/** A transaction that moved after it has read these would get another value. */
const START_TIME = /\b(?:now|current_(?:date|time|timestamp)|localtime(?:stamp)?|transaction_timestamp)\b/i
const FAILING_QUERY = `SELECT 'the transaction has failed'::pg_catalog.int4`

export class Forwarding {
  /** The steps of the current batch, if it was found to read. */
  reads: readonly Step[] | undefined
  /** Set if the current batch runs queries on a reader that could write on the writer. */
  routed: RoutedReads | undefined
  /** The classifiers' scope, which changes with the catalog of the session's reader. */
  #scope: { readonly name: string; readonly versions: string }
  #transaction: Transaction = { is: 'none' }
  #startMs = 0
  readonly #position: ReaderPosition
  readonly #client: PoolClient
  readonly #lease: Lease
  readonly #state: SessionState

  constructor(client: PoolClient, lease: Lease, state: SessionState) {
    this.#client = client
    this.#lease = lease
    this.#state = state
    this.#scope = { name: lease.login.key, versions: '' }
    this.#position = new ReaderPosition(client, lease)
  }

  get #consistency(): Consistency {
    const consistency = this.#state.consistency ?? this.#client.settings.consistency
    return consistency === 'off' && this.#client.mode === 'split' ? 'session' : consistency
  }

  /** `pg_dump` omits the rows of unlogged tables if its server is in recovery, although its transaction runs on the writer. */
  get #standsForWriter(): boolean {
    return this.#client.mode === 'split' || this.#state.setting('application_name') === 'pg_dump'
  }

  get #route(): ServerRole | 'by-statement' {
    const { mode, hasReader } = this.#client
    const isBound = this.#transaction.is === 'bound' || this.#state.pin !== undefined
    return route({ mode, consistency: this.#consistency, boundTo: isBound ? this.#lease.role : undefined, hasReader })
  }

  /** Starts a batch. @returns its server, unless that takes `prepare` */
  fixedRole(): ServerRole | undefined {
    this.reads = undefined
    this.routed = undefined
    this.#startMs = performance.now()
    const role = this.#route
    if (role === 'by-statement' || this.#transaction.is === 'movable') return undefined
    return role === 'writer' || this.#consistency === 'off' || this.#state.pin === undefined ? role : undefined
  }

  /** Returns the guard that a batch needs on its server. */
  guardFor(server: PooledServer, statements: PreparedStatements): SnapshotGuard | undefined {
    if (this.#transaction.is !== 'bound' || server.target.role !== 'reader' || this.#consistency === 'off')
      return undefined
    const scope = this.#lease.login.key
    return new SnapshotGuard({ classifier: CLASSIFIERS.snapshot, scope, server, state: this.#state, statements })
  }

  /**
   * Leaves the lease with the server for a batch.
   * @param steps `unknown` goes to the writer
   * @throws BackendError or PoolError for the client
   */
  async prepare(steps: readonly Step[] | 'unknown', status: TransactionStatus): Promise<void> {
    const role = this.#route
    if (role === 'reader') return this.#checkPinnedToReader(steps)
    const staysOnReader = role === 'by-statement' && steps !== 'unknown' && (await this.#staysOnReader(steps, status))
    // Leaving the writer has revealed a pin.
    if (this.#state.pin !== undefined) return
    if (staysOnReader) this.reads = steps
    else await this.#moveToWriter(status)
  }

  /** Refuses what might write outside of a read-only transaction, as a function could swallow the reader's error. */
  async #checkPinnedToReader(steps: readonly Step[] | 'unknown'): Promise<void> {
    const endsPin = (sql: string): boolean => effectsOf(sql, this.#state.quoting).traits.has('releases')
    const mayWrite = ({ kind, sql }: Step): boolean =>
      (kind === 'query' || kind === 'other') && !/^(?:fetch|move)\b/i.test(sql) && !endsPin(sql)
    if (steps !== 'unknown' && (await this.#areReads(steps, steps.filter(mayWrite), steps.some(mayWrite)))) return
    // The client's transaction has to fail too.
    await this.#lease.server?.query(FAILING_QUERY).catch(() => {})
    throw cannotForward(`the session is pinned to the reader by ${this.#state.pin}`)
  }

  /** Such a setting pins the session, which must still be able to write. */
  #setsPrivileged(sql: string): boolean {
    return effectsOf(sql, this.#state.quoting).settings.some((name) => this.#state.isPrivileged(`${name}`))
  }

  /** Returns the transaction after a step on the reader; undefined if the step needs the writer. */
  #after(transaction: Transaction, { kind, sql, runs }: Step): Transaction | undefined {
    if (kind === 'other') return undefined
    if (runs === 'no') return transaction
    const isMovable = transaction.is === 'movable'
    switch (kind) {
      case 'begin': {
        if (transaction.is !== 'none' || /read write/i.test(sql)) return undefined
        const level = sql.match(ISOLATION)?.at(-1) ?? this.#state.setting('default_transaction_isolation')
        const isReadOnly = /read only/i.test(sql) || this.#state.setting('default_transaction_read_only') === 'on'
        if (!isReadOnly || /^serializable/i.test(level)) return undefined
        return { is: 'movable', replay: sql, isRepeatable: /^repeatable/i.test(level) }
      }
      case 'end':
        return { is: 'none' }
      case 'local':
        if (!isMovable) return transaction.is === 'bound' ? transaction : undefined
        if (transaction.replay.length + sql.length > REPLAY_CHARS_MAX) return undefined
        return { ...transaction, replay: `${transaction.replay}; ${sql}` }
      case 'session':
        return isMovable || this.#setsPrivileged(sql) ? undefined : transaction
      default:
        if (isMovable && transaction.isRepeatable && kind === 'query') return { is: 'bound' }
        return isMovable && (runs === 'part' || START_TIME.test(sql)) ? undefined : transaction
    }
  }

  async #staysOnReader(steps: readonly Step[], status: TransactionStatus): Promise<boolean> {
    if (this.#state.setting('default_transaction_isolation') === 'serializable') return false
    if (this.#standsForWriter && steps.some(({ sql }) => ASKS_FOR_ROLE.test(sql))) return false
    let transaction: Transaction | undefined = this.#transaction
    for (const step of steps) transaction &&= this.#after(transaction, step)
    const queries = steps.filter(({ kind }) => kind === 'query')
    // The classifier and the next transaction depend on the settings.
    const mixesSettings = steps.some(({ kind }) => kind === 'session') && steps.some(({ kind }) => kind !== 'session')
    if (transaction === undefined || mixesSettings || (status === 'E' && queries.length > 0)) return false
    // SET ROLE needs the reader to know the role.
    const needsData = steps.some(({ kind }) => kind !== 'end' && kind !== 'show') && status !== 'E'
    try {
      return await this.#areReads(steps, queries, needsData)
    } catch (error) {
      if (error instanceof PoolError) throw error
      return false
    }
  }

  /** @returns as `ReaderPosition.catchUp` */
  async #catchUp(): Promise<boolean> {
    const transaction = this.#transaction
    // Asking the reader for its position would take the transaction's snapshot too early.
    const restarts = transaction.is === 'movable' && transaction.isRepeatable && this.#consistency === 'global'
    if (restarts) await this.#lease.server?.query('ROLLBACK')
    const hasCaughtUp = await this.#position.catchUp(this.#consistency)
    if (restarts) await this.#lease.server?.query(transaction.replay)
    return hasCaughtUp
  }

  /** Borrows the reader, unless the text alone shows a write. */
  async #areReads(steps: readonly Step[], queries: readonly Step[], needsData: boolean): Promise<boolean> {
    const state = this.#state
    const classifier = this.#standsForWriter ? CLASSIFIERS.hidden : CLASSIFIERS.reads
    const texts = new Set<string>()
    const basis: Basis = new Map()
    let isKnown = true
    for (const { sql } of queries) {
      const bytes = Buffer.from(sql, 'latin1')
      const isReadable =
        state.quoting === 'standard' && (isAscii(bytes) || state.parameters.get('client_encoding') === 'UTF8')
      const text = bytes.toString()
      const isRead = isReadable && classifier.known(this.#scope.name, text, basis)
      if (isRead === false) return false
      isKnown &&= isRead === true
      texts.add(text)
    }
    if (needsData && !(await this.#catchUp())) return false
    const reader = await this.#lease.acquire('reader')
    const { versions } = reader.catalog.scan
    if (!isKnown || versions !== this.#scope.versions) {
      this.#scope = { name: this.#lease.login.key + versions, versions }
      basis.clear()
      for (const text of texts)
        if (!(await classifier.classify(this.#scope.name, text, (sql) => reader.query(sql), basis))) return false
    }
    if (reader.target.role !== 'reader' || !this.#hasAutocommitQuery(steps)) return true
    const verifies = usesCode(basis)
    // Only a batch outside of transaction blocks can be verified and retried.
    if (verifies && steps.some(({ kind }) => kind === 'begin' || kind === 'end')) return false
    this.routed = verifies
      ? { queries: [EMPTY_QUERY], versions, basis }
      : { queries: [...texts], versions, basis: undefined }
    return true
  }

  /** A transaction block on a reader is read-only, so it could not write on the writer either. */
  #hasAutocommitQuery(steps: readonly Step[]): boolean {
    let isInBlock = this.#transaction.is !== 'none'
    for (const { kind, runs } of steps) {
      if (runs === 'no') continue
      if (kind === 'query' && !isInBlock) return true
      if (kind === 'begin' || kind === 'end') isInBlock = kind === 'begin'
    }
    return false
  }

  async #moveToWriter(status: TransactionStatus): Promise<void> {
    const transaction = this.#transaction
    const reader = this.#lease.server
    await (transaction.is === 'movable' ? reader?.query('ROLLBACK') : reader?.completeHandover())?.catch(() => {})
    this.#lease.release()
    const writer = await this.#lease.acquire('writer')
    if (transaction.is !== 'movable') return
    this.#transaction = { is: 'bound' }
    // The server refuses most forms of SET TRANSACTION after a query.
    await writer.query(transaction.hasQueried ? `${transaction.replay}; SELECT` : transaction.replay)
    if (status === 'E') await writer.query(FAILING_QUERY).catch(() => {})
  }

  /** Called for each text that is about to run. */
  noteStatement({ traits }: Effects): void {
    this.#position.commitsAsynchronously ||= traits.has('async-commit')
  }

  /** @param completed the number of the batch's statements that have succeeded */
  afterBatch(status: TransactionStatus, completed: number): void {
    if (this.#lease.server?.target.role === 'writer') {
      this.#position.hasWritten = true
      this.#position.commitsAsynchronously ||= this.#state.setting('synchronous_commit') === 'off'
      this.#client.countForwarding('statement', performance.now() - this.#startMs)
    }
    if (status === 'I') this.#transaction = { is: 'none' }
    else if (this.reads === undefined) this.#transaction = { is: 'bound' }
    else
      for (const step of this.reads.filter(({ runs }) => runs !== 'no').slice(0, completed))
        this.#transaction = this.#after(this.#transaction, step) ?? { is: 'bound' }
    if (this.#transaction.is !== 'movable') return
    // A query counts even if it has failed, or was only parsed.
    const last = this.reads?.findLast(({ kind }) => kind === 'query' || kind === 'begin')
    if (last?.kind === 'query') this.#transaction = { ...this.#transaction, hasQueried: true }
  }
}

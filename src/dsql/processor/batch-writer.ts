/** Writes batches of entries into PostgreSQL, each together with its position. */
import type { CatalogHooks } from '../interface/catalog-hooks.ts'
import { BackendError, DsqlError } from '../interface/dsql-error.ts'
import type { Entry } from '../interface/entry.ts'
import type { Position } from '../interface/journal.ts'
import type { Batch } from './apply-order.ts'
import type { BackendConnection, Statement } from './backend-connection.ts'
import { DECODE_WHOLE_ROWS, pruneProgress, storeProgress } from './commit-schema.ts'
import { decodeBody, hasAction } from './entry-body.ts'
import { type RowStatement, rowStatements } from './row-statements.ts'

export interface BatchWriterOptions {
  /** Runs actions, and commits the prepared transactions of all roles. */
  readonly superuser: BackendConnection
  /** Changes rows, with fewer rights. */
  readonly rows: BackendConnection
  readonly catalog: CatalogHooks
  /** Whether rows may be missing or exist already, because conflicts are not checked. */
  readonly isLenient: boolean
}

const BEGIN: RowStatement = { sql: 'BEGIN', parameters: [], rowCount: 0 }
const DEADLOCK = '40P01'
/** The number of entries after which the old rows of the table of positions are deleted. */
const PRUNE_ENTRIES = 1000

export const isAction = (entry: Entry): boolean => hasAction(entry.body)

export class BatchWriter {
  readonly #options: BatchWriterOptions
  #prunedAt: Position = 0

  constructor(options: BatchWriterOptions) {
    this.#options = options
  }

  /** Returns the process id of the backend that applies a batch. */
  pidFor({ entries }: Batch<Uint8Array>): number {
    return entries.some(isAction) ? this.#options.superuser.pid : this.#options.rows.pid
  }

  /** Applies entries in one transaction. An entry with an action must be alone in its batch. */
  async apply(batch: Batch<Uint8Array>): Promise<void> {
    const { superuser, rows } = this.#options
    const [first] = batch.entries
    const action = first !== undefined && isAction(first) ? decodeBody(first.body).action : undefined
    for (;;) {
      try {
        if (action === undefined) await this.#write(rows, [BEGIN], batch)
        else await this.#act(action.payload, batch)
        return
      } catch (error) {
        if (!(error instanceof BackendError) || error.code !== DEADLOCK) throw error
        await (action === undefined ? rows : superuser).query('ROLLBACK')
      }
    }
  }

  /** Commits the prepared transactions of entries in their order. @param xids their transaction ids */
  async commitPrepared({ after, entries }: Batch<Uint8Array>, xids: readonly string[]): Promise<void> {
    const { superuser } = this.#options
    await Promise.all([
      superuser.run(this.#progress(after, xids)),
      ...entries.map(({ id }) => superuser.query(`COMMIT PREPARED '${id}'`)),
    ])
  }

  async #act(payload: unknown, batch: Batch<Uint8Array>): Promise<void> {
    const { superuser, rows, catalog } = this.#options
    await superuser.query('BEGIN')
    await catalog.apply(payload, superuser, batch.after + 1)
    await superuser.query('RESET SESSION AUTHORIZATION; RESET ROLE; RESET ALL')
    if (batch.entries.some((entry) => entry.changesSchema)) {
      await superuser.query(DECODE_WHOLE_ROWS)
      superuser.forgetStatements()
      rows.forgetStatements()
    }
    await this.#write(superuser, [], batch)
    await catalog.applied?.(payload, superuser)
  }

  async #write(connection: BackendConnection, start: readonly RowStatement[], batch: Batch<Uint8Array>): Promise<void> {
    const { isLenient } = this.#options
    const changes = batch.entries.flatMap((entry) =>
      decodeBody(entry.body).tables.flatMap((table) => rowStatements(table, isLenient)),
    )
    const statements = [...start, ...changes]
    const counts = await connection.run([...statements, ...this.#progress(batch.after + batch.entries.length)])
    const wrong = isLenient ? undefined : statements.find(({ rowCount }, i) => counts[i] !== rowCount)
    if (wrong !== undefined) throw new DsqlError('Broken', `the rows differ from those of other servers: ${wrong.sql}`)
    await connection.query('COMMIT')
  }

  #progress(position: Position, xids?: readonly string[]): Statement[] {
    const stored = storeProgress(position, xids)
    if (position - this.#prunedAt < PRUNE_ENTRIES) return [stored]
    this.#prunedAt = position
    return [stored, pruneProgress(position)]
  }
}

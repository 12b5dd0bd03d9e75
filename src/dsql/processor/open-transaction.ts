import type { Additions, CatalogHooks } from '../interface/catalog-hooks.ts'
import { DsqlError } from '../interface/dsql-error.ts'
import type { Position } from '../interface/journal.ts'
import type { BeginOptions, TextRow, Transaction, TransactionConnection } from '../interface/transaction.ts'

export interface TransactionDependencies {
  readonly catalog: CatalogHooks
  /** Prepares and commits the transaction, whose id in PostgreSQL is `xid`. */
  readonly commit: (transaction: OpenTransaction, xid: string, additions: Additions) => Promise<void>
  readonly onEnded: (transaction: OpenTransaction) => void
}

export const isEmpty = ({ action, writeKeys = [], sharedKeys = [] }: Additions): boolean =>
  action === undefined && writeKeys.length + sharedKeys.length === 0

/** A transaction of a session, from its snapshot to its end. */
export class OpenTransaction implements Transaction {
  readonly connection: TransactionConnection
  readonly snapshot: Position
  readonly beganAtMs = performance.now()
  readonly #options: BeginOptions
  readonly #dependencies: TransactionDependencies
  #state: 'beginning' | 'open' | { readonly doomedBy: DsqlError } | 'ending' = 'beginning'
  #beginRow: TextRow = []

  constructor(
    connection: TransactionConnection,
    snapshot: Position,
    options: BeginOptions,
    dependencies: TransactionDependencies,
  ) {
    this.connection = connection
    this.snapshot = snapshot
    this.#options = options
    this.#dependencies = dependencies
  }

  async begin(): Promise<void> {
    const { connection } = this
    const mode = this.#options.isReadOnly ? 'READ ONLY' : 'READ WRITE'
    // The first query takes the snapshot.
    const { beginStatement = 'SELECT 1' } = this.#dependencies.catalog
    try {
      const [, rows] = await Promise.all([
        connection.query(`BEGIN ISOLATION LEVEL REPEATABLE READ ${mode}`),
        connection.query(beginStatement),
      ])
      this.#beginRow = rows[0] ?? []
    } catch (error) {
      await this.rollback()
      throw error
    }
    this.#state = 'open'
  }

  doom(error: DsqlError): void {
    if (this.#state !== 'open') return
    this.#state = { doomedBy: error }
    this.#options.onDoomed(error)
  }

  async commit(additions: Additions = {}): Promise<void> {
    const state = this.#state
    if (typeof state === 'object') {
      await this.rollback()
      throw state.doomedBy
    }
    if (state !== 'open') throw new DsqlError('Broken', 'the transaction has ended already')
    this.#state = 'ending'
    try {
      const seal = this.#dependencies.catalog.sealStatements?.(this.#beginRow) ?? []
      const [[xid = null] = []] = await this.#run([...seal, `SELECT dsql_commit.mark(${!isEmpty(additions)})`])
      if (xid !== null) await this.#dependencies.commit(this, xid, additions)
      // COMMIT runs the queries of cursors WITH HOLD, which could write.
      else await this.#run(['SET TRANSACTION READ ONLY', 'COMMIT'])
    } finally {
      this.#dependencies.onEnded(this)
    }
  }

  async rollback(): Promise<void> {
    if (this.#state === 'ending') return
    this.#state = 'ending'
    await this.connection.query('ROLLBACK').catch(() => {})
    this.#dependencies.onEnded(this)
  }

  async prepare(id: string): Promise<void> {
    await this.#run([`PREPARE TRANSACTION '${id}'`])
  }

  /** Runs statements in one round trip, and returns the rows of the last. After an error, it leaves the transaction. */
  async #run(statements: readonly string[]): Promise<readonly TextRow[]> {
    const { connection } = this
    try {
      return (await Promise.all(statements.map((statement) => connection.query(statement)))).at(-1) ?? []
    } catch (error) {
      await connection.query('ROLLBACK').catch(() => {})
      throw error
    }
  }
}

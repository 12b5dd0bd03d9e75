import type { Additions } from '../interface/catalog-hooks.ts'
import { DsqlError } from '../interface/dsql-error.ts'
import type { Position } from '../interface/journal.ts'
import type { BeginOptions, Transaction, TransactionConnection } from '../interface/transaction.ts'

export interface TransactionDependencies {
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
    const begin = `BEGIN ISOLATION LEVEL REPEATABLE READ${this.#options.isReadOnly ? ' READ ONLY' : ''}`
    try {
      await Promise.all([connection.query(begin), connection.query('SELECT 1')])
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
    const { connection } = this
    const state = this.#state
    if (typeof state === 'object') {
      await this.rollback()
      throw state.doomedBy
    }
    if (state !== 'open') throw new DsqlError('Broken', 'the transaction has ended already')
    this.#state = 'ending'
    try {
      const [[xid = null] = []] = await connection
        .query(`SELECT dsql_commit.mark(${!isEmpty(additions)})`)
        .catch(this.#abort)
      if (xid !== null) await this.#dependencies.commit(this, xid, additions)
      // COMMIT runs the queries of cursors WITH HOLD, which could write.
      else
        await Promise.all([connection.query('SET TRANSACTION READ ONLY'), connection.query('COMMIT')]).catch(
          this.#abort,
        )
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

  /** Leaves the transaction block after an error, and throws the error. */
  readonly #abort = async (error: unknown): Promise<never> => {
    await this.connection.query('ROLLBACK').catch(() => {})
    throw error
  }
}

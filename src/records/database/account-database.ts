/**
 * The rows of one account in the control plane's database. A table of resources that accounts own has the column `account`, with
 * which each of its keys begins. Functions for such a table take an `AccountDatabase`, whose statements must name the account.
 */
import type { DatabaseSync, SQLInputValue, SQLOutputValue } from 'node:sqlite'
import { statement } from '../../system/files/sqlite-statements.ts'

/** A statement for the rows of one account. Its other parameters are `?` without a number, as `:account` takes a number too. */
type AccountSql = `${string} WHERE account = :account${string}` | `INSERT ${string} VALUES (:account, ${string}`

type Row = Record<string, SQLOutputValue>

export class AccountDatabase {
  /** The connection, for the tables of the region and for its secrets key. */
  readonly connection: DatabaseSync
  /** Twelve digits, also for the region's first account. */
  readonly account: string

  constructor(connection: DatabaseSync, account: string) {
    this.connection = connection
    this.account = account
  }

  get(sql: AccountSql, ...values: SQLInputValue[]): Row | undefined {
    return statement(this.connection, sql).get({ account: this.account }, ...values)
  }

  all(sql: AccountSql, ...values: SQLInputValue[]): Row[] {
    return statement(this.connection, sql).all({ account: this.account }, ...values)
  }

  /** Returns the JSON in the column `record` of each row, parsed. */
  records<T>(sql: AccountSql, ...values: SQLInputValue[]): T[] {
    return this.all(sql, ...values).map(({ record }) => JSON.parse(String(record)) as T)
  }

  /** Returns the record of a statement that selects at most one row. */
  record<T>(sql: AccountSql, ...values: SQLInputValue[]): T | undefined {
    return this.records<T>(sql, ...values)[0]
  }

  run(sql: AccountSql, ...values: SQLInputValue[]): void {
    statement(this.connection, sql).run({ account: this.account }, ...values)
  }
}

/** The names of all tables that have the column `account`. */
export const accountTables = (connection: DatabaseSync): string[] =>
  connection
    .prepare(
      `SELECT t.name FROM sqlite_schema t, pragma_table_info(t.name) c WHERE t.type = 'table' AND c.name = 'account'`,
    )
    .all()
    .map(({ name }) => String(name))

/** Deletes the account's rows in all tables. Call this in a transaction. */
export function deleteAccountRows(database: AccountDatabase): void {
  for (const table of accountTables(database.connection)) database.run(`DELETE FROM ${table} WHERE account = :account`)
}

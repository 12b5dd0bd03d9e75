/** The differences between PostgreSQL and MySQL that the load on several writers has to know. */

export type Rows = readonly Readonly<Record<string, unknown>>[]

/** A connection of an application. Its statements must have a timeout. */
export interface SqlSession {
  query(statement: string): Promise<Rows>
  /** Closes the socket without a message to the server, which may not respond. */
  drop(): void
}

/** One of the endpoints that accept writes. */
export interface Writer {
  readonly name: string
  connect(): Promise<SqlSession>
}

export interface Dialect {
  readonly begin: string
  /** The end of a SELECT whose row the transaction will write. */
  readonly beforeWrite: string
  append(key: number, value: number): string
  /** Whether the server has refused the transaction for a conflict. Any other error at COMMIT leaves the outcome unknown. */
  isConflict(error: unknown): boolean
}

const field = (error: unknown, name: string): unknown => Reflect.get(Object(error), name)

/** Snapshot isolation prevents lost updates without locks. */
export const POSTGRES: Dialect = {
  begin: 'BEGIN ISOLATION LEVEL REPEATABLE READ',
  beforeWrite: '',
  append: (key, value) =>
    `INSERT INTO lists VALUES (${key}, '${value}') ON CONFLICT (id) DO UPDATE SET items = lists.items || ' ${value}'`,
  isConflict: (error) => field(error, 'code') === '40001',
}

/** ER_LOCK_DEADLOCK */
const MYSQL_CONFLICT = 1213

/** Writes of REPEATABLE READ change the newest row, not that of the snapshot, so applications lock what they will write. */
export const MYSQL: Dialect = {
  begin: 'START TRANSACTION',
  beforeWrite: ' FOR UPDATE',
  append: (key, value) =>
    `INSERT INTO lists VALUES (${key}, '${value}') ON DUPLICATE KEY UPDATE items = CONCAT(items, ' ${value}')`,
  // `errno` in mysql2, `number` in our own client.
  isConflict: (error) => (field(error, 'errno') ?? field(error, 'number')) === MYSQL_CONFLICT,
}

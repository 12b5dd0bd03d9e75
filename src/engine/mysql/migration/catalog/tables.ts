/** Lists the databases, tables and columns of users, on MySQL 5.7 and later. */
import { identifier, literal } from '../../sql/quoting.ts'
import type { Row } from '../../sql/session.ts'
import type { Session } from '../connection/session.ts'

export const SYSTEM_DATABASES = ['mysql', 'sys', 'information_schema', 'performance_schema']

/** Returns a condition on a database's name. 5.7 also lists other directories, such as `lost+found`. */
export const ofUsers = (column: string): string =>
  `${column} NOT IN (${SYSTEM_DATABASES.map(literal).join(', ')}) AND ${column} NOT LIKE '#mysql50#%'`

export interface ObjectName {
  readonly db: string
  readonly name: string
}

export interface Column {
  readonly name: string
  /** `DATA_TYPE`: `varchar` */
  readonly type: string
  readonly isGenerated: boolean
}

export interface Table extends ObjectName {
  readonly engine: string
  /** An estimate. */
  readonly bytes: number
  readonly columns: readonly Column[]
}

export const quotedName = ({ db, name }: ObjectName | Row): string => `${identifier(`${db}`)}.${identifier(`${name}`)}`
export const shownName = ({ db, name }: ObjectName | Row): string => `${db}.${name}`
export const isJson = ({ type }: Column): boolean => type === 'json'
export const writableColumns = ({ columns }: Pick<Table, 'columns'>): Column[] =>
  columns.filter((each) => !each.isGenerated)
export const isTransactional = ({ engine }: Table): boolean => engine === 'InnoDB'

export async function listDatabases({ query }: Session): Promise<string[]> {
  const rows = await query(`SELECT schema_name AS db FROM information_schema.schemata WHERE ${ofUsers('schema_name')}`)
  return rows.map(({ db }) => `${db}`).sort()
}

/** Returns the largest table first. */
export async function listTables({ query }: Session): Promise<Table[]> {
  const tables = await query(`SELECT table_schema AS db, table_name AS name, engine AS engine, data_length AS bytes
    FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND ${ofUsers('table_schema')} ORDER BY bytes DESC`)
  const columns = await query(`SELECT table_schema AS db, table_name AS name, column_name AS field, data_type AS type,
    extra AS extra FROM information_schema.columns WHERE ${ofUsers('table_schema')} ORDER BY ordinal_position`)
  const byTable = Map.groupBy(columns, quotedName)
  return tables.map((row) => ({
    db: `${row.db}`,
    name: `${row.name}`,
    engine: row.engine ?? 'unreadable',
    bytes: Number(row.bytes),
    columns: (byTable.get(quotedName(row)) ?? []).map(({ field, type, extra }) => ({
      name: `${field}`,
      type: `${type}`,
      isGenerated: / GENERATED/.test(`${extra}`),
    })),
  }))
}

/** Returns an expression whose text determines the value. `FLOAT` is printed with 6 digits, and labels can look like numbers. */
export function exactValue({ name, type }: Column): string {
  if (type === 'float') return `${identifier(name)} * 1e0`
  return type === 'enum' || type === 'set' ? `CAST(${identifier(name)} AS UNSIGNED)` : identifier(name)
}

export const REPEATABLE_READ = 'SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ'
export const BEGIN_SNAPSHOT = 'START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY'

/** Reads in a snapshot, and then releases the metadata locks, which would block DDL until the transaction ends. */
export async function releasingLocks<T>(session: Session, read: () => Promise<T>): Promise<T> {
  await session.run('SAVEPOINT unlocked')
  const result = await read()
  await session.run('ROLLBACK TO unlocked')
  return result
}

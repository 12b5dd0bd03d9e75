/**
 * Reads all tables of a PostgreSQL server as the superuser, whatever their owners and policies say. Sessions have fixed settings, as
 * owners of databases could have chosen other formats. No functions of users are called: only columns are read.
 */
import { readSql } from '../../../system/files/sql-file.ts'
import type { CsvRows, ExportColumn, ExportTable, ExportTables, TableReader } from '../../interface/table-reader.ts'
import { newClient, type SessionAddress } from '../sql/session.ts'
import { copyOut } from './copy-out.ts'
import { exportType } from './export-types.ts'

const FORMATS = `
  SET client_encoding = 'UTF8'; SET datestyle = 'ISO, YMD'; SET intervalstyle = 'postgres'; SET timezone = 'UTC';
  SET extra_float_digits = 1; SET bytea_output = 'hex'; SET default_transaction_read_only = on`

const DATABASES = `
  SELECT datname AS name, datallowconn AS "isOpen" FROM pg_database
  WHERE datname NOT IN ('template0', 'template1', 'rdsadmin') ORDER BY datname`

const TABLES = readSql(import.meta.dirname, 'tables.sql')
const COLUMNS = readSql(import.meta.dirname, 'columns.sql')

interface TableRow {
  readonly id: string
  readonly schema: string
  readonly name: string
  readonly persistence: string
  readonly partitions: readonly string[]
  readonly bytes: number
  readonly self: string
}

interface ColumnRow extends Omit<ExportColumn, 'type'> {
  readonly id: string
  readonly quoted: string
  readonly type: string | null
}

function copyStatement(columns: readonly ColumnRow[], relation: string): string {
  const values = columns.map(({ quoted, type }) => (exportType(type) === 'BLOB' ? `encode(${quoted}, 'hex')` : quoted))
  // With one column, an empty text without quotes would be an empty line, which counts for nothing.
  const quotes = columns.length === 1 ? ', FORCE_QUOTE *' : ''
  return `COPY (SELECT ${values.join(', ')} FROM ONLY ${relation}) TO STDOUT (FORMAT csv, NULL '\\N'${quotes})`
}

/** @returns undefined: it can be exported */
function skipReason({ persistence }: TableRow, columns: readonly ColumnRow[]): string | undefined {
  // Their content does not survive a recovery.
  if (persistence !== 'p') return persistence === 'u' ? 'it is unlogged' : 'it is temporary'
  return columns.length === 0 ? 'it has no columns' : undefined
}

function describe(database: string, row: TableRow, columns: readonly ColumnRow[]): ExportTable {
  const { schema, name, bytes, partitions, self } = row
  const [first = self, ...rest] = partitions
  return {
    database,
    schema,
    name,
    bytes,
    columns: columns.map(({ id: _, quoted: __, type, ...column }) => ({ ...column, type: exportType(type) })),
    queries: [copyStatement(columns, first), ...rest.map((each) => copyStatement(columns, each))],
  }
}

export class PostgresTables implements TableReader {
  readonly #place: SessionAddress

  constructor(place: SessionAddress) {
    this.#place = place
  }

  async #withClient<T>(database: string, use: (session: ReturnType<typeof newClient>) => Promise<T>): Promise<T> {
    const session = newClient({ ...this.#place, database })
    try {
      await session.client.connect()
      await session.client.query(FORMATS)
      return await use(session)
    } finally {
      session.stream.destroy()
    }
  }

  async list(): Promise<ExportTables> {
    const databases = await this.#withClient(
      'postgres',
      async ({ client }) => (await client.query<{ name: string; isOpen: boolean }>(DATABASES)).rows,
    )
    const tables: ExportTable[] = []
    const skipped: { target: string; reason: string }[] = []
    for (const { name: database, isOpen } of databases) {
      if (!isOpen) {
        skipped.push({ target: database, reason: 'the database does not allow connections' })
        continue
      }
      const [rows, columns] = await this.#withClient(database, async ({ client }) => [
        (await client.query<TableRow>(TABLES)).rows,
        Map.groupBy((await client.query<ColumnRow>(COLUMNS)).rows, ({ id }) => id),
      ])
      for (const row of rows) {
        const own = columns.get(row.id) ?? []
        const reason = skipReason(row, own)
        if (reason === undefined) tables.push(describe(database, row, own))
        else skipped.push({ target: `${database}.${row.schema}.${row.name}`, reason })
      }
    }
    return { tables, skipped }
  }

  async *read({ database }: ExportTable, query: string): AsyncIterable<CsvRows> {
    const session = newClient({ ...this.#place, database })
    try {
      await session.client.connect()
      await session.client.query(FORMATS)
      yield* copyOut(session.client, session.stream, query)
    } finally {
      session.stream.destroy()
    }
  }
}

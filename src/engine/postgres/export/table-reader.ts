/**
 * Reads all tables of a PostgreSQL server as the superuser, whatever their owners and policies say. Sessions have fixed settings, as
 * owners of databases could have chosen other formats. No functions of users are called: only columns are read.
 */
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

/** Tables of users, without partitions, and what rows can be read from. Foreign tables would be read from other servers. */
const TABLES = `
  SELECT c.oid::int8::text AS id, n.nspname AS schema, c.relname AS name, c.relpersistence AS persistence,
    ARRAY(
      SELECT format('%I.%I', pn.nspname, p.relname)
      FROM pg_partition_tree(c.oid) t JOIN pg_class p ON p.oid = t.relid JOIN pg_namespace pn ON pn.oid = p.relnamespace
      WHERE c.relkind = 'p' AND t.isleaf AND p.relkind = 'r' ORDER BY 1
    ) AS partitions,
    CASE c.relkind
      WHEN 'r' THEN pg_table_size(c.oid)
      ELSE (SELECT coalesce(sum(pg_table_size(t.relid)), 0) FROM pg_partition_tree(c.oid) t WHERE t.isleaf)
    END::float8 AS bytes,
    format('%I.%I', n.nspname, c.relname) AS self
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition
    AND n.nspname <> 'information_schema' AND n.nspname NOT LIKE 'pg\\_%'
  ORDER BY 2, 3`

/** `information_schema.columns` has the same functions, and names types in the same way. */
const COLUMNS = `
  SELECT a.attrelid::int8::text AS id, a.attname AS name, quote_ident(a.attname) AS quoted,
    CASE WHEN t.typnamespace = 'pg_catalog'::regnamespace THEN t.typname END AS type,
    CASE
      WHEN b.typelem <> 0 AND b.typlen = -1 THEN 'ARRAY'
      WHEN b.typnamespace = 'pg_catalog'::regnamespace THEN format_type(b.oid, NULL)
      ELSE 'USER-DEFINED'
    END AS "originalType",
    coalesce(information_schema._pg_char_max_length(b.oid, a.atttypmod), 0)::int4 AS "charsMax",
    coalesce(information_schema._pg_numeric_precision(b.oid, a.atttypmod), 0)::int4 AS precision,
    coalesce(information_schema._pg_datetime_precision(b.oid, a.atttypmod), 0)::int4 AS "timePrecision"
  FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid JOIN pg_type t ON t.oid = a.atttypid
    JOIN pg_type b ON b.oid = CASE t.typtype WHEN 'd' THEN t.typbasetype ELSE t.oid END
  WHERE a.attnum > 0 AND NOT a.attisdropped AND c.relkind IN ('r', 'p') AND NOT c.relispartition
  ORDER BY a.attrelid, a.attnum`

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

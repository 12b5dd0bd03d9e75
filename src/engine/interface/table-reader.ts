/** Reading all tables of a database server, for exports. */

/** The type in which a value is stored, among the types of DuckDB that AWS's mapping needs. */
export type ExportType =
  | 'BOOLEAN'
  | 'SMALLINT'
  | 'INTEGER'
  | 'BIGINT'
  | 'FLOAT'
  | 'DOUBLE'
  | 'TIMESTAMP'
  | 'VARCHAR'
  /** Read as hexadecimal digits. */
  | 'BLOB'
  | `DECIMAL(${number},${number})`

export interface ExportColumn {
  readonly name: string
  /** The type as `information_schema` names it. */
  readonly originalType: string
  /** 0 for types without it. */
  readonly charsMax: number
  readonly precision: number
  readonly timePrecision: number
  readonly type: ExportType
}

export interface ExportTable {
  readonly database: string
  /** null: the engine has no schemas. */
  readonly schema: string | null
  readonly name: string
  readonly columns: readonly ExportColumn[]
  /** The table's approximate size, to estimate the progress. */
  readonly bytes: number
  /** Queries that return all rows together. Only the engine understands them. */
  readonly queries: readonly [string, ...string[]]
}

export interface ExportTables {
  readonly tables: readonly ExportTable[]
  /** Tables that cannot be exported, and why. */
  readonly skipped: readonly { readonly target: string; readonly reason: string }[]
}

/** Complete rows in CSV (RFC 4180), in UTF-8. NULL is `\N` without quotes. Other values that are `\N` or empty have quotes. */
export interface CsvRows {
  readonly bytes: Buffer
  readonly longestRowBytes: number
}

export interface TableReader {
  list(): Promise<ExportTables>
  /** @param query one of the table's */
  read(table: ExportTable, query: string): AsyncIterable<CsvRows>
}

/** How lists, messages and `ExportOnly` name a table: `DATABASE.SCHEMA.TABLE`, or `DATABASE.TABLE`. */
export const tableTarget = ({ database, schema, name }: Pick<ExportTable, 'database' | 'schema' | 'name'>): string =>
  [database, ...(schema === null ? [] : [schema]), name].join('.')

/** Descriptions of tables, and how the columnar copy stores each type. They are plain data, fit for JSON. Pure. */
import { identifier } from '../sql/quoting.ts'
import type { Row } from '../wire/messages.ts'
import { type Collation, collationNamed, endsAmbiguously, weightsOf } from './collations.ts'

export interface TableName {
  readonly schema: string
  readonly name: string
}

export interface TableDescription extends TableName {
  /** The table's name in DuckDB, of `[a-z0-9_]`. Each definition has its own, so that a query with an outdated description fails. */
  readonly storedAs: string
  /** All columns in their order, including those that are not stored. */
  readonly columns: readonly ColumnDescription[]
}

export interface ColumnDescription {
  readonly name: string
  /** The `ORDINAL_POSITION`, from 1. */
  readonly position: number
  readonly type: ColumnType
  readonly isInvisible: boolean
}

export type ColumnType =
  | { readonly kind: 'integer'; readonly bytes: number; readonly isUnsigned: boolean }
  | { readonly kind: 'decimal'; readonly precision: number; readonly scale: number }
  | { readonly kind: 'double' | 'date' }
  | { readonly kind: 'datetime' | 'timestamp'; readonly scale: number }
  /** `string` is `CHAR` or `VARCHAR`. `text` is `TINYTEXT` or `TEXT`, and is stored without weights. */
  | { readonly kind: 'string' | 'enum' | 'text'; readonly collation: Collation; readonly length: number }
  | { readonly kind: 'binary'; readonly length: number }
  | { readonly kind: 'unsupported'; readonly name: string }

/** The most digits of a decimal in DuckDB. */
export const PRECISION_MAX = 38
const INTEGER_BYTES: Readonly<Record<string, number>> = { tinyint: 1, smallint: 2, mediumint: 3, int: 4, bigint: 8 }

/** The fields of `information_schema.COLUMNS` that `describeColumn` reads. */
export const COLUMN_FIELDS = `COLUMN_NAME, ORDINAL_POSITION, DATA_TYPE, COLUMN_TYPE, NUMERIC_PRECISION, NUMERIC_SCALE,
  DATETIME_PRECISION, CHARACTER_MAXIMUM_LENGTH, COLLATION_NAME, EXTRA`

export const describeColumn = (row: Row): ColumnDescription => ({
  name: row.COLUMN_NAME!,
  position: Number(row.ORDINAL_POSITION),
  type: typeOf(row),
  isInvisible: /INVISIBLE/.test(row.EXTRA ?? ''),
})

function typeOf(row: Row): ColumnType {
  const [name, definition] = [row.DATA_TYPE!, row.COLUMN_TYPE!]
  const length = Number(row.CHARACTER_MAXIMUM_LENGTH)
  // The value of a virtual column can depend on the session that reads it.
  if (/VIRTUAL/.test(row.EXTRA ?? '')) return { kind: 'unsupported', name: 'VIRTUAL' }
  if (definition.endsWith('zerofill')) return { kind: 'unsupported', name: 'ZEROFILL' }
  const bytes = INTEGER_BYTES[name]
  if (bytes !== undefined) return { kind: 'integer', bytes, isUnsigned: definition.endsWith('unsigned') }
  switch (name) {
    case 'decimal': {
      const precision = Number(row.NUMERIC_PRECISION)
      if (precision > PRECISION_MAX) return { kind: 'unsupported', name: definition.toUpperCase() }
      return { kind: 'decimal', precision, scale: Number(row.NUMERIC_SCALE) }
    }
    case 'double':
      // MySQL compares DOUBLE(M,D) with a tolerance.
      return definition === name ? { kind: name } : { kind: 'unsupported', name: definition.toUpperCase() }
    case 'date':
      return { kind: name }
    case 'datetime':
    case 'timestamp':
      return { kind: name, scale: Number(row.DATETIME_PRECISION) }
    case 'binary':
    case 'varbinary':
      return { kind: 'binary', length }
    case 'char':
    case 'varchar':
    case 'enum':
    case 'tinytext':
    case 'text': {
      const collation = collationNamed(row.COLLATION_NAME!)
      if (collation === undefined) return { kind: 'unsupported', name: `COLLATE ${row.COLLATION_NAME}` }
      return { kind: name === 'enum' ? name : name.endsWith('text') ? 'text' : 'string', collation, length }
    }
    default:
      return { kind: 'unsupported', name: name.toUpperCase() }
  }
}

export type StoredType =
  | 'SMALLINT'
  | 'INTEGER'
  | 'BIGINT'
  | 'UBIGINT'
  | `DECIMAL(${number},${number})`
  | 'DOUBLE'
  | 'DATE'
  | 'TIMESTAMP'
  | 'VARCHAR'
  | 'BLOB'

/**
 * A column in DuckDB. A `DATE` or `TIMESTAMP` that the calendar lacks, such as a zero date, is stored as `-infinity`, and queries
 * that use its column fail.
 */
export interface StoredColumn {
  readonly name: string
  readonly type: StoredType
  /** MySQL's expression for the value, in a session with `SOURCE_SETTINGS`. */
  readonly source: string
}

export const SOURCE_SETTINGS = "SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = ''"

/** Returns the names in DuckDB of a column's value, its weights, its index in an `ENUM`, and whether it `endsAmbiguously`. */
export const storedNames = (position: number) => ({
  value: `c${position}`,
  weights: `w${position}`,
  index: `i${position}`,
  isAmbiguous: `a${position}`,
})

/** Returns the columns that store one of MySQL's, beginning with its value; none for an unsupported type. */
export function storedColumns({ name, position, type }: ColumnDescription): readonly StoredColumn[] {
  const names = storedNames(position)
  const source = identifier(name)
  const value = (type: StoredType): StoredColumn => ({ name: names.value, type, source })
  switch (type.kind) {
    case 'integer': {
      const bits = 8 * type.bytes + (type.isUnsigned ? 1 : 0)
      return [value(bits <= 16 ? 'SMALLINT' : bits <= 32 ? 'INTEGER' : bits <= 64 ? 'BIGINT' : 'UBIGINT')]
    }
    case 'decimal':
      return [value(`DECIMAL(${type.precision},${type.scale})`)]
    case 'double':
      return [value('DOUBLE')]
    case 'date':
      return [value('DATE')]
    case 'datetime':
    case 'timestamp':
      return [value('TIMESTAMP')]
    case 'binary':
      return [value('BLOB')]
    case 'text':
      return [value('VARCHAR')]
    case 'string':
    case 'enum': {
      // The weight of an ENUM itself is its index.
      const string = type.kind === 'enum' ? `CONCAT(${source})` : source
      const ambiguity = endsAmbiguously(string, type.collation)
      const stored = [value('VARCHAR')]
      stored.push({ name: names.weights, type: 'BLOB', source: weightsOf(string, type.collation) })
      if (type.kind === 'enum')
        stored.push({ name: names.index, type: 'INTEGER', source: `CAST(${source} AS UNSIGNED)` })
      if (ambiguity !== undefined) stored.push({ name: names.isAmbiguous, type: 'SMALLINT', source: ambiguity })
      return stored
    }
    case 'unsupported':
      return []
  }
}

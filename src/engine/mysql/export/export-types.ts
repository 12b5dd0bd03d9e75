/** The types that AWS documents for exports of MySQL. */
import type { ExportType } from '../../interface/table-reader.ts'

export interface MysqlColumnType {
  /** `information_schema.columns.data_type` */
  readonly dataType: string
  /** `column_type`: `int unsigned` */
  readonly columnType: string
  readonly precision: number
  readonly scale: number
}

/** Parquet's limit. */
const DECIMAL_PRECISION_MAX = 38

const TYPES: Readonly<Record<string, ExportType>> = {
  tinyint: 'INTEGER',
  smallint: 'INTEGER',
  mediumint: 'INTEGER',
  int: 'INTEGER',
  year: 'INTEGER',
  bigint: 'BIGINT',
  float: 'DOUBLE',
  double: 'DOUBLE',
  datetime: 'TIMESTAMP',
  timestamp: 'TIMESTAMP',
}

const UNSIGNED_TYPES: Readonly<Record<string, ExportType>> = {
  mediumint: 'BIGINT',
  int: 'BIGINT',
  bigint: 'DECIMAL(20,0)',
}

/** Types whose values are bytes, not texts. */
const BINARY =
  /^(?:bit|binary|varbinary|(?:tiny|medium|long)?blob|vector|(?:multi)?(?:point|linestring|polygon)|geometry|geom(?:etry)?collection)$/

export function exportType({ dataType, columnType, precision, scale }: MysqlColumnType): ExportType {
  if (BINARY.test(dataType)) return 'BLOB'
  if (dataType === 'decimal') return precision > DECIMAL_PRECISION_MAX ? 'VARCHAR' : `DECIMAL(${precision},${scale})`
  const unsigned = columnType.includes('unsigned') ? UNSIGNED_TYPES[dataType] : undefined
  return unsigned ?? TYPES[dataType] ?? 'VARCHAR'
}

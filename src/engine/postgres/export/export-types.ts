/** The types that AWS documents for exports of PostgreSQL. Everything else becomes text, which loses nothing. */
import type { ExportType } from '../../interface/table-reader.ts'

const TYPES: Readonly<Record<string, ExportType>> = {
  bool: 'BOOLEAN',
  int2: 'SMALLINT',
  int4: 'INTEGER',
  int8: 'BIGINT',
  float4: 'FLOAT',
  float8: 'DOUBLE',
  bytea: 'BLOB',
}

/** @param type `pg_type.typname` of a type in `pg_catalog`; null for all others @returns what its values are stored as */
export const exportType = (type: string | null): ExportType => (type === null ? 'VARCHAR' : (TYPES[type] ?? 'VARCHAR'))

/** The files in the root of an export that describe it: `export_info_*.json` and `export_tables_info_*.json`, with AWS's fields. */
import { type ExportColumn, type ExportTable, type ExportType, tableTarget } from '../engine/interface/table-reader.ts'
import type { ExportDetails, ExportedTable, SkippedTable } from './export-messages.ts'

const GIB = 1 << 30

const EXPORTED_TYPES: Readonly<Partial<Record<ExportType, string>>> = {
  BOOLEAN: 'boolean',
  SMALLINT: 'int32 (INT_16)',
  INTEGER: 'int32',
  BIGINT: 'int64',
  FLOAT: 'float',
  DOUBLE: 'double',
  TIMESTAMP: 'int64 (TIMESTAMP_MICROS)',
  VARCHAR: 'binary (UTF8)',
  BLOB: 'binary',
}

/** Parquet's types for decimals, by their greatest precision. */
const DECIMAL_TYPES = [
  [9, 'int32'],
  [18, 'int64'],
  [38, 'fixed_len_byte_array(16)'],
] as const

/** The type in the Parquet file: `int64 (TIMESTAMP_MICROS)`. */
export function exportedTypeText(type: ExportType): string {
  const precision = Number(/^DECIMAL\((\d+)/.exec(type)?.[1])
  const stored = DECIMAL_TYPES.find(([most]) => precision <= most)?.[1]
  return stored === undefined ? (EXPORTED_TYPES[type] ?? '') : `${stored} (${type})`
}

const describeColumn = ({ name, originalType, charsMax, precision, timePrecision, type }: ExportColumn) => ({
  columnName: name,
  originalType,
  expectedExportedType: exportedTypeText(type),
  originalCharMaxLength: charsMax,
  originalNumPrecision: precision,
  originalDateTimePrecision: timePrecision,
})

const timeText = (ms: number): string => new Date(ms).toISOString()

/** @returns the name of the file, and its content */
export function tablesInfo(
  id: string,
  tables: readonly ExportTable[],
  exported: ReadonlyMap<string, ExportedTable>,
  skipped: readonly SkippedTable[],
): readonly [name: string, content: object] {
  const complete = tables.flatMap((table) => {
    const target = tableTarget(table)
    const result = exported.get(target)
    if (result === undefined) return []
    const partitions = table.queries.length
    return {
      tableStatistics: {
        extractionStartTime: timeText(result.startedMs),
        extractionEndTime: timeText(result.endedMs),
        partitioningInfo: { numberOfPartitions: partitions, numberOfCompletedPartitions: partitions },
      },
      schemaMetadata: { originalTypeMappings: table.columns.map(describeColumn) },
      status: 'COMPLETE',
      sizeGB: result.bytes / GIB,
      target,
    }
  })
  const rest = skipped.map(({ target, reason }) => ({ status: 'SKIPPED', warningMessage: reason, sizeGB: 0, target }))
  const perTableStatus = [...complete, ...rest]
  return [`export_tables_info_${id}_from_1_to_${perTableStatus.length}.json`, { perTableStatus }]
}

/** @param bytes of all tables */
export function exportInfo(
  id: string,
  details: ExportDetails,
  endedMs: number,
  bytes: number,
): readonly [name: string, content: object] {
  const { sourceArn, exportOnly, snapshotMs, startedMs, bucket, prefix, iamRoleArn, kmsKeyId } = details
  const content = {
    exportTaskIdentifier: id,
    sourceArn,
    exportOnly,
    snapshotTime: timeText(snapshotMs),
    taskStartTime: timeText(startedMs),
    taskEndTime: timeText(endedMs),
    s3Bucket: bucket,
    s3Prefix: prefix,
    exportedFilesPath: [prefix, id].filter((part) => part !== '').join('/'),
    iamRoleArn,
    kmsKeyId,
    status: 'COMPLETE',
    percentProgress: 100,
    totalExportedDataInGB: bytes / GIB,
  }
  return [`export_info_${id}.json`, content]
}

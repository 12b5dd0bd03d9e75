/** Reads exported Parquet files with another program than the one that wrote them. */
import { gunzipSync } from 'node:zlib'
import { parquetMetadata, parquetReadObjects } from 'hyparquet'

export interface ParquetTable {
  /** Columns with the types that the files have: `INT32 INT_16`. */
  readonly types: Readonly<Record<string, string>>
  readonly rows: readonly Readonly<Record<string, unknown>>[]
}

const compressors = { GZIP: (input: Uint8Array) => gunzipSync(input) }

/** @param files the contents of all files of a table */
export async function readParquet(files: readonly Uint8Array[]): Promise<ParquetTable> {
  const types: Record<string, string> = {}
  const rows: Record<string, unknown>[] = []
  for (const file of files) {
    const bytes = Uint8Array.from(file).buffer
    for (const { name, type = '', converted_type: converted } of parquetMetadata(bytes).schema.slice(1))
      types[name] = converted === undefined ? type : `${type} ${converted}`
    rows.push(...(await parquetReadObjects({ file: bytes, compressors, utf8: false })))
  }
  return { types, rows }
}

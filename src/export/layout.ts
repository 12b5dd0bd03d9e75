/**
 * Names of exported files, as AWS documents them: `EXPORT/DATABASE/SCHEMA.TABLE/BATCH/part-...`. MySQL has no schemas, so the name of
 * the database takes their place.
 */
import { createHash } from 'node:crypto'
import { type ExportTable, tableTarget } from '../engine/interface/table-reader.ts'

/** Together with the name of a file, paths must fit into the limits of file systems (255 bytes) and S3 (1024). */
const NAME_BYTES_MAX = 200
const HASH_CHARS = 12

/** The folder of an export with what is not complete. Tools for data in folders ignore names that begin with a dot. */
export const UNFINISHED = '.unfinished'

/** AWS replaces the first four. The others cannot be part of a file's name, or would be hidden or another folder. */
function fileName(name: string): string {
  // It is deleted at the end.
  if (name === UNFINISHED) return name.replace('.', '_')
  const safe = name.replace(/[\\`" /\p{Cc}]/gu, '_').replace(/^\.+$/, (dots) => '_'.repeat(dots.length))
  if (Buffer.byteLength(safe) <= NAME_BYTES_MAX) return safe
  const hash = createHash('sha256').update(name).digest('hex').slice(0, HASH_CHARS)
  let kept = safe
  while (Buffer.byteLength(kept) > NAME_BYTES_MAX - HASH_CHARS - 1) kept = [...kept].slice(0, -1).join('')
  return `${kept}-${hash}`
}

/** @returns the folder of each table, by its target. No two are the same, although several characters are replaced by one. */
export function tableFolders(tables: readonly ExportTable[]): ReadonlyMap<string, string> {
  const taken = new Set<string>()
  return new Map(
    tables.map((table) => {
      const { database, schema, name } = table
      const wanted = `${fileName(database)}/${fileName(`${schema ?? database}.${name}`)}`
      let folder = wanted
      for (let count = 2; taken.has(folder); count++) folder = `${wanted}-${count}`
      taken.add(folder)
      return [tableTarget(table), folder]
    }),
  )
}

/** @param batch from 0 @param part from 0 @param uuid makes the name unique, as that of AWS's files */
export const partPath = (batch: number, part: number, uuid: string): string =>
  `${batch + 1}/part-${`${part}`.padStart(5, '0')}-${uuid}-c000.gz.parquet`

/** Shows that all files of a batch exist, as in AWS's exports. */
export const successPath = (batch: number): string => `${batch + 1}/_SUCCESS`

/**
 * @param only `ExportOnly`: databases, schemas or tables; empty: everything
 * @returns the chosen tables, and entries that match nothing
 */
export function chooseTables(tables: readonly ExportTable[], only: readonly string[]) {
  const matches = (table: ExportTable, entry: string): boolean => `${tableTarget(table)}.`.startsWith(`${entry}.`)
  return {
    chosen: only.length === 0 ? tables : tables.filter((table) => only.some((entry) => matches(table, entry))),
    unknown: only.filter((entry) => !tables.some((table) => matches(table, entry))),
  }
}

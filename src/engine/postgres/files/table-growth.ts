/**
 * Determines which files must not grow while the volume is short of space: tables and indexes of users. The remaining space is
 * for the WAL, for changes of existing pages, and for deleting data. PostgreSQL returns SQLSTATE 53100 (disk_full) and
 * continues to run.
 *
 * Files that are needed to delete data can still grow: the catalogs, free space and visibility maps, and the first pages of
 * every file, since TRUNCATE creates new ones. During a recovery all files can grow, as it would fail otherwise.
 */
import type { DataFiles } from '../../interface/file-rules.ts'
import { CONTROL_FILE } from './data-directory-names.ts'

/** `16384`, `16384.1`, and for a temporary table `t3_16384`; not its maps. */
const MAIN_FORK = /^(?:t\d+_)?(\d+)(?:\.\d+)?$/
const DATABASE = /^base\/\d+$/
/** `FirstNormalObjectId` of transam.h: the files of catalogs have lower numbers until they are rewritten. */
const FIRST_USER_FILE = 16_384
/** `pg_largeobject` and its index: catalogs with data of users. */
const LARGE_OBJECTS = new Set([2613, 2683])

export function isUserTable(folder: string, name: string): boolean {
  const number = DATABASE.test(folder) ? Number(MAIN_FORK.exec(name)?.[1] ?? 0) : 0
  return number >= FIRST_USER_FILE || LARGE_OBJECTS.has(number)
}

/** `ControlFileData.state` of pg_control.h, at the same offset in 14 to 18. */
const STATE_AT = 16
const IN_PRODUCTION = 6

/** Whether PostgreSQL is recovering, or its data directory is being created. */
export function mayTablesGrow(files: DataFiles): boolean | Promise<boolean> {
  const control = files.file(CONTROL_FILE)
  if (control === undefined) return true
  const head = new Uint8Array(STATE_AT + 4)
  const isRecovering = (): boolean => new DataView(head.buffer).getUint32(STATE_AT, true) !== IN_PRODUCTION
  const read = control.read(0, head)
  return typeof read === 'number' ? isRecovering() : read.then(isRecovering)
}

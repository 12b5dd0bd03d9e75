/**
 * The registry's file as a pointer to etcd. A pointer has no table `cell`, so SQLite fails the prepared statements of every
 * process that has the file open, of any version. Each step is one transaction:
 *
 *     here -> leaving -> away -> returning -> here
 *
 * While the cells are `leaving`, they are in the table `moved_cell`, where they do not change.
 */
import { chmodSync } from 'node:fs'
import type { DatabaseSync } from 'node:sqlite'
import { VolumeError } from '../../protocol/errors.ts'
import { inTransaction } from '../../system/files/sqlite-statements.ts'
import { checkSchema, openDatabase, POINTER_VERSION, SCHEMA, schemaVersionOf, translated } from './sqlite-registry.ts'

export type CellPlace = 'here' | 'leaving' | 'away' | 'returning'

export interface MovedCells {
  /** Ordered by version. */
  readonly cells: readonly { readonly key: string; readonly value: string }[]
  /** No version that was ever given out is higher. */
  readonly versionMax: number
}

function inFile<T>(path: string, body: (database: DatabaseSync, place: CellPlace) => T): T {
  return translated(path, () => {
    using database = openDatabase(path)
    return inTransaction(database, () => {
      if (schemaVersionOf(database) === POINTER_VERSION)
        return body(database, database.prepare('SELECT place FROM pointer').get()?.place as CellPlace)
      checkSchema(database, path)
      return body(database, 'here')
    })
  })
}

const counterOf = (database: DatabaseSync): number =>
  Number(database.prepare('SELECT version FROM counter').get()?.version)

const LEAVE = `
  ALTER TABLE cell RENAME TO moved_cell;
  CREATE TABLE pointer (place TEXT NOT NULL) STRICT;
  INSERT INTO pointer VALUES ('leaving');
  PRAGMA user_version = ${POINTER_VERSION};
`
const FORGET = "DROP TABLE moved_cell; DROP TABLE counter; UPDATE pointer SET place = 'away'"

/** Runs `sql` if the cells are at `from`. */
function step(path: string, from: CellPlace, sql: string): void {
  inFile(path, (database, place) => {
    if (place === from) database.exec(sql)
  })
}

export const placeOfCells = (path: string): CellPlace => inFile(path, (_, place) => place)

export const beginLeaving = (path: string): void => step(path, 'here', LEAVE)

/** @returns undefined unless the cells are `leaving` */
export const leavingCells = (path: string): MovedCells | undefined =>
  inFile(path, (database, place) => {
    if (place !== 'leaving') return undefined
    const rows = database.prepare('SELECT key, value FROM moved_cell ORDER BY version').all()
    const cells = rows.map(({ key, value }) => ({ key: String(key), value: String(value) }))
    return { cells, versionMax: counterOf(database) }
  })

export const endLeaving = (path: string): void => step(path, 'leaving', FORGET)

export const beginReturning = (path: string): void => step(path, 'away', "UPDATE pointer SET place = 'returning'")

/** The cells get new versions, above `versionMax`. */
export function endReturning(path: string, { cells, versionMax }: MovedCells): void {
  inFile(path, (database, place) => {
    if (place !== 'returning') return
    database.exec(`DROP TABLE pointer; ${SCHEMA}`)
    checkSchema(database, path)
    const put = database.prepare('INSERT INTO cell (key, value, version) VALUES (?, ?, ?)')
    for (const [index, { key, value }] of cells.entries()) put.run(key, value, versionMax + index + 1)
    database.prepare('UPDATE counter SET version = ?').run(versionMax + cells.length)
  })
}

/** Creates a pointer, unless the file is one. @throws VolumeError `AlreadyExists` if the file has ever had a cell */
export function createPointer(path: string): void {
  inFile(path, (database, place) => {
    if (place !== 'here') return
    if (counterOf(database) > 0) throw new VolumeError('AlreadyExists', `${path} is the registry of another region`)
    database.exec(LEAVE + FORGET)
  })
  chmodSync(path, 0o600)
}

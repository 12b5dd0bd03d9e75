/**
 * Converts a database of format 1 or 2 (docs/releases/0.2.0.md). In these formats the region's first account has the table `tag`, the
 * member account 111122223333 has `tag_111122223333`, and neither has the column `account`.
 */

import { closeSync, fsyncSync, openSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { accountId } from '../../records/accounts/account.ts'
import { type ControlStore, formatOf, SCHEMA_VERSION } from '../../records/clusters/control-store.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import type { ServiceDefinition } from '../interface/service-definition.ts'
import { createServiceTables } from './resource-tables.ts'

/** The tables that each account had. Foreign keys refer to earlier ones. */
const TABLES = [
  ...['access_key', 'iam_identity', 'iam_policy', 'iam_access_key', 'iam_session_key'],
  ...['kms_key', 'kms_material', 'kms_alias', 'kms_grant', 'secret', 'secret_version'],
  ...['parameter_group', 'parameter_value', 'subnet_group', 'security_group', 'associated_role'],
  ...['tag', 'event', 'network_resource', 'alarm', 'alarm_history'],
]

/** KMS waits at least this long before it destroys a key, so the copy keeps no key whose deletion is requested after the upgrade. */
const COPY_KEEP_MS = 7 * 86_400_000

interface FormerTable {
  /** `tag` */
  readonly table: string
  /** `tag`, `tag_111122223333` */
  readonly name: string
  readonly account: string
  readonly columns: string
}

function formerTables(database: DatabaseSync): FormerTable[] {
  const find = database.prepare('SELECT name FROM sqlite_schema WHERE name = ? OR name GLOB ?')
  // `iam_session_key` had the column `only` as its key.
  const columnsOf = database.prepare(
    `SELECT group_concat(name) AS columns FROM pragma_table_info(?) WHERE name <> 'only'`,
  )
  return TABLES.flatMap((table) =>
    find.all(table, `${table}_${'[0-9]'.repeat(12)}`).map((row) => {
      const name = String(row.name)
      const account = name === table ? accountId(database) : name.slice(-12)
      return { table, name, account, columns: String(columnsOf.get(name)?.columns) }
    }),
  )
}

const copyPath = (path: string, format: number): string => `${path}.format-${format}`

function flush(path: string): void {
  const file = openSync(path, 'r')
  try {
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
}

/** Copies the database. Unlike a copy of the file, the result has the changes in SQLite's log, and no deleted content. */
function copyDatabase(database: DatabaseSync, path: string): void {
  const partial = `${path}.partial`
  const remove = (): void => {
    for (const each of [partial, `${partial}-journal`]) rmSync(each, { force: true })
  }
  remove()
  try {
    writeFileSync(partial, '', { mode: 0o600 })
    database.prepare('VACUUM INTO ?').run(partial)
    flush(partial)
    renameSync(partial, copyPath(path, formatOf(database)))
    flush(dirname(path))
  } finally {
    remove()
  }
}

function moveRows(database: DatabaseSync, services: readonly ServiceDefinition[]): void {
  const former = formerTables(database)
  for (const { name } of former) database.exec(`ALTER TABLE ${name} RENAME TO former_${name}`)
  createServiceTables(database, services)
  for (const { table, name, account, columns } of former)
    database.prepare(`INSERT INTO ${table} (account, ${columns}) SELECT ?, ${columns} FROM former_${name}`).run(account)
  for (const { name } of former.toReversed()) database.exec(`DROP TABLE former_${name}`)
  database.exec(`PRAGMA user_version = ${SCHEMA_VERSION}`)
}

/**
 * Copies a database of an earlier format, and converts it in one transaction. The caller must hold the lock of the home: a running
 * region of an earlier version would take all rows for those of its first account.
 * @throws UserError, for example if the disk is full
 */
export function addAccountColumn(store: ControlStore, path: string, services: readonly ServiceDefinition[]): void {
  const { database } = store
  if (formatOf(database) === SCHEMA_VERSION) return
  try {
    copyDatabase(database, path)
    // Otherwise free pages would keep the material of keys after these are destroyed.
    database.exec('PRAGMA secure_delete = ON')
    store.transaction(() => moveRows(database, services))
  } catch (cause) {
    throw new UserError(`${path} cannot be converted for this version, and is unchanged: ${messageOf(cause)}`, {
      cause,
    })
  }
}

/** Call this once the secrets are encrypted and open. A copy in format 1 has them in plain text, so it expires at once. */
export function removeExpiredCopy(path: string, nowMs: number): void {
  rmSync(copyPath(path, 1), { force: true })
  const copy = statSync(copyPath(path, 2), { throwIfNoEntry: false })
  if (copy !== undefined && nowMs - copy.mtimeMs >= COPY_KEEP_MS) rmSync(copyPath(path, 2))
}

/** Lets a command read an earlier format without changing the file: views of this connection hide the former tables. */
export function viewWithAccountColumn(database: DatabaseSync): void {
  for (const [table, former] of Map.groupBy(formerTables(database), (each) => each.table)) {
    const selects = former.map(
      ({ name, account, columns }) => `SELECT '${account}' AS account, ${columns} FROM main.${name}`,
    )
    database.exec(`CREATE TEMP VIEW ${table} AS ${selects.join(' UNION ALL ')}`)
  }
}

/** The global clusters that a region knows, including those without a member here. */
import type { DatabaseSync } from 'node:sqlite'
import { hasTable } from '../../system/files/sqlite-statements.ts'
import { accountId } from '../accounts/account.ts'
import { memberAccounts } from '../accounts/member-accounts.ts'
import { AccountDatabase } from '../database/account-database.ts'
import { type GlobalRecord, isRemoved, memberIn } from './global-records.ts'

/** `cluster` is the resource id of the member in this region. */
export function createGlobalTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS global_cluster (
      account TEXT NOT NULL, id TEXT NOT NULL, cluster TEXT, record TEXT NOT NULL, PRIMARY KEY (account, id)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS global_cluster_member ON global_cluster (account, cluster);
  `)
}

export interface OwnedGlobal {
  /** Twelve digits, also for the region's first account. */
  readonly account: string
  readonly record: GlobalRecord
}

const parse = (row: Readonly<Record<string, unknown>>): GlobalRecord => JSON.parse(String(row.record))

/** Returns none if the table is missing, as in a home that only earlier versions have started. */
function accountsIn(database: DatabaseSync): AccountDatabase[] {
  if (!hasTable(database, 'global_cluster')) return []
  const ids = [accountId(database), ...memberAccounts(database).map(({ id }) => id)]
  return ids.map((id) => new AccountDatabase(database, id))
}

const recordsOf = (database: AccountDatabase): GlobalRecord[] =>
  database.all('SELECT record FROM global_cluster WHERE account = :account ORDER BY id').map(parse)

/** The records of all accounts, also those of deleted global clusters. */
export const allGlobals = (database: DatabaseSync): OwnedGlobal[] =>
  accountsIn(database).flatMap((each) => recordsOf(each).map((record) => ({ account: each.account, record })))

/** Sorted by id, without deleted ones. */
export const globalsOf = (database: AccountDatabase): GlobalRecord[] =>
  recordsOf(database).filter(({ isDeleted }) => !isDeleted)

export function globalById(database: AccountDatabase, id: string): GlobalRecord | undefined {
  const row = database.get('SELECT record FROM global_cluster WHERE account = :account AND id = ?', id)
  return row && parse(row)
}

/** The record that controls a cluster of this region, even if the cluster was removed and is not yet released. */
export function controllingGlobal(database: DatabaseSync, resourceId: string): GlobalRecord | undefined {
  for (const each of accountsIn(database)) {
    const row = each.get('SELECT record FROM global_cluster WHERE account = :account AND cluster = ?', resourceId)
    if (row !== undefined) return parse(row)
  }
  return undefined
}

/** The global cluster, or the group of cross-region replicas, of which a cluster of this region is a member. */
export function globalOfCluster(database: DatabaseSync, resourceId: string): GlobalRecord | undefined {
  const record = controllingGlobal(database, resourceId)
  return record && !isRemoved(record, resourceId) ? record : undefined
}

/** @param region this region */
export function putGlobal(database: AccountDatabase, region: string, record: GlobalRecord): void {
  const sql = 'INSERT OR REPLACE INTO global_cluster VALUES (:account, ?, ?, ?)'
  database.run(sql, record.id, memberIn(record, region)?.id ?? null, JSON.stringify(record))
}

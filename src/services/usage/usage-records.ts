/** The daily use of clusters, by their resource ids. It has a table in the control plane's database. */
import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import { type DailyUsage, extendDay, KEPT_DAYS } from './daily-usage.ts'

export function createUsageTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS cluster_usage (
      account TEXT NOT NULL, cluster TEXT NOT NULL, day INTEGER NOT NULL, record TEXT NOT NULL,
      PRIMARY KEY (account, cluster, day)
    ) STRICT, WITHOUT ROWID;
  `)
}

/** Oldest first. */
export const storedUsage = (database: AccountDatabase, cluster: string): DailyUsage[] =>
  database.records('SELECT record FROM cluster_usage WHERE account = :account AND cluster = ? ORDER BY day', cluster)

/** Returns the last day with measurements, up to a given one. */
export function usageUpTo(database: AccountDatabase, cluster: string, day: number): DailyUsage | undefined {
  const sql =
    'SELECT record FROM cluster_usage WHERE account = :account AND cluster = ? AND day <= ? ORDER BY day DESC LIMIT 1'
  return database.record(sql, cluster, day)
}

/** Adds to what is stored for that day. Call this in a transaction. */
export function storeUsage(database: AccountDatabase, cluster: string, usage: DailyUsage): void {
  const { day } = usage
  const last = usageUpTo(database, cluster, day)
  const record = JSON.stringify(extendDay(last?.day === day ? last : undefined, usage))
  database.run('INSERT OR REPLACE INTO cluster_usage VALUES (:account, ?, ?, ?)', cluster, day, record)
  database.run(
    'DELETE FROM cluster_usage WHERE account = :account AND cluster = ? AND day <= ?',
    cluster,
    day - KEPT_DAYS,
  )
}

export const meteredClusters = (database: AccountDatabase): string[] =>
  database.all('SELECT DISTINCT cluster FROM cluster_usage WHERE account = :account').map(({ cluster }) => `${cluster}`)

export const deleteUsage = (database: AccountDatabase, cluster: string): void =>
  database.run('DELETE FROM cluster_usage WHERE account = :account AND cluster = ?', cluster)

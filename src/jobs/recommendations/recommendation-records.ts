/** The recommendations of an account. They have a table in the control plane's database. */
import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import { applyExamination, type Examination, type Recommendation } from './finding.ts'

export function createRecommendationTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS recommendation (
      account TEXT NOT NULL, cluster TEXT NOT NULL, id TEXT NOT NULL, record TEXT NOT NULL, PRIMARY KEY (account, cluster, id)
    ) STRICT, WITHOUT ROWID;
  `)
}

/** Includes those of clusters that were deleted in the last hour. */
export const allRecommendations = (database: AccountDatabase): Recommendation[] =>
  database.records('SELECT record FROM recommendation WHERE account = :account')

export const recommendationsOf = (database: AccountDatabase, clusterId: string): Recommendation[] =>
  database.records('SELECT record FROM recommendation WHERE account = :account AND cluster = ?', clusterId)

export function putRecommendation(database: AccountDatabase, record: Recommendation): Recommendation {
  const values = [record.clusterId, record.id, JSON.stringify(record)]
  database.run('INSERT OR REPLACE INTO recommendation VALUES (:account, ?, ?, ?)', ...values)
  return record
}

export const deleteRecommendation = (database: AccountDatabase, { clusterId, id }: Recommendation): void =>
  database.run('DELETE FROM recommendation WHERE account = :account AND cluster = ? AND id = ?', clusterId, id)

/** Call this in a transaction. */
export function recordExamination(
  database: AccountDatabase,
  clusterId: string,
  examination: Examination,
  nowMs: number,
) {
  const before = recommendationsOf(database, clusterId)
  const after = applyExamination(before, examination, { clusterId, nowMs, newId: () => crypto.randomUUID() })
  for (const each of before) if (!after.some(({ id }) => id === each.id)) deleteRecommendation(database, each)
  for (const each of after) if (!before.includes(each)) putRecommendation(database, each)
}

/** The analysis reports of an account. Only their ranges are stored: findings contain statements, and come from the history. */
import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import { replaceTags } from '../../records/resources/tags.ts'

export interface AnalysisRecord {
  readonly id: string
  readonly arn: string
  /** The resource id of the instance. */
  readonly instance: string
  readonly createdMs: number
  /** Unix seconds. */
  readonly from: number
  readonly to: number
}

export function createAnalysisTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS analysis_report (
      account TEXT NOT NULL, id TEXT NOT NULL, record TEXT NOT NULL, PRIMARY KEY (account, id)
    ) STRICT, WITHOUT ROWID`)
}

export const analysisRecords = (database: AccountDatabase): AnalysisRecord[] =>
  database.records('SELECT record FROM analysis_report WHERE account = :account')

export function putAnalysis(database: AccountDatabase, record: AnalysisRecord): void {
  database.run('INSERT INTO analysis_report VALUES (:account, ?, ?)', record.id, JSON.stringify(record))
}

/** Call this in a transaction. */
export function deleteAnalysis(database: AccountDatabase, { id, arn }: AnalysisRecord): void {
  database.run('DELETE FROM analysis_report WHERE account = :account AND id = ?', id)
  replaceTags(database, arn, [])
}

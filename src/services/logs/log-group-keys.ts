/**
 * The data keys with which log groups encrypt new events. They are in the control plane's database, because managers copy each
 * other's events with a delay: the next one must not continue in plaintext.
 */
import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import type { StoredDataKey } from '../keys/data-key.ts'
import type { DataKeyCache } from '../keys/data-key-cache.ts'
import type { EncryptionContext } from '../keys/key-service.ts'

export interface LogKey extends StoredDataKey {
  /** The ARN of the group. */
  readonly arn: string
}

export interface LogKeys {
  readonly database: AccountDatabase
  readonly cache: DataKeyCache
}

/** Returns the same encryption context as AWS. */
export const logKeyContext = (arn: string): EncryptionContext => ({ 'aws:logs:arn': arn })

export function createLogKeyTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS log_group_key (
      account TEXT NOT NULL, name TEXT NOT NULL, record TEXT NOT NULL, PRIMARY KEY (account, name)
    ) STRICT, WITHOUT ROWID`)
}

export const keyOfGroup = (database: AccountDatabase, group: string): LogKey | undefined =>
  database.record('SELECT record FROM log_group_key WHERE account = :account AND name = ?', group)

/** @param key undefined: new events are not encrypted */
export function setKeyOfGroup(database: AccountDatabase, group: string, key: LogKey | undefined): void {
  if (key === undefined) database.run('DELETE FROM log_group_key WHERE account = :account AND name = ?', group)
  else database.run('INSERT OR REPLACE INTO log_group_key VALUES (:account, ?, ?)', group, JSON.stringify(key))
}

/**
 * The data key that encrypts the secrets in the control plane's database (`store/secret-texts.ts`). It is stored there, encrypted
 * with a KMS key, and decrypted when the region starts:
 *
 *     none -> sealed (file has old content) -> sealed
 *
 * The first step is one transaction, which creates the key and encrypts all secrets. SQLite keeps the earlier content in free
 * pages and in its log, so the second step rewrites the file. A start after a crash continues where the last one was interrupted.
 */
import type { DatabaseSync } from 'node:sqlite'
import { archiveRecords, createArchiveTable, putArchiveRecord } from '../../jobs/snapshots/archive-records.ts'
import { sealRecoveryKey } from '../../jobs/snapshots/backup-stores.ts'
import { createSnapshotTable, putSnapshotRecord, snapshotRecords } from '../../jobs/snapshots/snapshot-records.ts'
import { accountDatabase, sealAccessKeys } from '../../records/accounts/account.ts'
import { memberAccounts } from '../../records/accounts/member-accounts.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { KeyError } from '../../records/sealing/key-error.ts'
import { hasSealedSecrets, useSecretsKey } from '../../records/sealing/secret-texts.ts'
import { putUserKey, userKeys } from '../../services/iam/identity-records.ts'
import { sealSessionKey } from '../../services/iam/session-tokens.ts'
import type { DataKey, EncryptedDataKey } from '../../services/keys/data-key.ts'
import type { DataKeys } from '../../services/keys/data-keys.ts'
import { emptyLog } from '../../system/files/sqlite-statements.ts'

/** The encryption context for key policies and logs of another KMS. */
const CONTEXT = { 'borealis:purpose': 'secrets of the region' }

interface StoredKey extends EncryptedDataKey {
  /** False as long as the file may contain secrets from before they were encrypted. */
  readonly isRewritten: boolean
}

function createSecretsKeyTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS secrets_key (
      only INTEGER PRIMARY KEY CHECK (only = 1), kms_key TEXT NOT NULL, encrypted BLOB NOT NULL, is_rewritten INTEGER NOT NULL
    ) STRICT;
  `)
}

function storedKey(database: DatabaseSync): StoredKey | undefined {
  const row = database.prepare('SELECT * FROM secrets_key').get()
  return (
    row && {
      key: String(row.kms_key),
      encrypted: row.encrypted as Uint8Array,
      isRewritten: row.is_rewritten === 1,
    }
  )
}

/** Encrypts all secrets, or none. */
function convert(store: ControlStore, { key, encrypted, plaintext }: DataKey): void {
  const { database } = store
  useSecretsKey(database, plaintext)
  try {
    store.transaction(() => {
      createArchiveTable(database)
      createSnapshotTable(database)
      database.prepare('INSERT INTO secrets_key VALUES (1, ?, ?, 0)').run(key, encrypted)
      for (const each of store.clusters()) store.putCluster(each)
      for (const each of snapshotRecords(database)) putSnapshotRecord(database, each)
      for (const each of archiveRecords(database)) putArchiveRecord(database, each)
      for (const member of [undefined, ...memberAccounts(database).map(({ id }) => id)]) {
        const tables = accountDatabase(database, member)
        for (const each of userKeys(tables)) putUserKey(tables, each)
        sealAccessKeys(tables)
        sealSessionKey(tables)
      }
      sealRecoveryKey(database)
    })
  } catch (error) {
    useSecretsKey(database, undefined)
    throw error
  }
}

/**
 * Removes earlier content from the file and its log.
 * @returns false while another process reads the database: call it again later
 */
export function rewriteDatabase(database: DatabaseSync): boolean {
  if (!hasSealedSecrets(database) || storedKey(database)?.isRewritten !== false) return true
  // Its temporary copy would be in another folder, which may be on another disk.
  database.exec('PRAGMA temp_store = MEMORY')
  database.exec('VACUUM')
  database.exec('PRAGMA temp_store = DEFAULT')
  if (!emptyLog(database)) return false
  database.exec('UPDATE secrets_key SET is_rewritten = 1')
  return true
}

/** Decrypts the key of a database whose secrets are encrypted. @returns the key, which the caller erases @throws KeyError */
export async function decryptSecretsKey(database: DatabaseSync, dataKeys: DataKeys): Promise<Buffer> {
  const stored = storedKey(database)
  if (stored === undefined) throw new KeyError('NotFoundException', 'The key of the region’s secrets does not exist.')
  return dataKeys.decrypt(stored, CONTEXT)
}

/** Unlocks the secrets for the region. Secrets can be read when this resolves. @throws KeyError; it can be repeated */
export async function unlockSecrets(store: ControlStore, dataKeys: DataKeys): Promise<void> {
  const { database } = store
  createSecretsKeyTable(database)
  if (hasSealedSecrets(database)) {
    const plaintext = await decryptSecretsKey(database, dataKeys)
    useSecretsKey(database, plaintext)
    plaintext.fill(0)
    store.reload()
  } else {
    const dataKey = await dataKeys.generate(null, 'rds', CONTEXT)
    convert(store, dataKey)
    dataKey.plaintext.fill(0)
  }
  rewriteDatabase(database)
}

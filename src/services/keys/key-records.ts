/** Keys of the built-in KMS, their material, aliases and grants. They have tables in the control plane's database. */

import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import { statement } from '../../system/files/sqlite-statements.ts'
import { parseJson } from '../../system/text/json-fields.ts'
import type { PrincipalIds } from '../iam/named-principals.ts'

export interface Rotation {
  readonly periodDays: number
  readonly nextMs: number
}

export interface KeyRecord {
  /** A UUID. */
  readonly id: string
  readonly createdMs: number
  readonly description: string
  /** `AWS`: made for the service whose alias it has. Users can neither change it nor use it directly. */
  readonly manager: 'CUSTOMER' | 'AWS'
  readonly state:
    | { readonly is: 'Enabled' | 'Disabled' }
    /** The material is destroyed at `deletionMs`. */
    | { readonly is: 'PendingDeletion'; readonly deletionMs: number }
  /** The newest material, which encrypts. */
  readonly generation: number
  readonly rotation: Rotation | null
  /** JSON, as the user wrote it. */
  readonly policy: string
  readonly principalIds?: PrincipalIds
}

export interface MaterialRecord {
  /** Counts from 1. */
  readonly generation: number
  /** Sealed with the root key. */
  readonly sealed: Uint8Array
  readonly createdMs: number
  readonly reason: 'created' | 'AUTOMATIC' | 'ON_DEMAND'
}

export interface AliasRecord {
  /** `alias/aws/rds` */
  readonly name: string
  readonly key: string
  readonly createdMs: number
  readonly updatedMs: number
}

export interface GrantRecord {
  /** 64 hexadecimal digits. */
  readonly id: string
  readonly key: string
  readonly createdMs: number
  readonly name?: string
  readonly grantee: string
  readonly retiring?: string
  readonly principalIds?: PrincipalIds
  readonly operations: readonly string[]
  readonly constraints?: {
    readonly EncryptionContextSubset?: Readonly<Record<string, string>>
    readonly EncryptionContextEquals?: Readonly<Record<string, string>>
  }
}

export function createKeyTables(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS kms_root (only INTEGER PRIMARY KEY CHECK (only = 1), fingerprint TEXT NOT NULL) STRICT;
    CREATE TABLE IF NOT EXISTS kms_key (
      account TEXT NOT NULL, id TEXT NOT NULL, record TEXT NOT NULL, PRIMARY KEY (account, id)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS kms_material (
      account TEXT NOT NULL, key TEXT NOT NULL, generation INTEGER NOT NULL, sealed BLOB NOT NULL,
      created_ms INTEGER NOT NULL, reason TEXT NOT NULL,
      PRIMARY KEY (account, key, generation), FOREIGN KEY (account, key) REFERENCES kms_key ON DELETE CASCADE
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS kms_alias (
      account TEXT NOT NULL, name TEXT NOT NULL, key TEXT NOT NULL, created_ms INTEGER NOT NULL, updated_ms INTEGER NOT NULL,
      PRIMARY KEY (account, name), FOREIGN KEY (account, key) REFERENCES kms_key ON DELETE CASCADE
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS kms_grant (
      account TEXT NOT NULL, id TEXT NOT NULL, key TEXT NOT NULL, record TEXT NOT NULL,
      PRIMARY KEY (account, id), FOREIGN KEY (account, key) REFERENCES kms_key ON DELETE CASCADE
    ) STRICT, WITHOUT ROWID;
  `)
}

/** Identifies the root key that the keys of all accounts depend on. @returns undefined before there is a key */
export function rootFingerprint(database: DatabaseSync): string | undefined {
  const row = statement(database, 'SELECT fingerprint FROM kms_root').get()
  return row && String(row.fingerprint)
}

export const putRootFingerprint = (database: DatabaseSync, fingerprint: string): unknown =>
  database.prepare('INSERT INTO kms_root VALUES (1, ?)').run(fingerprint)

const keyOf = ({ id, record }: Record<string, unknown>): KeyRecord =>
  parseJson(String(record), `key ${id}`) as KeyRecord

/** Sorted by id. */
export const keyRecords = (database: AccountDatabase): KeyRecord[] =>
  database.all('SELECT id, record FROM kms_key WHERE account = :account ORDER BY id').map(keyOf)

export function keyRecord(database: AccountDatabase, id: string): KeyRecord | undefined {
  const row = database.get('SELECT id, record FROM kms_key WHERE account = :account AND id = ?', id)
  return row && keyOf(row)
}

export function putKey(database: AccountDatabase, key: KeyRecord): KeyRecord {
  const sql = 'INSERT INTO kms_key VALUES (:account, ?, ?) ON CONFLICT DO UPDATE SET record = excluded.record'
  database.run(sql, key.id, JSON.stringify(key))
  return key
}

/** Also its material, aliases and grants. */
export const deleteKey = (database: AccountDatabase, id: string): void =>
  database.run('DELETE FROM kms_key WHERE account = :account AND id = ?', id)

const materialOf = ({ generation, sealed, created_ms, reason }: Record<string, unknown>): MaterialRecord => ({
  generation: Number(generation),
  sealed: sealed as Uint8Array,
  createdMs: Number(created_ms),
  reason: String(reason) as MaterialRecord['reason'],
})

/** Oldest first. */
export const materialsOf = (database: AccountDatabase, key: string): MaterialRecord[] =>
  database
    .all('SELECT * FROM kms_material WHERE account = :account AND key = ? ORDER BY generation', key)
    .map(materialOf)

export function material(database: AccountDatabase, key: string, generation: number): MaterialRecord | undefined {
  const row = database.get(
    'SELECT * FROM kms_material WHERE account = :account AND key = ? AND generation = ?',
    key,
    generation,
  )
  return row && materialOf(row)
}

export const putMaterial = (database: AccountDatabase, key: string, each: MaterialRecord): void =>
  database.run(
    'INSERT INTO kms_material VALUES (:account, ?, ?, ?, ?, ?)',
    key,
    each.generation,
    each.sealed,
    each.createdMs,
    each.reason,
  )

const aliasOf = ({ name, key, created_ms, updated_ms }: Record<string, unknown>): AliasRecord => ({
  name: String(name),
  key: String(key),
  createdMs: Number(created_ms),
  updatedMs: Number(updated_ms),
})

/** Sorted by name. */
export const aliases = (database: AccountDatabase): AliasRecord[] =>
  database.all('SELECT * FROM kms_alias WHERE account = :account ORDER BY name').map(aliasOf)

export function alias(database: AccountDatabase, name: string): AliasRecord | undefined {
  const row = database.get('SELECT * FROM kms_alias WHERE account = :account AND name = ?', name)
  return row && aliasOf(row)
}

export const putAlias = (database: AccountDatabase, { name, key, createdMs, updatedMs }: AliasRecord): void =>
  database.run('INSERT OR REPLACE INTO kms_alias VALUES (:account, ?, ?, ?, ?)', name, key, createdMs, updatedMs)

export const deleteAlias = (database: AccountDatabase, name: string): void =>
  database.run('DELETE FROM kms_alias WHERE account = :account AND name = ?', name)

const grantOf = ({ id, record }: Record<string, unknown>): GrantRecord =>
  parseJson(String(record), `grant ${id}`) as GrantRecord

/** Sorted by id. */
export const grantsOf = (database: AccountDatabase, key: string): GrantRecord[] =>
  database.all('SELECT id, record FROM kms_grant WHERE account = :account AND key = ? ORDER BY id', key).map(grantOf)

export const grants = (database: AccountDatabase): GrantRecord[] =>
  database.all('SELECT id, record FROM kms_grant WHERE account = :account ORDER BY id').map(grantOf)

export const putGrant = (database: AccountDatabase, grant: GrantRecord): void =>
  database.run(
    'INSERT OR REPLACE INTO kms_grant VALUES (:account, ?, ?, ?)',
    grant.id,
    grant.key,
    JSON.stringify(grant),
  )

export const deleteGrant = (database: AccountDatabase, id: string): void =>
  database.run('DELETE FROM kms_grant WHERE account = :account AND id = ?', id)

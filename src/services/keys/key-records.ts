/** Keys of the built-in KMS, their material, aliases and grants. They have tables in the control plane's database. */

import type { DatabaseSync } from 'node:sqlite'
import { parseJson } from '../../system/json-fields.ts'
import { statement } from '../../system/sqlite-statements.ts'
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
    CREATE TABLE IF NOT EXISTS kms_key (id TEXT PRIMARY KEY, record TEXT NOT NULL) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS kms_material (
      key TEXT NOT NULL REFERENCES kms_key ON DELETE CASCADE, generation INTEGER NOT NULL, sealed BLOB NOT NULL,
      created_ms INTEGER NOT NULL, reason TEXT NOT NULL, PRIMARY KEY (key, generation)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS kms_alias (
      name TEXT PRIMARY KEY, key TEXT NOT NULL REFERENCES kms_key ON DELETE CASCADE,
      created_ms INTEGER NOT NULL, updated_ms INTEGER NOT NULL
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS kms_grant (
      id TEXT PRIMARY KEY, key TEXT NOT NULL REFERENCES kms_key ON DELETE CASCADE, record TEXT NOT NULL
    ) STRICT, WITHOUT ROWID;
  `)
}

/** Identifies the root key that the keys depend on. @returns undefined before there is a key */
export function rootFingerprint(database: DatabaseSync): string | undefined {
  const row = statement(database, 'SELECT fingerprint FROM kms_root').get()
  return row && String(row.fingerprint)
}

export const putRootFingerprint = (database: DatabaseSync, fingerprint: string): unknown =>
  database.prepare('INSERT INTO kms_root VALUES (1, ?)').run(fingerprint)

const keyOf = ({ id, record }: Record<string, unknown>): KeyRecord =>
  parseJson(String(record), `key ${id}`) as KeyRecord

/** Sorted by id. */
export const keyRecords = (database: DatabaseSync): KeyRecord[] =>
  statement(database, 'SELECT id, record FROM kms_key ORDER BY id').all().map(keyOf)

export function keyRecord(database: DatabaseSync, id: string): KeyRecord | undefined {
  const row = statement(database, 'SELECT id, record FROM kms_key WHERE id = ?').get(id)
  return row && keyOf(row)
}

export function putKey(database: DatabaseSync, key: KeyRecord): KeyRecord {
  const put = 'INSERT INTO kms_key VALUES (?1, ?2) ON CONFLICT (id) DO UPDATE SET record = ?2'
  statement(database, put).run(key.id, JSON.stringify(key))
  return key
}

/** Also its material, aliases and grants. */
export const deleteKey = (database: DatabaseSync, id: string): unknown =>
  database.prepare('DELETE FROM kms_key WHERE id = ?').run(id)

const materialOf = ({ generation, sealed, created_ms, reason }: Record<string, unknown>): MaterialRecord => ({
  generation: Number(generation),
  sealed: sealed as Uint8Array,
  createdMs: Number(created_ms),
  reason: String(reason) as MaterialRecord['reason'],
})

/** Oldest first. */
export const materialsOf = (database: DatabaseSync, key: string): MaterialRecord[] =>
  statement(database, 'SELECT * FROM kms_material WHERE key = ? ORDER BY generation').all(key).map(materialOf)

export function material(database: DatabaseSync, key: string, generation: number): MaterialRecord | undefined {
  const row = statement(database, 'SELECT * FROM kms_material WHERE key = ? AND generation = ?').get(key, generation)
  return row && materialOf(row)
}

export const putMaterial = (database: DatabaseSync, key: string, each: MaterialRecord): unknown =>
  database
    .prepare('INSERT INTO kms_material VALUES (?, ?, ?, ?, ?)')
    .run(key, each.generation, each.sealed, each.createdMs, each.reason)

const aliasOf = ({ name, key, created_ms, updated_ms }: Record<string, unknown>): AliasRecord => ({
  name: String(name),
  key: String(key),
  createdMs: Number(created_ms),
  updatedMs: Number(updated_ms),
})

/** Sorted by name. */
export const aliases = (database: DatabaseSync): AliasRecord[] =>
  statement(database, 'SELECT * FROM kms_alias ORDER BY name').all().map(aliasOf)

export function alias(database: DatabaseSync, name: string): AliasRecord | undefined {
  const row = statement(database, 'SELECT * FROM kms_alias WHERE name = ?').get(name)
  return row && aliasOf(row)
}

export const putAlias = (database: DatabaseSync, { name, key, createdMs, updatedMs }: AliasRecord): unknown =>
  statement(database, 'INSERT OR REPLACE INTO kms_alias VALUES (?, ?, ?, ?)').run(name, key, createdMs, updatedMs)

export const deleteAlias = (database: DatabaseSync, name: string): unknown =>
  database.prepare('DELETE FROM kms_alias WHERE name = ?').run(name)

const grantOf = ({ id, record }: Record<string, unknown>): GrantRecord =>
  parseJson(String(record), `grant ${id}`) as GrantRecord

/** Sorted by id. */
export const grantsOf = (database: DatabaseSync, key: string): GrantRecord[] =>
  statement(database, 'SELECT id, record FROM kms_grant WHERE key = ? ORDER BY id').all(key).map(grantOf)

export const grants = (database: DatabaseSync): GrantRecord[] =>
  statement(database, 'SELECT id, record FROM kms_grant ORDER BY id').all().map(grantOf)

export const putGrant = (database: DatabaseSync, grant: GrantRecord): unknown =>
  database.prepare('INSERT OR REPLACE INTO kms_grant VALUES (?, ?, ?)').run(grant.id, grant.key, JSON.stringify(grant))

export const deleteGrant = (database: DatabaseSync, id: string): unknown =>
  database.prepare('DELETE FROM kms_grant WHERE id = ?').run(id)

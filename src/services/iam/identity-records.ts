/** Users, groups, roles, managed policies and access keys of users. They have tables in the control plane's database. */

import type { DatabaseSync } from 'node:sqlite'
import { readSecret, sealSecret } from '../../records/sealing/secret-texts.ts'
import { parseJson } from '../../system/json-fields.ts'
import { statement } from '../../system/sqlite-statements.ts'
import type { PrincipalIds } from './named-principals.ts'

export type IdentityKind = 'user' | 'group' | 'role'

export interface IdentityRecord {
  readonly kind: IdentityKind
  readonly name: string
  /** `AIDA...`, `AGPA...`, `AROA...`: another one for each identity that has had the name. */
  readonly id: string
  /** `/`, or `/division/` */
  readonly path: string
  readonly createdMs: number
  /** Policies by name, as JSON. */
  readonly inline: Readonly<Record<string, string>>
  /** ARNs of managed policies. */
  readonly attached: readonly string[]
  /** ARN of the managed policy that limits what the others allow. */
  readonly boundary?: string
  /** The groups of a user. */
  readonly groups?: readonly string[]
  /** The fields that only a role has. */
  readonly role?: {
    readonly trust: string
    readonly principalIds?: PrincipalIds
    readonly description: string
    readonly maxSessionSeconds: number
  }
}

export interface PolicyVersion {
  /** `v1` */
  readonly id: string
  readonly document: string
  readonly createdMs: number
}

export interface ManagedPolicy {
  readonly arn: string
  readonly name: string
  readonly id: string
  readonly path: string
  readonly description: string
  readonly createdMs: number
  readonly updatedMs: number
  readonly defaultVersion: string
  /** Oldest first. */
  readonly versions: readonly PolicyVersion[]
}

export interface UserKey {
  readonly id: string
  readonly user: string
  readonly secret: string
  readonly isActive: boolean
  readonly createdMs: number
}

export function createIdentityTables(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS iam_identity (
      kind TEXT NOT NULL, name TEXT NOT NULL COLLATE NOCASE, record TEXT NOT NULL, PRIMARY KEY (kind, name)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS iam_policy (arn TEXT PRIMARY KEY, record TEXT NOT NULL) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS iam_access_key (
      id TEXT PRIMARY KEY, user TEXT NOT NULL COLLATE NOCASE, secret TEXT NOT NULL, is_active INTEGER NOT NULL,
      created_ms INTEGER NOT NULL
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS iam_session_key (only INTEGER PRIMARY KEY CHECK (only = 1), key BLOB NOT NULL) STRICT;
  `)
}

const identityOf = ({ name, record }: Record<string, unknown>): IdentityRecord =>
  parseJson(String(record), `identity ${name}`) as IdentityRecord

/** Sorted by name. */
export const identities = (database: DatabaseSync, kind: IdentityKind): IdentityRecord[] =>
  statement(database, 'SELECT name, record FROM iam_identity WHERE kind = ? ORDER BY name').all(kind).map(identityOf)

/** @param name in any case */
export function identity(database: DatabaseSync, kind: IdentityKind, name: string): IdentityRecord | undefined {
  const row = statement(database, 'SELECT name, record FROM iam_identity WHERE kind = ? AND name = ?').get(kind, name)
  return row && identityOf(row)
}

export function identityWithId(database: DatabaseSync, id: string): IdentityRecord | undefined {
  const row = statement(database, "SELECT name, record FROM iam_identity WHERE record ->> '$.id' = ?").get(id)
  return row && identityOf(row)
}

export function putIdentity(database: DatabaseSync, record: IdentityRecord): IdentityRecord {
  const sql = 'INSERT INTO iam_identity VALUES (?1, ?2, ?3) ON CONFLICT (kind, name) DO UPDATE SET record = ?3'
  statement(database, sql).run(record.kind, record.name, JSON.stringify(record))
  return record
}

export const deleteIdentity = (database: DatabaseSync, { kind, name }: IdentityRecord): unknown =>
  database.prepare('DELETE FROM iam_identity WHERE kind = ? AND name = ?').run(kind, name)

const policyOf = ({ arn, record }: Record<string, unknown>): ManagedPolicy =>
  parseJson(String(record), `policy ${arn}`) as ManagedPolicy

/** Sorted by ARN. */
export const managedPolicies = (database: DatabaseSync): ManagedPolicy[] =>
  statement(database, 'SELECT arn, record FROM iam_policy ORDER BY arn').all().map(policyOf)

export function managedPolicy(database: DatabaseSync, arn: string): ManagedPolicy | undefined {
  const row = statement(database, 'SELECT arn, record FROM iam_policy WHERE arn = ?').get(arn)
  return row && policyOf(row)
}

export function putManagedPolicy(database: DatabaseSync, policy: ManagedPolicy): ManagedPolicy {
  const sql = 'INSERT INTO iam_policy VALUES (?1, ?2) ON CONFLICT (arn) DO UPDATE SET record = ?2'
  statement(database, sql).run(policy.arn, JSON.stringify(policy))
  return policy
}

export const deleteManagedPolicy = (database: DatabaseSync, arn: string): unknown =>
  database.prepare('DELETE FROM iam_policy WHERE arn = ?').run(arn)

const userKeyOf = (
  database: DatabaseSync,
  { id, user, secret, is_active, created_ms }: Record<string, unknown>,
): UserKey => ({
  id: String(id),
  user: String(user),
  secret: readSecret(database, String(secret), 'access key'),
  isActive: is_active === 1,
  createdMs: Number(created_ms),
})

/** Oldest first. */
export const keysOfUser = (database: DatabaseSync, user: string): UserKey[] =>
  statement(database, 'SELECT * FROM iam_access_key WHERE user = ? ORDER BY created_ms, id')
    .all(user)
    .map((row) => userKeyOf(database, row))

/** Returns the access keys of all users. */
export const userKeys = (database: DatabaseSync): UserKey[] =>
  database
    .prepare('SELECT * FROM iam_access_key')
    .all()
    .map((row) => userKeyOf(database, row))

export function userKey(database: DatabaseSync, id: string): UserKey | undefined {
  const row = statement(database, 'SELECT * FROM iam_access_key WHERE id = ?').get(id)
  return row && userKeyOf(database, row)
}

export const putUserKey = (database: DatabaseSync, { id, user, secret, isActive, createdMs }: UserKey): unknown =>
  statement(database, 'INSERT OR REPLACE INTO iam_access_key VALUES (?, ?, ?, ?, ?)').run(
    id,
    user,
    sealSecret(database, secret, 'access key'),
    Number(isActive),
    createdMs,
  )

export const deleteUserKey = (database: DatabaseSync, id: string): unknown =>
  database.prepare('DELETE FROM iam_access_key WHERE id = ?').run(id)

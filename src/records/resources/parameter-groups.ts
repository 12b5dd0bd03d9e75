/**
 * Parameter groups of clusters and instances: named sets of values that differ from the defaults of a family. Each family has a
 * default group, which always exists and contains no values. They have tables in the control plane's database.
 */

import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../database/account-database.ts'

export type GroupKind = 'cluster' | 'instance'

export interface ParameterGroup {
  readonly kind: GroupKind
  readonly name: string
  /** `aurora-postgresql17` */
  readonly family: string
  readonly description: string
}

export interface ParameterValue {
  readonly name: string
  readonly value: string
  readonly applyMethod: 'immediate' | 'pending-reboot'
}

export function createParameterGroupTables(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS parameter_group (
      account TEXT NOT NULL, kind TEXT NOT NULL, name TEXT NOT NULL, family TEXT NOT NULL, description TEXT NOT NULL,
      PRIMARY KEY (account, kind, name)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS parameter_value (
      account TEXT NOT NULL, kind TEXT NOT NULL, group_name TEXT NOT NULL, name TEXT NOT NULL, value TEXT NOT NULL,
      apply_method TEXT NOT NULL, PRIMARY KEY (account, kind, group_name, name)
    ) STRICT, WITHOUT ROWID;
  `)
}

export const DEFAULT_GROUP = 'default.'

export const defaultGroupName = (family: string): string => `${DEFAULT_GROUP}${family}`

const defaultGroup = (kind: GroupKind, family: string): ParameterGroup => ({
  kind,
  name: defaultGroupName(family),
  family,
  description:
    kind === 'cluster' ? `Default cluster parameter group for ${family}` : `Default parameter group for ${family}`,
})

type Row = Record<string, unknown>

const groupOf = ({ kind, name, family, description }: Row): ParameterGroup => ({
  kind: kind as GroupKind,
  name: String(name),
  family: String(family),
  description: String(description),
})

/** Sorted by name, with the default groups of `families`. */
export function parameterGroups(
  database: AccountDatabase,
  kind: GroupKind,
  families: readonly string[],
): ParameterGroup[] {
  const stored = database.all('SELECT * FROM parameter_group WHERE account = :account AND kind = ?', kind).map(groupOf)
  return [...families.map((family) => defaultGroup(kind, family)), ...stored].sort((a, b) => (a.name < b.name ? -1 : 1))
}

export function parameterGroup(
  database: AccountDatabase,
  kind: GroupKind,
  name: string,
  families: readonly string[],
): ParameterGroup | undefined {
  const family = families.find((each) => defaultGroupName(each) === name)
  if (family !== undefined) return defaultGroup(kind, family)
  const row = database.get(
    'SELECT * FROM parameter_group WHERE account = :account AND kind = ? AND name = ?',
    kind,
    name,
  )
  return row === undefined ? undefined : groupOf(row)
}

export function createParameterGroup(
  database: AccountDatabase,
  { kind, name, family, description }: ParameterGroup,
): void {
  database.run('INSERT INTO parameter_group VALUES (:account, ?, ?, ?, ?)', kind, name, family, description)
}

/** The caller checks that no cluster or instance uses it. */
export function deleteParameterGroup(database: AccountDatabase, kind: GroupKind, name: string): void {
  database.run('DELETE FROM parameter_value WHERE account = :account AND kind = ? AND group_name = ?', kind, name)
  database.run('DELETE FROM parameter_group WHERE account = :account AND kind = ? AND name = ?', kind, name)
}

/** The values that users have set in a group, by parameter name. */
export const parameterValues = (
  database: AccountDatabase,
  kind: GroupKind,
  group: string,
): ReadonlyMap<string, ParameterValue> =>
  new Map(
    database
      .all(
        'SELECT name, value, apply_method FROM parameter_value WHERE account = :account AND kind = ? AND group_name = ? ORDER BY name',
        kind,
        group,
      )
      .map(({ name, value, apply_method }) => [
        String(name),
        { name: String(name), value: String(value), applyMethod: apply_method as ParameterValue['applyMethod'] },
      ]),
  )

export function setParameters(
  database: AccountDatabase,
  kind: GroupKind,
  group: string,
  values: Iterable<ParameterValue>,
): void {
  const sql = 'INSERT OR REPLACE INTO parameter_value VALUES (:account, ?, ?, ?, ?, ?)'
  for (const { name, value, applyMethod } of values) database.run(sql, kind, group, name, value, applyMethod)
}

export function resetParameters(
  database: AccountDatabase,
  kind: GroupKind,
  group: string,
  names: Iterable<string>,
): void {
  const sql = 'DELETE FROM parameter_value WHERE account = :account AND kind = ? AND group_name = ? AND name = ?'
  for (const name of names) database.run(sql, kind, group, name)
}

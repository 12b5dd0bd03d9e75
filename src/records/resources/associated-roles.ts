/**
 * IAM roles of clusters. Their policies decide what SQL functions may do outside of the database (`../services`). They belong to
 * a resource id, so they stay when a cluster is renamed, and a restored cluster has none.
 */

import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../database/account-database.ts'

export interface AssociatedRole {
  readonly arn: string
  /** The purpose of the role, such as `s3Import`; empty: everything that no other role is for. */
  readonly feature: string
}

export function createAssociatedRoleTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS associated_role (
      account TEXT NOT NULL, cluster TEXT NOT NULL, feature TEXT NOT NULL, arn TEXT NOT NULL,
      PRIMARY KEY (account, cluster, feature, arn)
    ) STRICT, WITHOUT ROWID;
  `)
}

/** @param cluster its resource id */
export const associatedRoles = (database: AccountDatabase, cluster: string): AssociatedRole[] =>
  database
    .all(
      'SELECT arn, feature FROM associated_role WHERE account = :account AND cluster = ? ORDER BY feature, arn',
      cluster,
    )
    .map(({ arn, feature }) => ({ arn: String(arn), feature: String(feature) }))

export function addAssociatedRole(database: AccountDatabase, cluster: string, { arn, feature }: AssociatedRole): void {
  database.run('INSERT INTO associated_role VALUES (:account, ?, ?, ?)', cluster, feature, arn)
}

export function removeAssociatedRole(
  database: AccountDatabase,
  cluster: string,
  { arn, feature }: AssociatedRole,
): void {
  const sql = 'DELETE FROM associated_role WHERE account = :account AND cluster = ? AND feature = ? AND arn = ?'
  database.run(sql, cluster, feature, arn)
}

/**
 * IAM roles of clusters. Their policies decide what SQL functions may do outside of the database (`../services`). They belong to
 * a resource id, so they stay when a cluster is renamed, and a restored cluster has none.
 */
import type { DatabaseSync } from 'node:sqlite'
import { statement } from '../../system/sqlite-statements.ts'

export interface AssociatedRole {
  readonly arn: string
  /** The purpose of the role, such as `s3Import`; empty: everything that no other role is for. */
  readonly feature: string
}

export function createAssociatedRoleTable(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS associated_role (
      cluster TEXT NOT NULL, feature TEXT NOT NULL, arn TEXT NOT NULL, PRIMARY KEY (cluster, feature, arn)
    ) STRICT, WITHOUT ROWID;
  `)
}

/** @param cluster its resource id */
export const associatedRoles = (database: DatabaseSync, cluster: string): AssociatedRole[] =>
  statement(database, 'SELECT arn, feature FROM associated_role WHERE cluster = ? ORDER BY feature, arn')
    .all(cluster)
    .map(({ arn, feature }) => ({ arn: String(arn), feature: String(feature) }))

export function addAssociatedRole(database: DatabaseSync, cluster: string, { arn, feature }: AssociatedRole): void {
  database.prepare('INSERT INTO associated_role (cluster, feature, arn) VALUES (?, ?, ?)').run(cluster, feature, arn)
}

export function removeAssociatedRole(database: DatabaseSync, cluster: string, { arn, feature }: AssociatedRole): void {
  const sql = 'DELETE FROM associated_role WHERE cluster = ? AND feature = ? AND arn = ?'
  database.prepare(sql).run(cluster, feature, arn)
}

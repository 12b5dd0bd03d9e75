/** The clusters in the values of a Helm release, as they were last applied. Other regions have no table. */
import type { DatabaseSync } from 'node:sqlite'
import { hasTable, statement } from '../../system/files/sqlite-statements.ts'

export interface ListedCluster {
  readonly name: string
  /** `EngineKind.shortName` */
  readonly engine: string
  readonly version?: string
  readonly database?: string
  readonly readers?: number
  readonly class?: string
}

export function appliedClusters(database: DatabaseSync): ListedCluster[] {
  const rows = hasTable(database, 'listed_cluster')
    ? statement(database, 'SELECT record FROM listed_cluster').all()
    : []
  return rows.map(({ record }) => JSON.parse(String(record)))
}

/** Call it outside of a transaction, before `putAppliedCluster`. */
export function createListedTable(database: DatabaseSync): void {
  database.exec('CREATE TABLE IF NOT EXISTS listed_cluster (name TEXT PRIMARY KEY, record TEXT NOT NULL) STRICT')
}

export function putAppliedCluster(database: DatabaseSync, cluster: ListedCluster): void {
  const sql = 'INSERT INTO listed_cluster VALUES (?1, ?2) ON CONFLICT (name) DO UPDATE SET record = ?2'
  statement(database, sql).run(cluster.name, JSON.stringify(cluster))
}

export function forgetAppliedCluster(database: DatabaseSync, name: string): void {
  statement(database, 'DELETE FROM listed_cluster WHERE name = ?').run(name)
}

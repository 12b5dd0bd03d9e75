/** Events about backups. They belong to the account that owns the backup. */
import type { DatabaseSync } from 'node:sqlite'
import { type Owned, ownerOf } from '../../records/accounts/owner.ts'
import { EVENTS, type EventKind } from '../../records/events/event-catalog.ts'
import { recordEvent } from '../../records/events/event-log.ts'
import { type ArnScope, arnOf } from '../../records/names/arn.ts'

export interface RegionTables {
  readonly scope: ArnScope
  readonly database: DatabaseSync
}

/** @param source the snapshot or the cluster, depending on the kind */
export function recordBackupEvent(
  { scope, database }: RegionTables,
  kind: EventKind,
  source: Owned & { readonly name: string },
  details: Readonly<Record<string, string>> = {},
): void {
  const { name } = source
  const owner = ownerOf(scope, database, source)
  const arn = arnOf(owner, EVENTS[kind].source === 'db-cluster' ? 'cluster' : 'cluster-snapshot', name)
  recordEvent(owner.database, Date.now(), kind, { name, arn }, details)
}

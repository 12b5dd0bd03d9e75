/** The tables beside clusters, instances and endpoints, each of which belongs to another file. */
import type { DatabaseSync } from 'node:sqlite'
import { createExportTables } from '../../jobs/exports/export-records.ts'
import { createArchiveTable } from '../../jobs/snapshots/archive-records.ts'
import { createSnapshotTable } from '../../jobs/snapshots/snapshot-records.ts'
import { createAccessKeyTable, createAccount } from '../../records/accounts/account.ts'
import { createEventTable } from '../../records/events/event-log.ts'
import { createNetworkTables } from '../../records/network/network.ts'
import { createActivityTables } from '../../records/resources/activity-records.ts'
import { createAssociatedRoleTable } from '../../records/resources/associated-roles.ts'
import { createParameterGroupTables } from '../../records/resources/parameter-groups.ts'
import { createSubnetGroupTable } from '../../records/resources/subnet-groups.ts'
import { createTagTable } from '../../records/resources/tags.ts'
import { createAlarmTables } from '../../services/alarms/alarm-records.ts'
import { createIdentityTables } from '../../services/iam/identity-records.ts'
import { createKeyTables } from '../../services/keys/key-records.ts'
import { createSecretTables } from '../../services/secrets/secret-records.ts'

/** Creates those that each account has, if they are missing. */
export function createAccountTables(database: DatabaseSync): void {
  createAccessKeyTable(database)
  createAlarmTables(database)
  createAssociatedRoleTable(database)
  createEventTable(database)
  createIdentityTables(database)
  createKeyTables(database)
  createParameterGroupTables(database)
  createSecretTables(database)
  createSubnetGroupTable(database)
  createNetworkTables(database)
  createTagTable(database)
}

/** Creates those that are missing, and the region's first account. */
export function createResourceTables(database: DatabaseSync): void {
  createAccount(database, Date.now())
  createAccountTables(database)
  createActivityTables(database)
  createArchiveTable(database)
  createExportTables(database)
  createSnapshotTable(database)
}

/** The tables beside clusters, instances and endpoints, each of which belongs to another file. */
import type { DatabaseSync } from 'node:sqlite'
import { createActivityTables } from '../activity/activity-records.ts'
import { createAlarmTables } from '../alarms/alarm-records.ts'
import { createArchiveTable } from '../archives/archive-records.ts'
import { createEventTable } from '../events/event-log.ts'
import { createExportTables } from '../exports/export-records.ts'
import { createIdentityTables } from '../iam/identity-records.ts'
import { createKeyTables } from '../keys/key-records.ts'
import { createNetworkTables } from '../network/network.ts'
import { createParameterGroupTables } from '../parameters/parameter-groups.ts'
import { createAssociatedRoleTable } from '../resources/associated-roles.ts'
import { createSubnetGroupTable } from '../resources/subnet-groups.ts'
import { createSecretTables } from '../secrets/secret-records.ts'
import { createSnapshotTable } from '../snapshots/snapshot-records.ts'
import { createAccessKeyTable, createAccount } from './account.ts'
import { createTagTable } from './tags.ts'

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

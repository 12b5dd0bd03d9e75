/** The settings of a cluster that is restored in another region, which may lack what they refer to. */
import type { AccountDatabase } from '../../records/database/account-database.ts'
import { createParameterGroup, parameterGroup, setParameters } from '../../records/resources/parameter-groups.ts'
import type { ClusterSettings } from '../../records/settings/cluster-settings.ts'
import type { NetworkSettings } from '../../services/network/copied-network.ts'
import type { SnapshotCluster } from './snapshot.ts'

/**
 * Creates the parameter group that the cluster had. One with the same name that exists already is used as it is.
 * Call it in a transaction.
 */
export function restoreSettings(
  database: AccountDatabase,
  { settings, parameterGroup: group }: SnapshotCluster,
  port: number,
  network: NetworkSettings,
): ClusterSettings {
  if (group !== null && parameterGroup(database, 'cluster', group.name, []) === undefined) {
    const { name, family, description, values } = group
    createParameterGroup(database, { kind: 'cluster', name, family, description })
    setParameters(database, 'cluster', name, values)
  }
  // This region may lack the key, and must not record a history without it.
  const insights = settings.insightsKey && { insightsKey: null, insightsRetentionDays: 0 }
  // The restored cluster is in no global database.
  const { globalWriteForwarding: _, ...kept } = settings
  return { ...kept, ...insights, port, ...network }
}

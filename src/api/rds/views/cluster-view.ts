/** Clusters in the format of `DescribeDBClusters`. */
import type { DBCluster } from '@aws-sdk/client-rds'
import type { Cluster, CustomEndpoint, Instance } from '../../../records/clusters/descriptions.ts'
import { associatedRoles } from '../../../records/resources/associated-roles.ts'
import { allTags, type Tag, tagsOf } from '../../../records/resources/tags.ts'
import type { ManagedStatus } from '../../../services/secrets/managed-passwords.ts'
import { showSecurityGroups } from '../requests/cluster-network.ts'
import { arn, awsTags, type Call } from '../requests/operation.ts'
import { showEncryption } from '../requests/storage-encryption.ts'
import { showVersionPolicy } from '../requests/version-policy.ts'
import { showActivityStream } from './activity-stream-view.ts'

const date = (ms: number | null): Date | undefined => (ms === null ? undefined : new Date(ms))

/** Resources whose data is part of clusters' descriptions, loaded once for all of them. */
interface RelatedResources {
  readonly instances: readonly Instance[]
  readonly endpoints: readonly CustomEndpoint[]
  readonly tagsOf: (arn: string) => readonly Tag[]
  /** Secrets by the resource ids of clusters. */
  readonly secrets: ReadonlyMap<string, ManagedStatus>
}

function relatedResources(call: Call, clusters: number): RelatedResources {
  const { plane } = call
  const all = clusters > 1 ? allTags(plane.database) : undefined
  return {
    instances: plane.instances(),
    endpoints: plane.customEndpoints(),
    secrets: plane.security.passwords.statuses(),
    tagsOf: (of) => (all === undefined ? tagsOf(plane.database, of) : (all.get(of) ?? [])),
  }
}

export function showClusters(call: Call, clusters: readonly Cluster[]): DBCluster[] {
  const related = relatedResources(call, clusters.length)
  return clusters.map((cluster) => show(call, cluster, related))
}

export const showCluster = (call: Call, cluster: Cluster): DBCluster => show(call, cluster, relatedResources(call, 1))

function show(call: Call, cluster: Cluster, related: RelatedResources): DBCluster {
  const { settings, pending, volume, name } = cluster
  const members = related.instances.filter((instance) => instance.cluster === name)
  const endpoints = related.endpoints.filter((endpoint) => endpoint.cluster === name)
  const own = arn(call, 'cluster', name)
  const secret = related.secrets.get(cluster.resourceId)
  return {
    AllocatedStorage: 1,
    AvailabilityZones: [...cluster.zones],
    BackupRetentionPeriod: settings.backupRetentionDays,
    BacktrackWindow: settings.backtrackSeconds,
    EarliestBacktrackTime: date(cluster.earliestBacktrackMs),
    BacktrackConsumedChangeRecords: settings.backtrackSeconds
      ? call.plane.storage.changeRecords?.get(cluster.resourceId)?.stored
      : undefined,
    DatabaseName: cluster.databaseName ?? undefined,
    DBClusterIdentifier: name,
    DBClusterParameterGroup: settings.parameterGroup,
    DBSubnetGroup: settings.subnetGroup,
    Status: cluster.status,
    AutomaticRestartTime: date(cluster.restartsMs),
    EarliestRestorableTime: date(volume.earliestRestorableMs),
    LatestRestorableTime: date(volume.latestRestorableMs),
    Endpoint: cluster.writerEndpoint,
    ReaderEndpoint: cluster.readerEndpoint,
    CustomEndpoints: endpoints.map(({ host }) => host),
    MultiAZ: new Set(members.map(({ zone }) => zone)).size > 1,
    Engine: cluster.engine,
    EngineVersion: cluster.engineVersion,
    Port: settings.port,
    MasterUsername: cluster.masterUser,
    MasterUserSecret: secret && { SecretArn: secret.arn, SecretStatus: secret.status, KmsKeyId: secret.key },
    PreferredBackupWindow: settings.backupWindow,
    PreferredMaintenanceWindow: settings.maintenanceWindow,
    ReadReplicaIdentifiers: [],
    DBClusterMembers: members.map(({ name: member, role, settings: { promotionTier }, clusterParameterStatus }) => ({
      DBInstanceIdentifier: member,
      IsClusterWriter: role === 'writer',
      DBClusterParameterGroupStatus: clusterParameterStatus,
      PromotionTier: promotionTier,
    })),
    VpcSecurityGroups: showSecurityGroups(call, settings),
    HostedZoneId: call.plane.hash.toUpperCase(),
    ...showEncryption(cluster.storageKey?.kmsKey),
    DbClusterResourceId: cluster.resourceId,
    DBClusterArn: own,
    AssociatedRoles: associatedRoles(call.plane.database, cluster.resourceId).map((role) => ({
      RoleArn: role.arn,
      FeatureName: role.feature,
      Status: 'ACTIVE',
    })),
    IAMDatabaseAuthenticationEnabled: settings.iamAuthentication,
    ClusterCreateTime: new Date(cluster.createdMs),
    EnabledCloudwatchLogsExports: settings.logExports.length > 0 ? [...settings.logExports] : undefined,
    PendingModifiedValues: showPending(pending),
    EngineMode: 'provisioned',
    DeletionProtection: settings.deletionProtection,
    HttpEndpointEnabled: false,
    ...showActivityStream(call.plane.activityStreams.of(cluster.resourceId)),
    CopyTagsToSnapshot: settings.copyTagsToSnapshot,
    CrossAccountClone: false,
    DomainMemberships: [],
    TagList: awsTags(related.tagsOf(own)),
    ...showVersionPolicy(settings),
    // AWS omits the standard type.
    StorageType: settings.storageType === 'aurora' ? undefined : settings.storageType,
    DatabaseInsightsMode: 'standard',
    NetworkType: 'IPV4',
  }
}

function showPending(pending: Cluster['pending']): DBCluster['PendingModifiedValues'] {
  const shown = {
    EngineVersion: pending.engineVersion,
    MasterUserPassword: pending.masterPassword === undefined ? undefined : '****',
    BackupRetentionPeriod: pending.backupRetentionDays,
    IAMDatabaseAuthenticationEnabled: pending.iamAuthentication,
  }
  // AWS has no member for a pending port.
  return Object.values(shown).some((value) => value !== undefined) ? shown : undefined
}

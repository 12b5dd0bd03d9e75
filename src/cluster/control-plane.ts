/**
 * The interface of the control plane, which the API calls in the same process.
 *
 * Two kinds of methods:
 *
 * - Synchronous: they use the state in SQLite. Reads return what is recorded now. A command checks its preconditions,
 *   records the desired state, and returns the resource as it looks then (a new cluster is `creating`); the cluster's
 *   loop carries it out later. So an API request is one turn of the event loop and one `transaction`: concurrent requests
 *   are serialised, and none sees a partial change of another.
 * - Asynchronous: they query a host or an engine, and change nothing.
 *
 * Names are lower case and checked by the caller. Times are Unix milliseconds. A command that is refused throws
 * `ControlPlaneError` and changes nothing.
 */
import type { DatabaseSync } from 'node:sqlite'
import type { EngineActivity } from '../engine/engine-activity.ts'
import type { Owned } from './accounts/owner.ts'
import type { ActivityStreams } from './activity/activity-streams.ts'
import type { RetainedBackup } from './archives/retained-backups.ts'
import type { CertificateAuthorities } from './authority.ts'
import type { StorageReport } from './decisions/storage-space.ts'
import type { Exports } from './exports/export-task.ts'
import type { NewStorageKey } from './keys/storage-keys.ts'
import type { LogStore } from './logs/log-store.ts'
import type { SecurityServices } from './security-services.ts'
import type { ClusterChange, ClusterPending, ClusterSettings } from './settings/cluster-settings.ts'
import type { InstanceChange, InstancePending, InstanceSettings } from './settings/instance-settings.ts'
import type { Snapshots } from './snapshots/snapshot.ts'
import type { Backtrack, BranchPoint, EndpointRecord, KeyProblem, StorageKey } from './store/cluster-records.ts'

/** The RDS API's values, which `DescribeDBClusters` returns unchanged. */
export type ClusterStatus =
  | 'creating'
  | 'available'
  | 'modifying'
  | 'renaming'
  | 'resetting-master-credentials'
  | 'failing-over'
  | 'backtracking'
  | 'maintenance'
  | 'upgrading'
  | 'starting'
  | 'stopping'
  | 'stopped'
  | 'deleting'
  | InaccessibleStatus

/** Its KMS key cannot be used: for the present, or never again. */
export type InaccessibleStatus =
  | 'inaccessible-encryption-credentials-recoverable'
  | 'inaccessible-encryption-credentials'

export type InstanceStatus =
  | 'creating'
  | 'available'
  | 'modifying'
  | 'renaming'
  | 'resetting-master-credentials'
  | 'rebooting'
  | 'backtracking'
  | 'maintenance'
  | 'upgrading'
  | 'starting'
  | 'stopping'
  | 'stopped'
  | 'deleting'
  | 'incompatible-parameters'
  | 'failed'
  | InaccessibleStatus

export interface Cluster extends Owned {
  /** `DBClusterIdentifier`. */
  readonly name: string
  /** `cluster-` and 26 upper-case letters and digits. Renaming the cluster does not change it. */
  readonly resourceId: string
  readonly createdMs: number
  readonly status: ClusterStatus
  /** `EngineKind.name` */
  readonly engine: string
  /** A release, such as `17.10`. */
  readonly engineVersion: string
  readonly masterUser: string
  /** The database that was created with the cluster; null when none was requested. */
  readonly databaseName: string | null
  /** The three zones that hold copies of its volume. */
  readonly zones: readonly string[]
  readonly settings: ClusterSettings
  readonly pending: ClusterPending
  /** Host names of its built-in endpoints. */
  readonly writerEndpoint: string
  readonly readerEndpoint: string
  readonly volume: {
    /** null while unknown. */
    readonly bytesUsed: number | null
    readonly earliestRestorableMs: number | null
    readonly latestRestorableMs: number | null
  }
  /** null while the API cannot rewind it. */
  readonly earliestBacktrackMs: number | null
  /** Whether history that belongs into the backtrack window was deleted, or not kept. */
  readonly hasShortBacktrackWindow: boolean
  /** Oldest first. */
  readonly backtracks: readonly Backtrack[]
  /** The data key of its volumes; null: they are not encrypted. */
  readonly storageKey: StorageKey | null
  readonly keyProblem: KeyProblem | null
  /** When a stopped cluster starts automatically, after Aurora's seven days; null while it is not stopped. */
  readonly restartsMs: number | null
}

/** Whether the engine runs with the values of its parameter group. */
export type ParameterStatus = 'in-sync' | 'applying' | 'pending-reboot' | 'failed-to-apply'

export interface Instance {
  /** `DBInstanceIdentifier`. */
  readonly name: string
  /** `DbiResourceId`: `db-` and 26 upper-case letters and digits. */
  readonly resourceId: string
  readonly cluster: string
  readonly createdMs: number
  readonly status: InstanceStatus
  readonly role: 'writer' | 'reader'
  readonly zone: string
  readonly engine: string
  readonly engineVersion: string
  readonly settings: InstanceSettings
  readonly pending: InstancePending
  /** For the instance's DB parameter group. */
  readonly parameterStatus: ParameterStatus
  /** For the DB cluster parameter group. */
  readonly clusterParameterStatus: ParameterStatus
  /** Parameters that the engine refused, or why it does not start. */
  readonly problems: readonly { readonly type: 'parameters' | 'start'; readonly message: string }[]
  /** null until the instance has been available once. */
  readonly endpoint: { readonly host: string; readonly port: number } | null
  /** When its server certificate expires; null until it has one. */
  readonly certificateValidUntilMs: number | null
  /** Replication lag of a reader; null for a writer, and while unknown. */
  readonly lagMs: number | null
  /** Client connections; null while unknown. */
  readonly connections: number | null
  /** The engine's counters since it started; null while unknown. */
  readonly activity: EngineActivity | null
}

export interface CustomEndpoint extends Omit<EndpointRecord, 'createdMs' | 'address'> {
  readonly host: string
  readonly status: 'creating' | 'available' | 'modifying' | 'deleting'
}

export interface ClusterSpec extends Owned {
  readonly name: string
  readonly engine: string
  readonly engineVersion: string
  readonly masterUser: string
  readonly masterPassword: string
  readonly databaseName: string | null
  readonly zones: readonly string[] | null
  readonly settings: ClusterSettings
  /** null: its volume is not encrypted. */
  readonly storageKey: NewStorageKey | null
  /** @see ClusterRecord.isTemporary */
  readonly isTemporary?: true
}

/** Users and databases come with the data of the source cluster. Only snapshots can get another engine version. */
export type RestoreSpec = Pick<ClusterSpec, 'name' | 'account' | 'zones' | 'settings' | 'storageKey'> &
  Partial<Pick<ClusterSpec, 'engineVersion'>>

export interface InstanceSpec {
  readonly name: string
  readonly cluster: string
  /** null: the zone with the fewest instances of the cluster. */
  readonly zone: string | null
  readonly settings: InstanceSettings
}

export interface LogFile {
  /** In the form of RDS: `error/postgresql.log.2026-11-20-1400`. */
  readonly name: string
  readonly bytes: number
  readonly writtenMs: number
}

/** Why a command was refused. The API maps each code to an AWS fault. */
export type ControlPlaneErrorCode =
  | 'ClusterNotFound'
  | 'ClusterExists'
  | 'ClusterState'
  | 'ClusterQuota'
  | 'InstanceNotFound'
  | 'InstanceExists'
  | 'InstanceState'
  | 'InstanceQuota'
  | 'EndpointNotFound'
  | 'EndpointExists'
  | 'EndpointState'
  | 'EndpointQuota'
  | 'DeletionProtected'
  | 'SnapshotNotFound'
  | 'SnapshotExists'
  | 'SnapshotState'
  | 'SnapshotQuota'
  | 'BackupNotFound'
  | 'ExportNotFound'
  | 'ExportExists'
  | 'ExportState'
  /** The source is being exported already, or too many are. */
  | 'ExportSource'
  /** The folder or bucket for an export cannot be used. */
  | 'ExportTarget'
  | 'LogFileNotFound'
  /** The KMS key of the cluster cannot be used. */
  | 'KeyNotAccessible'
  /** No data exists for that time, or it is no longer kept. */
  | 'NotRestorable'
  /** The instance's host or engine does not answer. */
  | 'Unreachable'
  /** The account must not do this. */
  | 'AccessDenied'

export class ControlPlaneError extends Error {
  readonly code: ControlPlaneErrorCode
  /** @param message one sentence, returned unchanged to the caller of the API */
  constructor(code: ControlPlaneErrorCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = 'ControlPlaneError'
    this.code = code
  }
}

export interface ControlPlane {
  /** `local-1` */
  readonly region: string
  /** Twelve digits. */
  readonly account: string
  /** Whether it is another account than the first one, to which the operator's buckets and functions belong. */
  readonly isMember: boolean
  /** Part of every endpoint's host name; also the "hosted zone" that `DescribeDBClusters` returns. */
  readonly hash: string
  readonly zones: readonly string[]
  /** They sign the certificates of instances. */
  readonly authorities: CertificateAuthorities
  /** The control plane's database. Parameter groups, subnet groups, tags, events and access keys have their own tables. */
  readonly database: DatabaseSync
  readonly storage: StorageReport
  readonly snapshots: Snapshots
  /** Whether the backups of a deleted cluster can be kept: a backup store is configured. */
  readonly hasBackupStore: boolean
  /** Whether the storage of clusters can be encrypted: their data is in volumes. */
  readonly canEncrypt: boolean
  readonly exports: Exports
  readonly security: SecurityServices
  /** The groups of CloudWatch Logs. */
  readonly logGroups: LogStore
  readonly activityStreams: ActivityStreams

  /** Commits all changes of `body` or none. A nested call joins the outer transaction. */
  transaction<T>(body: () => T): T

  /** Sorted by name, without those whose deletion is complete. */
  clusters(): readonly Cluster[]
  cluster(name: string): Cluster | undefined
  /** Sorted by name. */
  instances(): readonly Instance[]
  instancesOf(cluster: string): readonly Instance[]
  instance(name: string): Instance | undefined
  customEndpoints(): readonly CustomEndpoint[]
  customEndpoint(name: string): CustomEndpoint | undefined

  /** @throws ControlPlaneError `ClusterExists`, `ClusterQuota` */
  createCluster(spec: ClusterSpec): Cluster
  /** Creates a cluster from the data of another one. @param from the point that `atRestorePoint` found */
  restoreCluster(spec: RestoreSpec, from: BranchPoint): Cluster
  /**
   * Creates a cluster from a snapshot. It is `creating` until its data can be used.
   * @param spec with a later `engineVersion` than the snapshot's, the first instance upgrades the data
   * @throws ControlPlaneError `ClusterExists`, `ClusterQuota`, `SnapshotNotFound`, `SnapshotState`
   */
  restoreSnapshot(spec: RestoreSpec, snapshot: string): Cluster
  /**
   * A change of name also moves the resource's tags to its new ARN (`moveTags`).
   * @throws ControlPlaneError `ClusterNotFound`, `ClusterState`, `ClusterExists` (for the new name)
   */
  modifyCluster(name: string, change: ClusterChange, applyImmediately: boolean): Cluster
  /**
   * Instances that are being deleted may still exist: the cluster is removed after them.
   * @param finalSnapshot the name of a snapshot that is created before the data is deleted; null: none
   * @param keepsBackups whether its continuous backup is kept for the retention period (`retainedBackups`)
   * @throws ControlPlaneError `ClusterNotFound`, `ClusterState` (also when it has other instances), `DeletionProtected`, and
   *   those of `Snapshots.request`
   */
  deleteCluster(name: string, finalSnapshot: string | null, keepsBackups?: boolean): Cluster
  /**
   * Creates a cluster from the backup of a deleted one. It is `creating` until its data can be used.
   * @param resourceId that of the deleted cluster
   * @param timeMs null: its last state
   * @throws ControlPlaneError `ClusterExists`, `ClusterQuota`, `BackupNotFound`
   */
  restoreRetained(spec: RestoreSpec, resourceId: string, timeMs: number | null): Cluster
  /** The continuous backups of deleted clusters. */
  retainedBackups(): readonly RetainedBackup[]
  /** @throws ControlPlaneError `BackupNotFound` */
  deleteRetained(resourceId: string): void
  /** Checks now whether the KMS keys of clusters can be used, which otherwise happens regularly. */
  checkKeys(): Promise<void>
  /** @throws ControlPlaneError `ClusterNotFound`, `ClusterState` */
  startCluster(name: string): Cluster
  stopCluster(name: string): Cluster
  /**
   * @param target the reader to promote; null: the one that `choosePromotion` selects
   * @throws ControlPlaneError `ClusterNotFound`, `ClusterState` (also without a reader), `InstanceNotFound`, `InstanceState`
   */
  failoverCluster(name: string, target: string | null): Cluster

  /**
   * Rewinds a running or stopped cluster, or goes forward again to a time that was rewound over. All its instances restart.
   * @param to the point that `atRestorePoint` found
   * @param toMs its time; null when that is unknown
   * @throws ControlPlaneError `ClusterNotFound`, `ClusterState`
   */
  backtrackCluster(name: string, to: BranchPoint, toMs: number | null): Backtrack

  /** The first instance of a cluster is its writer. @throws ControlPlaneError `ClusterNotFound`, `ClusterState`, `InstanceExists`, `InstanceQuota` */
  createInstance(spec: InstanceSpec): Instance
  /** @throws ControlPlaneError `InstanceNotFound`, `InstanceState`, `InstanceExists` (for the new name) */
  modifyInstance(name: string, change: InstanceChange, applyImmediately: boolean): Instance
  /** @throws ControlPlaneError `InstanceNotFound`, `InstanceState` */
  deleteInstance(name: string): Instance
  /** @param failover whether to promote a reader first @throws ControlPlaneError `InstanceNotFound`, `InstanceState` */
  rebootInstance(name: string, failover: boolean): Instance

  /** @throws ControlPlaneError `ClusterNotFound`, `ClusterState`, `EndpointExists`, `EndpointQuota`, `InstanceNotFound` */
  createCustomEndpoint(
    spec: Pick<CustomEndpoint, 'name' | 'cluster' | 'type' | 'staticMembers' | 'excludedMembers'>,
  ): CustomEndpoint
  /** @throws ControlPlaneError `EndpointNotFound`, `EndpointState`, `InstanceNotFound` */
  modifyCustomEndpoint(
    name: string,
    change: Partial<Pick<CustomEndpoint, 'type' | 'staticMembers' | 'excludedMembers'>>,
  ): CustomEndpoint
  /** @throws ControlPlaneError `EndpointNotFound`, `EndpointState` */
  deleteCustomEndpoint(name: string): CustomEndpoint

  /**
   * Call this after changing the values of a parameter group. Its instances apply dynamic parameters at once; with
   * `needsReboot` they show `pending-reboot`.
   * @param member the owner, if that is a member account
   */
  parameterGroupChanged(kind: 'cluster' | 'instance', group: string, needsReboot: boolean, member?: string): void

  /** Creates the authority, if it has one of AWS's names and does not exist yet. Resolves when instances were sent it. */
  provideAuthority(id: string): Promise<void>
  /** Chooses the authority for new clusters. Existing ones keep theirs. */
  setDefaultAuthority(id: string): void
  /** Sends new certificates, and the parameters, to the running instances of a cluster. Sessions continue. */
  reconfigureInstances(cluster: string): Promise<void>

  /**
   * @param timeMs null: the latest restorable time
   * @param body receives the position of that time's data, which is kept at least until `body` has returned
   * @throws ControlPlaneError `ClusterNotFound`, `NotRestorable`
   */
  atRestorePoint<T>(cluster: string, timeMs: number | null, body: (point: BranchPoint) => T): Promise<T>

  /** Oldest first. @throws ControlPlaneError `InstanceNotFound`, `Unreachable` */
  logFiles(instance: string): Promise<readonly LogFile[]>
  /** @throws ControlPlaneError `InstanceNotFound`, `LogFileNotFound`, `Unreachable` */
  readLogFile(instance: string, name: string, offset: number, length: number): Promise<Uint8Array>
}

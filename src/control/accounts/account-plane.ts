/**
 * A region as one of its accounts sees it. Everything that another account owns does not exist here. Tables are restricted by
 * `AccountDatabase`; clusters, snapshots and backups are in tables of the region, and are filtered here.
 */

import type { StorageReport } from '../../cluster/decisions/storage-space.ts'
import type { ActivityStreams } from '../../jobs/activity/activity-streams.ts'
import type { RetainedBackup } from '../../jobs/archives/retained-backups.ts'
import type { Exports } from '../../jobs/exports/export-task.ts'
import type { Snapshots } from '../../jobs/snapshots/snapshot.ts'
import { accountDatabase } from '../../records/accounts/account.ts'
import { type Owned, ownedBy } from '../../records/accounts/owner.ts'
import type { Backtrack, BranchPoint } from '../../records/clusters/cluster-records.ts'
import type {
  Cluster,
  ClusterSpec,
  CustomEndpoint,
  Instance,
  InstanceSpec,
  LogFile,
  RestoreSpec,
} from '../../records/clusters/descriptions.ts'
import { ControlPlaneError, type ControlPlaneErrorCode } from '../../records/control-plane-error.ts'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import type { GroupKind } from '../../records/resources/parameter-groups.ts'
import type { ClusterChange } from '../../records/settings/cluster-settings.ts'
import type { InstanceChange } from '../../records/settings/instance-settings.ts'
import type { CertificateAuthorities } from '../../services/certificates/authority.ts'
import type { LogStore } from '../../services/logs/log-store.ts'
import type { SecurityServices } from '../../services/security-services.ts'
import type { ControlPlane, RegionPlane } from '../interface/control-plane.ts'
import { AccountSnapshots } from './account-snapshots.ts'

function refuse(code: ControlPlaneErrorCode, message: string): never {
  throw new ControlPlaneError(code, message)
}

/** Exports write to buckets and folders with the rights of the region's user, so they are only for the first account. */
const NO_EXPORTS: Exports = {
  all: () => [],
  find: () => undefined,
  start: async () =>
    refuse('AccessDenied', "Only the region's first account can export data, as the buckets belong to it."),
  cancel: (name) => refuse('ExportNotFound', `ExportTask ${name} not found.`),
}

export interface AccountPlaneOptions {
  /** The control plane with the resources of all accounts. */
  readonly region: RegionPlane
  /** undefined: the region's first account. */
  readonly member: string | undefined
  readonly security: SecurityServices
  readonly logGroups: LogStore
  /** Whether the region has an account. */
  readonly isOfRegion: (account: string) => boolean
}

export class AccountPlane implements ControlPlane {
  readonly region: string
  readonly account: string
  readonly isMember: boolean
  readonly hash: string
  readonly zones: readonly string[]
  readonly authorities: CertificateAuthorities
  readonly database: AccountDatabase
  readonly snapshots: Snapshots
  readonly security: SecurityServices
  readonly logGroups: LogStore
  readonly #region: RegionPlane
  readonly #member: string | undefined

  constructor({ region, member, security, logGroups, isOfRegion }: AccountPlaneOptions) {
    this.#region = region
    this.#member = member
    this.region = region.region
    this.account = member ?? region.account
    this.isMember = member !== undefined
    this.hash = region.hash
    this.zones = region.zones
    this.authorities = region.authorities
    this.database = accountDatabase(region.database, member)
    this.snapshots = new AccountSnapshots(region, member, {
      ownCluster: (name) => this.#own(name),
      isOfRegion,
    })
    this.security = security
    this.logGroups = logGroups
  }

  get exports(): Exports {
    return this.isMember ? NO_EXPORTS : this.#region.exports
  }

  /** Streams by the resource ids of clusters, which callers have looked up here. */
  get activityStreams(): ActivityStreams {
    return this.#region.activityStreams
  }

  get storage(): StorageReport {
    return this.#region.storage
  }

  get hasBackupStore(): boolean {
    return this.#region.hasBackupStore
  }

  get canEncrypt(): boolean {
    return this.#region.canEncrypt
  }

  transaction<T>(body: () => T): T {
    return this.#region.transaction(body)
  }

  // -------------------------------------------------------------- what belongs to the account

  #owns({ account }: Owned): boolean {
    return account === this.#member
  }

  /** @returns the name @throws ControlPlaneError `ClusterNotFound` */
  #own(cluster: string): string {
    return this.cluster(cluster)?.name ?? refuse('ClusterNotFound', `DBCluster ${cluster} not found.`)
  }

  #ownInstance(name: string): string {
    return this.instance(name)?.name ?? refuse('InstanceNotFound', `DBInstance ${name} not found.`)
  }

  #ownEndpoint(name: string): string {
    return this.customEndpoint(name)?.name ?? refuse('EndpointNotFound', `DBClusterEndpoint ${name} not found.`)
  }

  /** Names are parts of host names, folders and processes, so they are unique in the region. */
  #checkFree(found: unknown, isOwn: boolean, code: ControlPlaneErrorCode, name: string): void {
    if (found !== undefined && !isOwn)
      refuse(code, `The identifier ${name} is used by another account of this region: choose another one.`)
  }

  #checkClusterName(name: string): void {
    this.#checkFree(this.#region.cluster(name), this.cluster(name) !== undefined, 'ClusterExists', name)
  }

  #checkInstanceName(name: string): void {
    this.#checkFree(this.#region.instance(name), this.instance(name) !== undefined, 'InstanceExists', name)
  }

  clusters(): readonly Cluster[] {
    return this.#region.clusters().filter((each) => this.#owns(each))
  }

  cluster(name: string): Cluster | undefined {
    const found = this.#region.cluster(name)
    return found !== undefined && this.#owns(found) ? found : undefined
  }

  instances(): readonly Instance[] {
    const own = new Set(this.clusters().map(({ name }) => name))
    return this.#region.instances().filter(({ cluster }) => own.has(cluster))
  }

  instancesOf(cluster: string): readonly Instance[] {
    return this.cluster(cluster) === undefined ? [] : this.#region.instancesOf(cluster)
  }

  instance(name: string): Instance | undefined {
    const found = this.#region.instance(name)
    return found !== undefined && this.cluster(found.cluster) !== undefined ? found : undefined
  }

  customEndpoints(): readonly CustomEndpoint[] {
    return this.#region.customEndpoints().filter(({ cluster }) => this.cluster(cluster) !== undefined)
  }

  customEndpoint(name: string): CustomEndpoint | undefined {
    const found = this.#region.customEndpoint(name)
    return found !== undefined && this.cluster(found.cluster) !== undefined ? found : undefined
  }

  retainedBackups(): readonly RetainedBackup[] {
    return this.#region.retainedBackups().filter((each) => this.#owns(each))
  }

  #ownBackup(resourceId: string): string {
    const found = this.retainedBackups().some(({ cluster }) => cluster.resourceId === resourceId)
    return found ? resourceId : refuse('BackupNotFound', `DBClusterAutomatedBackup ${resourceId} not found.`)
  }

  // -------------------------------------------------------------- clusters

  #new<T extends Pick<ClusterSpec, 'name'>>(spec: T): T & Owned {
    this.#checkClusterName(spec.name)
    return { ...spec, ...ownedBy(this.#member) }
  }

  createCluster(spec: ClusterSpec): Cluster {
    return this.#region.createCluster(this.#new(spec))
  }

  restoreCluster(spec: RestoreSpec, from: BranchPoint): Cluster {
    this.#own(from.cluster)
    return this.#region.restoreCluster(this.#new(spec), from)
  }

  restoreSnapshot(spec: RestoreSpec, snapshot: string): Cluster {
    const isVisible = [this.snapshots.find(snapshot), ...this.snapshots.shared()].some(
      (each) => each?.name === snapshot,
    )
    if (!isVisible) refuse('SnapshotNotFound', `DBClusterSnapshot ${snapshot} not found.`)
    return this.#region.restoreSnapshot(this.#new(spec), snapshot)
  }

  restoreRetained(spec: RestoreSpec, resourceId: string, timeMs: number | null): Cluster {
    return this.#region.restoreRetained(this.#new(spec), this.#ownBackup(resourceId), timeMs)
  }

  deleteRetained(resourceId: string): void {
    this.#region.deleteRetained(this.#ownBackup(resourceId))
  }

  modifyCluster(name: string, change: ClusterChange, applyImmediately: boolean): Cluster {
    this.#own(name)
    if (change.newName !== undefined) this.#checkClusterName(change.newName)
    return this.#region.modifyCluster(name, change, applyImmediately)
  }

  deleteCluster(name: string, finalSnapshot: string | null, keepsBackups?: boolean): Cluster {
    if (finalSnapshot !== null) this.#checkSnapshotName(finalSnapshot)
    return this.#region.deleteCluster(this.#own(name), finalSnapshot, keepsBackups)
  }

  #checkSnapshotName(name: string): void {
    const isOwn = this.snapshots.find(name) !== undefined
    this.#checkFree(this.#region.snapshots.find(name), isOwn, 'SnapshotExists', name)
  }

  startCluster(name: string): Cluster {
    return this.#region.startCluster(this.#own(name))
  }

  stopCluster(name: string): Cluster {
    return this.#region.stopCluster(this.#own(name))
  }

  failoverCluster(name: string, target: string | null): Cluster {
    return this.#region.failoverCluster(this.#own(name), target === null ? null : this.#ownInstance(target))
  }

  backtrackCluster(name: string, to: BranchPoint, toMs: number | null): Backtrack {
    return this.#region.backtrackCluster(this.#own(name), to, toMs)
  }

  async atRestorePoint<T>(cluster: string, timeMs: number | null, body: (point: BranchPoint) => T): Promise<T> {
    return this.#region.atRestorePoint(this.#own(cluster), timeMs, body)
  }

  checkKeys(): Promise<void> {
    return this.#region.checkKeys()
  }

  async reconfigureInstances(cluster: string): Promise<void> {
    await this.#region.reconfigureInstances(this.#own(cluster))
  }

  // -------------------------------------------------------------- instances

  createInstance(spec: InstanceSpec): Instance {
    this.#own(spec.cluster)
    this.#checkInstanceName(spec.name)
    return this.#region.createInstance(spec)
  }

  modifyInstance(name: string, change: InstanceChange, applyImmediately: boolean): Instance {
    this.#ownInstance(name)
    if (change.newName !== undefined) this.#checkInstanceName(change.newName)
    return this.#region.modifyInstance(name, change, applyImmediately)
  }

  deleteInstance(name: string): Instance {
    return this.#region.deleteInstance(this.#ownInstance(name))
  }

  rebootInstance(name: string, failover: boolean): Instance {
    return this.#region.rebootInstance(this.#ownInstance(name), failover)
  }

  async logFiles(instance: string): Promise<readonly LogFile[]> {
    return this.#region.logFiles(this.#ownInstance(instance))
  }

  async readLogFile(instance: string, name: string, offset: number, length: number): Promise<Uint8Array> {
    return this.#region.readLogFile(this.#ownInstance(instance), name, offset, length)
  }

  // -------------------------------------------------------------- everything else

  createCustomEndpoint(spec: Parameters<ControlPlane['createCustomEndpoint']>[0]): CustomEndpoint {
    this.#own(spec.cluster)
    const { name } = spec
    this.#checkFree(this.#region.customEndpoint(name), this.customEndpoint(name) !== undefined, 'EndpointExists', name)
    return this.#region.createCustomEndpoint(spec)
  }

  modifyCustomEndpoint(name: string, change: Parameters<ControlPlane['modifyCustomEndpoint']>[1]): CustomEndpoint {
    return this.#region.modifyCustomEndpoint(this.#ownEndpoint(name), change)
  }

  deleteCustomEndpoint(name: string): CustomEndpoint {
    return this.#region.deleteCustomEndpoint(this.#ownEndpoint(name))
  }

  parameterGroupChanged(kind: GroupKind, group: string, needsReboot: boolean): void {
    this.#region.parameterGroupChanged(kind, group, needsReboot, this.#member)
  }

  provideAuthority(id: string): Promise<void> {
    return this.#region.provideAuthority(id)
  }

  /** The choice is for all clusters of the region. */
  setDefaultAuthority(id: string): void {
    if (this.isMember)
      refuse('AccessDenied', "Only the region's first account can choose the default certificate authority.")
    this.#region.setDefaultAuthority(id)
  }
}

/**
 * The commands of the control plane, which the region and each account have for the resources that they see. A command changes the
 * desired state in one transaction, and wakes the loop of the cluster (`cluster/reconcile/`), which carries the change out.
 */

import { randomUUID } from 'node:crypto'
import { addBacktrack, isBranchingFrom } from '../../cluster/decisions/backtrack.ts'
import { needsResizing } from '../../cluster/decisions/capacity-target.ts'
import { nextRun } from '../../cluster/decisions/decision.ts'
import { withUnsentPassword } from '../../cluster/decisions/pause.ts'
import { chooseMachine } from '../../cluster/decisions/placement.ts'
import { requestedFailover } from '../../cluster/decisions/requested-failover.ts'
import {
  type CustomEndpointChange,
  createCustomEndpoint,
  modifyCustomEndpoint,
  type NewCustomEndpoint,
} from '../../cluster/endpoints/custom-endpoints.ts'
import type { ClusterLoopDependencies } from '../../cluster/reconcile/cluster-loop.ts'
import type { ClusterLoops } from '../../cluster/reconcile/cluster-loops.ts'
import { sendMasterPassword } from '../../cluster/reconcile/cluster-passwords.ts'
import { recordDecision } from '../../cluster/reconcile/record-decision.ts'
import { resumeCluster } from '../../cluster/reconcile/resume-cluster.ts'
import { describeEndpoint } from '../../cluster/resource-descriptions.ts'
import { checkDeletable } from '../../cluster/volumes/cluster-deletion.ts'
import type { HistoryPoint } from '../../cluster/volumes/history-point.ts'
import { withLongerHistory } from '../../cluster/volumes/history-retention.ts'
import { withRestorePoint } from '../../cluster/volumes/restore-point.ts'
import { requirePresentVersion, requireUpgradable, requireVolume } from '../../cluster/volumes/volume-requirement.ts'
import type { RegionArchives } from '../../jobs/archives/region-archives.ts'
import { retainedPartAt } from '../../jobs/archives/retained-part.ts'
import type { BackupStores } from '../../jobs/snapshots/backup-stores.ts'
import type { RegionSnapshots } from '../../jobs/snapshots/region-snapshots.ts'
import { volumeName } from '../../protocol/lsn.ts'
import { ownerOf } from '../../records/accounts/owner.ts'
import {
  type Backtrack,
  type BranchPoint,
  type InstanceRecord,
  isRestoredFrom,
  type RestoredData,
} from '../../records/clusters/cluster-records.ts'
import type {
  Cluster,
  ClusterSpec,
  CustomEndpoint,
  Instance,
  InstanceSpec,
  RestoreSpec,
} from '../../records/clusters/descriptions.ts'
import { inheritedFrom, refuseDsqlData, withVersion } from '../../records/clusters/inherited.ts'
import {
  type Feature,
  featuresOf,
  kindOf,
  refusalOf,
  requireFeature,
  supports,
} from '../../records/clusters/kind-features.ts'
import { checkMemberDeletion, checkNewMember } from '../../records/clusters/multi-master-refusals.ts'
import {
  leastUsedZone,
  newBacktrack,
  newCluster,
  newInstance,
  withRestoredData,
} from '../../records/clusters/new-records.ts'
import {
  applyClusterPending,
  applyInstancePending,
  changeableStatuses,
  splitClusterChange,
  splitInstanceChange,
} from '../../records/clusters/settings-change.ts'
import { roleOf } from '../../records/clusters/writer-group.ts'
import type { ControlPlaneErrorCode } from '../../records/control-plane-error.ts'
import { refuse } from '../../records/control-plane-error.ts'
import type { EventKind } from '../../records/events/event-catalog.ts'
import { recordResourceEvent } from '../../records/events/resource-events.ts'
import { arnOf } from '../../records/names/arn.ts'
import { CLUSTER_INSTANCES_MAX, CLUSTERS_MAX } from '../../records/quotas.ts'
import type { GroupKind } from '../../records/resources/parameter-groups.ts'
import { moveTags } from '../../records/resources/tags.ts'
import type { ClusterChange } from '../../records/settings/cluster-settings.ts'
import type { InstanceChange } from '../../records/settings/instance-settings.ts'
import { withInheritedMonitoring, withMonitoringOf } from '../../records/settings/monitoring-settings.ts'
import type { CandidateHost } from '../../services/auto-scaling/reader-placement.ts'
import { AWS_AUTHORITIES } from '../../services/certificates/authority.ts'
import { createKey } from '../../system/crypto/certificates.ts'
import { measureCandidates } from './candidate-hosts.ts'
import { pinAuthorities } from './pinned-authorities.ts'
import { VisibleResources, type VisibleResourcesOptions } from './visible-resources.ts'

export interface ResourceCommandsOptions
  extends VisibleResourcesOptions,
    Pick<ClusterLoopDependencies, 'volumes' | 'databases'> {
  readonly backups: BackupStores
}

/** The parts that exist once in a region. */
export interface SharedParts {
  readonly loops: ClusterLoops
  readonly loopDependencies: ClusterLoopDependencies
  readonly snapshots: RegionSnapshots
  readonly archives: RegionArchives
  catchUp(volume: BranchPoint['volume']): Promise<void>
}

/** An instance that does not start may need another class, another parameter group or a reboot. */
const CHANGEABLE = ['available', 'failed', 'incompatible-parameters'] as const

/** Names are parts of host names, folders, processes and backups, so they are unique in the region. */
export const refuseForeignName = (code: ControlPlaneErrorCode, name: string): never =>
  refuse(code, `The identifier ${name} is used by another account of this region: choose another one.`)

export abstract class ResourceCommands extends VisibleResources {
  abstract readonly account: string
  protected abstract readonly shared: SharedParts
  readonly #options: ResourceCommandsOptions

  constructor(options: ResourceCommandsOptions) {
    super(options)
    this.#options = options
  }

  /** @param holder the cluster that has the name, or whose instance or endpoint has it */
  #checkNotForeign(name: string, holder: string | undefined, code: ControlPlaneErrorCode): void {
    const cluster = this.store.cluster(holder ?? '')
    if (cluster !== undefined && !this.sees(cluster)) refuseForeignName(code, name)
  }

  #newAddress(machine?: string): string {
    return this.#options.hosts.newAddress(this.store.addresses(), machine)
  }

  #event(kind: EventKind, of: 'cluster' | 'db', name: string, details?: Readonly<Record<string, string>>): void {
    recordResourceEvent(this, kind, of, name, details)
  }

  transaction<T>(body: () => T): T {
    return this.store.transaction(body)
  }

  // -------------------------------------------------------------- clusters

  refusalOf(cluster: string, feature: Feature): string | undefined {
    return refusalOf(this.findCluster(cluster), feature, this.#options.databases)
  }

  requireFeature(cluster: string, feature: Feature): void {
    requireFeature(this.findCluster(cluster), feature, this.#options.databases)
  }

  #checkNewCluster(name: string): void {
    this.#checkNotForeign(name, name, 'ClusterExists')
    if (this.store.cluster(name) !== undefined) refuse('ClusterExists', `DB Cluster ${name} already exists.`)
  }

  createCluster(spec: ClusterSpec): Cluster {
    return this.createClusterFrom(spec, null)
  }

  restoreCluster(spec: RestoreSpec, from: BranchPoint): Cluster {
    const whole = { ...spec, ...inheritedFrom(this.findCluster(from.cluster)) }
    return this.createClusterFrom(withVersion(whole, from), from)
  }

  restoreSnapshot(spec: RestoreSpec, name: string): Cluster {
    const { id, store, cluster } = this.shared.snapshots.available(name)
    const { hasData, engineVersion: dataVersion } = cluster
    const origin = { snapshot: name, id, store, foreign: null, hasData, dataVersion }
    return this.createClusterFrom({ ...inheritedFrom(cluster), ...spec }, null, origin)
  }

  get canEncrypt(): boolean {
    return supports(kindOf({}, this.#options.databases), 'encryption')
  }

  get hasBackupStore(): boolean {
    return this.#options.backups.isConfigured
  }

  restoreRetained(spec: RestoreSpec, resourceId: string, timeMs: number | null): Cluster {
    const { cluster, archive } = retainedPartAt(this.findRetained(resourceId), timeMs)
    const { name: snapshot, hasData } = cluster
    const origin = { snapshot, hasData, id: volumeName(archive.volume), store: archive.store, foreign: null }
    return this.createClusterFrom({ ...spec, ...inheritedFrom(cluster) }, null, { ...origin, archive: { timeMs } })
  }

  deleteRetained(resourceId: string): void {
    const ids = this.findRetained(resourceId).parts.map(({ archive }) => volumeName(archive.volume))
    if (this.store.clusters().some((cluster) => ids.some((id) => isRestoredFrom(cluster, id))))
      refuse('BackupState', `DBClusterAutomatedBackup ${resourceId} is the source of a restore that has not finished.`)
    this.shared.archives.delete(resourceId)
  }

  async atRestorePoint<T>(name: string, at: HistoryPoint | number | null, body: (point: BranchPoint) => T): Promise<T> {
    const record = this.findCluster(name)
    this.requireFeature(name, 'clones')
    if (record.keyProblem !== undefined) refuse('KeyNotAccessible', record.keyProblem.reason)
    if (!record.hasData) refuse('NotRestorable', `DB cluster ${name} has no data yet.`)
    if (at === null) await this.shared.catchUp(record.volume)
    return new Promise((resolve, reject) => {
      withRestorePoint(this.#options.volumes, record, at, async (point) => {
        resolve(body(point))
        await this.#untilBranched(point)
      }).catch(reject)
    })
  }

  /** The point must be kept until all volumes that start there exist. */
  async #untilBranched(point: BranchPoint): Promise<void> {
    while (this.store.clusters().some((each) => isBranchingFrom(each, point))) await this.shared.loops.nextChange()
  }

  /**
   * @param branchOf where the data starts; null: the cluster starts empty
   * @param restored the snapshot that the data comes from, and whether that contains a database
   */
  createClusterFrom(spec: ClusterSpec, branchOf: BranchPoint | null, restored?: RestoredData): Cluster {
    const { name } = spec
    const { databases, hosts } = this.#options
    this.#checkNewCluster(name)
    refuseDsqlData(spec)
    if (branchOf !== null || restored !== undefined) requireVolume(databases, 'clones and restored clusters')
    const others = this.store.clusters().filter(({ account, isTemporary }) => account === spec.account && !isTemporary)
    if (others.length >= CLUSTERS_MAX) refuse('ClusterQuota', `There are ${CLUSTERS_MAX} DB clusters.`)
    const record = newCluster(spec, branchOf, {
      volume: this.#options.volumes.newId(),
      readerAddress: this.#newAddress(),
    })
    if (kindOf(record) !== 'standard') requireVolume(databases, `${kindOf(record)} clusters`)
    if (hosts.machines().length > 1) requireFeature(record, 'severalHosts', databases)
    for (const feature of featuresOf(record.settings)) requireFeature(record, feature, databases)
    this.store.putCluster(restored === undefined ? record : withRestoredData(record, restored))
    this.#event('clusterCreated', 'cluster', name)
    this.shared.loops.wake(name)
    return this.describeCluster(record)
  }

  modifyCluster(name: string, change: ClusterChange, applyImmediately: boolean): Cluster {
    const { newName, masterPassword } = change
    for (const feature of featuresOf(change, this.findCluster(name))) this.requireFeature(name, feature)
    requireUpgradable(this.findCluster(name), change)
    const record = this.requireCluster(name, changeableStatuses(change))
    // Callers expect that the password is valid within moments, so the writer must be able to receive it.
    if (masterPassword !== undefined && record.writer !== null) this.requireInstance(record.writer)
    if (newName !== undefined && newName !== name) this.#checkNewCluster(newName)
    const { immediate, pending } = splitClusterChange(record, change)
    return this.transaction(() => {
      const changed = {
        ...(masterPassword === undefined
          ? record
          : { ...withUnsentPassword(record, this.store.instance(record.writer ?? '')), passwordChange: randomUUID() }),
        settings: { ...record.settings, ...immediate },
        masterPassword: masterPassword ?? record.masterPassword,
        pending,
      }
      const now = this.store.putCluster(withLongerHistory(record, changed, Date.now()))
      for (const each of withMonitoringOf(change, this.store.instancesOf(name))) this.store.putInstance(each)
      if (applyImmediately) this.applyPendingChanges(name)
      if (now.settings.parameterGroup !== record.settings.parameterGroup)
        this.needReboot('cluster', this.store.instancesOf(name))
      this.needReboot('cluster', needsResizing(record, now, this.store.instancesOf(name)))
      if (masterPassword !== undefined) {
        sendMasterPassword({ store: this.store, hosts: this.#options.hosts }, now)
        this.#event('clusterCredentialsReset', 'cluster', name)
      }
      if (newName !== undefined && newName !== name) this.#rename(name, newName)
      const after = this.findCluster(newName ?? name)
      this.shared.loops.wake(after.name)
      return this.describeCluster(after)
    })
  }

  /** Applies the changes that wait for the maintenance window. Some of them restart all instances. */
  applyPendingChanges(name: string): void {
    const record = this.findCluster(name)
    this.transaction(() => {
      this.store.putCluster(withLongerHistory(record, applyClusterPending(record), Date.now()))
      if (record.pending.engineVersion !== undefined) this.#event('clusterUpgradeStarted', 'cluster', name)
      if (record.pending.port === undefined) return
      for (const each of this.store.instancesOf(name)) this.store.putInstance(nextRun(each, 'modified', 'stop'))
    })
    if (record.pending.iamAuthentication !== undefined) void this.shared.loops.configureInstances(name)
    this.shared.loops.wake(name)
  }

  #rename(name: string, newName: string): void {
    const owner = ownerOf(this, this.store.database, this.findCluster(name))
    this.store.renameCluster(name, newName)
    moveTags(owner.database, arnOf(owner, 'cluster', name), arnOf(owner, 'cluster', newName))
    this.#event('clusterRenamed', 'cluster', newName, { from: name, to: newName })
    this.shared.loops.rename(name, newName)
    void this.shared.loops.configureInstances(newName)
  }

  deleteCluster(name: string, finalSnapshot: string | null = null, keepsBackups = false): Cluster {
    const record = this.findCluster(name)
    if (keepsBackups) this.requireFeature(name, 'backups')
    checkDeletable(this.store, record, finalSnapshot !== null || keepsBackups)
    return this.transaction(() => {
      if (finalSnapshot !== null) this.shared.snapshots.requestFinal(finalSnapshot, name)
      if (!keepsBackups) this.shared.archives.delete(record.resourceId)
      const now = this.store.putCluster({ ...record, stage: 'deleting' })
      this.#event('clusterDeleted', 'cluster', name)
      this.shared.loops.wake(name)
      return this.describeCluster(now)
    })
  }

  startCluster(name: string): Cluster {
    this.requireFeature(name, 'stop')
    this.requireCluster(name, ['stopped'])
    return this.startStoppedCluster(name, 'clusterStarted')
  }

  startStoppedCluster(name: string, event: 'clusterStarted' | 'clusterStartedAfterDays'): Cluster {
    return this.transaction(() => {
      const now = this.store.putCluster({ ...this.findCluster(name), wanted: 'running', stoppedMs: null })
      this.#event(event, 'cluster', name)
      for (const each of this.store.instancesOf(name)) this.store.putInstance(nextRun(each, 'started', 'kill'))
      this.shared.loops.wake(name)
      return this.describeCluster(now)
    })
  }

  stopCluster(name: string): Cluster {
    this.requireFeature(name, 'stop')
    const record = this.requireCluster(name)
    const now = this.store.putCluster({ ...record, wanted: 'stopped', stoppedMs: Date.now() })
    this.#event('clusterStopped', 'cluster', name)
    this.shared.loops.wake(name)
    return this.describeCluster(now)
  }

  resumeCluster(name: string, why: string): boolean {
    return resumeCluster(this.shared, this.findCluster(name), why)
  }

  failoverCluster(name: string, target: string | null): Cluster {
    this.requireFeature(name, 'failover')
    const cluster = this.requireCluster(name)
    const state = { cluster, instances: this.store.instancesOf(name), ...this.observer.observe() }
    const after = recordDecision(this.shared.loopDependencies, state, requestedFailover(state, target))
    this.shared.loops.wake(name)
    return this.describeCluster(after)
  }

  backtrackCluster(name: string, to: BranchPoint, toMs: number | null): Backtrack {
    this.requireFeature(name, 'backtrack')
    const record = this.requireCluster(name, ['available', 'stopped'])
    requirePresentVersion(name, to)
    const backtrack = newBacktrack(to, toMs, this.#options.volumes.newId())
    this.store.putCluster(addBacktrack(record, backtrack))
    this.shared.loops.wake(name)
    return backtrack
  }

  // -------------------------------------------------------------- instances

  /** Also refuses names that other instances will get. @param renamed the instance that gets the name */
  #checkNewInstance(name: string, renamed?: string): void {
    this.#checkNotForeign(name, this.store.instance(name)?.cluster, 'InstanceExists')
    const isTaken = this.store
      .instances()
      .some(
        (each) =>
          each.name === name || (each.name !== renamed && (each.renamingTo === name || each.pending.newName === name)),
      )
    if (isTaken) refuse('InstanceExists', `DB instance ${name} already exists.`)
  }

  measureHosts(cluster: string): Promise<readonly CandidateHost[]> {
    return measureCandidates(this.#options.hosts, this.store.instancesOf(this.findCluster(cluster).name))
  }

  createInstance(spec: InstanceSpec): Instance {
    const { name, cluster, zone } = spec
    // Tools create all instances of a restored cluster at once, and the first one may upgrade its data.
    const upgrading = this.findCluster(cluster).hasData ? [] : (['upgrading'] as const)
    const record = this.requireCluster(cluster, ['available', 'creating', 'failing-over', ...upgrading])
    this.#checkNewInstance(name)
    const others = this.store.instancesOf(cluster)
    checkNewMember(record, others)
    if (others.length > 0) this.requireFeature(cluster, 'moreInstances')
    if (others.length >= CLUSTER_INSTANCES_MAX)
      refuse('InstanceQuota', `DB cluster ${cluster} has ${CLUSTER_INSTANCES_MAX} DB instances.`)
    const { zones, hosts, databases } = this.#options
    const wanted = hosts.machines().length > 1 ? hosts.machines().find((each) => each.name === spec.machine) : undefined
    const chosen = wanted?.zone ?? zones.find((each) => this.region + each === zone) ?? leastUsedZone(zones, others)
    const placement = { machines: hosts.machines(), hasLocalData: databases !== undefined, cluster: record }
    const machine = wanted?.name ?? chooseMachine(placement, { name, cluster, zone: chosen }, this.store.instances())
    const instance = newInstance(withInheritedMonitoring(spec, record.settings), {
      zone: chosen,
      machine,
      address: this.#newAddress(machine),
    })
    return this.transaction(() => {
      this.store.putInstance(instance)
      // The first instance is the writer. Others may already wait for its data.
      if (record.writer === null && record.secondary === undefined)
        this.store.putCluster({ ...record, writer: name, term: record.term + 1 })
      this.shared.loops.wake(cluster)
      return this.describeInstance(instance)
    })
  }

  modifyInstance(name: string, change: InstanceChange, applyImmediately: boolean): Instance {
    const instance = this.requireInstance(name, CHANGEABLE)
    const { newName } = change
    if (newName !== undefined && newName !== name) this.#checkNewInstance(newName, name)
    const { immediate, pending } = splitInstanceChange(instance, change)
    const settings = { ...instance.settings, ...immediate }
    const hasNewGroup = settings.parameterGroup !== instance.settings.parameterGroup
    const pendingReboot = new Set<GroupKind>([...instance.pendingReboot, ...(hasNewGroup ? ['instance' as const] : [])])
    return this.transaction(() => {
      this.store.putInstance({ ...instance, settings, pending, pendingReboot: [...pendingReboot] })
      if (hasNewGroup) this.#event('instanceGroupChanged', 'db', name)
      if (applyImmediately && Object.keys(pending).length > 0) this.restartInstance(name, 'modified')
      this.shared.loops.wake(instance.cluster)
      return this.describeInstance(this.findInstance(name))
    })
  }

  deleteInstance(name: string): Instance {
    const instance = this.findInstance(name)
    if (instance.stage === 'deleting') refuse('InstanceState', `DB instance ${name} is being deleted already.`)
    checkMemberDeletion(this.findCluster(instance.cluster))
    const now = this.store.putInstance({ ...instance, stage: 'deleting' })
    this.shared.loops.wake(instance.cluster)
    return this.describeInstance(now)
  }

  rebootInstance(name: string, failover: boolean): Instance {
    const instance = this.requireInstance(name, CHANGEABLE)
    const cluster = this.findCluster(instance.cluster)
    if (failover && roleOf(cluster, name) === 'writer') this.failoverCluster(cluster.name, null)
    else this.restartInstance(name, 'rebooted')
    return this.describeInstance(this.findInstance(name))
  }

  /** Restarts an instance cleanly. @param reason `modified`: also applies its pending changes */
  restartInstance(name: string, reason: 'modified' | 'rebooted'): void {
    const instance = this.findInstance(name)
    this.transaction(() => {
      const changed = reason === 'modified' ? applyInstancePending(instance) : instance
      this.store.putInstance(nextRun(changed, reason, 'stop'))
      if (changed.hasNewClass) this.#event('instanceClassChanging', 'db', name)
      if (reason === 'rebooted') this.#event('instanceShutDown', 'db', name)
    })
    this.shared.loops.wake(instance.cluster)
  }

  // -------------------------------------------------------------- custom endpoints

  createCustomEndpoint(spec: NewCustomEndpoint): CustomEndpoint {
    this.requireFeature(spec.cluster, 'customEndpoints')
    if (spec.type === 'READER') this.requireFeature(spec.cluster, 'readerEndpoints')
    this.requireCluster(spec.cluster)
    this.#checkNotForeign(spec.name, this.store.endpoint(spec.name)?.cluster, 'EndpointExists')
    const record = createCustomEndpoint(this.store, spec, this.#newAddress())
    this.shared.loops.wake(spec.cluster)
    void this.shared.loops.configureInstances(spec.cluster)
    return describeEndpoint(record, this.#options.names)
  }

  modifyCustomEndpoint(name: string, change: CustomEndpointChange): CustomEndpoint {
    const { cluster, type } = this.findEndpoint(name)
    if (change.type === 'READER' && type !== 'READER') this.requireFeature(cluster, 'readerEndpoints')
    const now = modifyCustomEndpoint(this.store, name, change)
    this.shared.loops.wake(now.cluster)
    return describeEndpoint(now, this.#options.names)
  }

  deleteCustomEndpoint(name: string): CustomEndpoint {
    const record = this.findEndpoint(name)
    this.store.removeEndpoint(name)
    this.shared.loops.wake(record.cluster)
    return { ...describeEndpoint(record, this.#options.names), status: 'deleting' }
  }

  reconfigureInstances(cluster: string): Promise<void> {
    return this.shared.loops.configureInstances(cluster)
  }

  protected needReboot(kind: GroupKind, instances: readonly InstanceRecord[]): void {
    this.transaction(() => {
      for (const each of instances)
        this.store.putInstance({ ...each, pendingReboot: [...new Set([...each.pendingReboot, kind])] })
    })
  }

  // -------------------------------------------------------------- certificates

  /** Lets all instances trust what the authorities sign now. */
  async sendAuthorities(): Promise<void> {
    await Promise.all(this.store.clusters().map(({ name }) => this.shared.loops.configureInstances(name)))
  }

  setDefaultAuthority(id: string): void {
    pinAuthorities(this.store, this.authorities, () => true)
    this.authorities.setDefault(id)
  }

  async provideAuthority(id: string): Promise<void> {
    const keyType = AWS_AUTHORITIES.get(id)
    const exists = (): boolean => this.authorities.resolve(id).id === id
    if (keyType === undefined || exists()) return
    const key = await createKey(keyType)
    // Another request may have been faster.
    if (exists()) return
    // Settings may have this name from a deleted authority, or from another region.
    pinAuthorities(this.store, this.authorities, (setting) => setting === id)
    this.authorities.add(key, 1)
    await this.sendAuthorities()
  }
}

/**
 * A control plane without engines, for tests of the API. Each change takes effect after a short delay. It refuses the same
 * requests as `src/control/interface/control-plane.ts`.
 */
import { randomInt, randomUUID } from 'node:crypto'
import { DatabaseSync } from 'node:sqlite'
import type { StorageReport } from '../src/cluster/decisions/storage-space.ts'
import { RegionAccounts } from '../src/control/accounts/region-accounts.ts'
import type { ControlPlane } from '../src/control/interface/control-plane.ts'
import { ActivityStreams } from '../src/jobs/activity/activity-streams.ts'
import { type RetainedBackup, retainedBackups } from '../src/jobs/archives/retained-backups.ts'
import { createArchiveTable, deleteArchiveRecord, putArchiveRecord } from '../src/jobs/snapshots/archive-records.ts'
import { SnapshotControl } from '../src/jobs/snapshots/snapshot-control.ts'
import {
  createSnapshotTable,
  deleteSnapshotRecord,
  putSnapshotRecord,
  snapshotRecords,
} from '../src/jobs/snapshots/snapshot-records.ts'
import { describeSource } from '../src/jobs/snapshots/snapshot-source.ts'
import type { VolumeId } from '../src/protocol/lsn.ts'
import { accountId, createAccount } from '../src/records/accounts/account.ts'
import { type Owned, type Owner, ownedBy, ownerOf } from '../src/records/accounts/owner.ts'
import type { Backtrack, BranchPoint } from '../src/records/clusters/cluster-records.ts'
import type {
  Cluster,
  ClusterSpec,
  ClusterStatus,
  CustomEndpoint,
  Instance,
  InstanceSpec,
  InstanceStatus,
  LogFile,
  RestoreSpec,
} from '../src/records/clusters/descriptions.ts'
import { ControlPlaneError } from '../src/records/control-plane-error.ts'
import type { EventKind } from '../src/records/events/event-catalog.ts'
import { createEventTable, recordEvent } from '../src/records/events/event-log.ts'
import { arnOf } from '../src/records/names/arn.ts'
import { createNetworkTables } from '../src/records/network/network.ts'
import { createAssociatedRoleTable } from '../src/records/resources/associated-roles.ts'
import { createParameterGroupTables } from '../src/records/resources/parameter-groups.ts'
import { createSubnetGroupTable } from '../src/records/resources/subnet-groups.ts'
import { createTagTable, moveTags } from '../src/records/resources/tags.ts'
import type { ClusterChange } from '../src/records/settings/cluster-settings.ts'
import type { InstanceChange } from '../src/records/settings/instance-settings.ts'
import { createAlarmTables } from '../src/services/alarms/alarm-records.ts'
import {
  AWS_AUTHORITIES,
  type CertificateAuthorities,
  type CertificateAuthority,
} from '../src/services/certificates/authority.ts'
import { createIdentityTables } from '../src/services/iam/identity-records.ts'
import { createKeyTables } from '../src/services/keys/key-records.ts'
import { LogStore } from '../src/services/logs/log-store.ts'
import { createSecretTables } from '../src/services/secrets/secret-records.ts'
import { SecurityServices } from '../src/services/security-services.ts'
import { createAuthority, createKey, keyTypeOf } from '../src/system/certificates.ts'
import { MemoryExports } from './memory-exports.ts'
import { MemoryPasswords } from './memory-passwords.ts'
import { MemoryRootKey } from './memory-root-key.ts'

const CLUSTERS_MAX = 40
const ENDPOINTS_MAX = 5
const WEEK_MS = 7 * 86_400_000

const identifier = (prefix: string): string =>
  prefix + Array.from({ length: 26 }, () => randomInt(36).toString(36).toUpperCase()).join('')

interface State {
  readonly clusters: Map<string, Cluster>
  readonly instances: Map<string, Instance>
  readonly endpoints: Map<string, CustomEndpoint>
}

const copyOf = ({ clusters, instances, endpoints }: State): State => ({
  clusters: new Map(clusters),
  instances: new Map(instances),
  endpoints: new Map(endpoints),
})

const byName = <T extends { readonly name: string }>(items: ReadonlyMap<string, T>): T[] =>
  [...items.values()].sort((a, b) => (a.name < b.name ? -1 : 1))

const defined = <T extends object>(change: T): T =>
  Object.fromEntries(Object.entries(change).filter(([, value]) => value !== undefined)) as T

export interface MemoryOptions {
  /** The time until a change has taken effect. */
  readonly settleMs?: number
  readonly clustersMax?: number
  readonly now?: () => number
}

export class MemoryControlPlane implements ControlPlane {
  readonly region = 'local-1'
  readonly hash = 'k3j9x0q2m4zt'
  readonly zones = ['local-1a', 'local-1b', 'local-1c']
  readonly database = new DatabaseSync(':memory:')
  storage: StorageReport = { space: null, localFreeBytes: 2 ** 40 }
  readonly account: string
  readonly isMember = false
  readonly accounts: RegionAccounts
  /** Identifiers and certificates. */
  readonly authorityList: CertificateAuthority[]
  readonly authorities: CertificateAuthorities = {
    list: () => this.authorityList,
    resolve: (id) =>
      this.authorityList.find((each) => each.id === id) ??
      this.authorityList.find((each) => each.id === this.#defaultAuthority) ??
      this.authorityList[0]!,
    setDefault: (id) => {
      this.#defaultAuthority = id
    },
    add: (key, number) => {
      const { certificate } = createAuthority('Borealis tests', { nowMs: this.#now(), days: 1 }, key)
      const keyType = keyTypeOf(key)
      this.authorityList.push({ id: `rds-ca-${keyType}-g${number}`, keyType, certificate })
      return this.authorityList.at(-1)!
    },
  }
  /** The calls of `reconfigureInstances`. */
  readonly reconfigured: string[] = []
  readonly snapshots: SnapshotControl
  hasBackupStore = true
  canEncrypt = true
  readonly exports = new MemoryExports()
  readonly rootKey = new MemoryRootKey()
  /** Lets days pass for keys and secrets, but not for signatures. */
  securityAheadMs = 0
  readonly passwords = new MemoryPasswords(() => this.clusters())
  readonly security: SecurityServices
  /** The calls of `parameterGroupChanged`. */
  readonly groupChanges: { readonly kind: string; readonly group: string; readonly needsReboot: boolean }[] = []
  readonly logGroups = new LogStore(':memory:')
  readonly activityStreams: ActivityStreams
  /** What the activity streams asked for. */
  readonly activityChanges: { readonly cluster: string; readonly restarts: boolean }[] = []
  /** Log files by `INSTANCE:NAME`. */
  readonly logs = new Map<string, Buffer>()
  #defaultAuthority = ''
  #volumes = 0
  readonly #settleMs: number
  readonly #clustersMax: number
  readonly #now: () => number
  readonly #timers = new Set<NodeJS.Timeout>()
  #state: State = { clusters: new Map(), instances: new Map(), endpoints: new Map() }

  constructor({ settleMs = 20, clustersMax = CLUSTERS_MAX, now = Date.now }: MemoryOptions = {}) {
    this.#settleMs = settleMs
    this.#clustersMax = clustersMax
    this.#now = now
    createAccount(this.database, now())
    for (const migrate of [
      createParameterGroupTables,
      createSubnetGroupTable,
      createNetworkTables,
      createAlarmTables,
      createTagTable,
      createEventTable,
      createSnapshotTable,
      createArchiveTable,
      createAssociatedRoleTable,
      createIdentityTables,
      createKeyTables,
      createSecretTables,
    ])
      migrate(this.database)
    this.account = accountId(this.database)
    const onChange = (cluster: string, restarts: boolean) => void this.activityChanges.push({ cluster, restarts })
    this.activityStreams = new ActivityStreams({ database: this.database, onChange })
    const { rootKey } = this
    const securityNow = () => now() + this.securityAheadMs
    this.accounts = new RegionAccounts({
      region: this,
      newSecurity: (scope, keysOf) => {
        const store = { database: scope.database, transaction: <T>(body: () => T): T => this.transaction(body) }
        return new SecurityServices({ scope, store, rootKey, now: securityNow, keysOf }, this.passwords)
      },
      newLogGroups: () => new LogStore(':memory:'),
    })
    this.security = this.accounts.of(undefined).security
    const { certificate } = createAuthority('Borealis tests', { nowMs: now(), days: 1 })
    this.authorityList = [{ id: 'rds-ca-ecc256-g1', keyType: 'ecc256', certificate }]
    this.snapshots = new SnapshotControl({
      scope: this,
      database: this.database,
      transaction: (body) => this.transaction(body),
      findCluster: (name) => {
        const { pending: _, status: __, ...cluster } = this.#existingCluster(name, 'available', 'stopped', 'deleting')
        const kmsKey = cluster.storageKey?.kmsKey
        const state = { hasData: true, isRunning: true, volume: 1 as VolumeId }
        return { ...cluster, kmsKey, masterPassword: 'correct-horse', ...state }
      },
      store: () => 'memory',
      pin: async () => 1,
      unpin: async () => {},
      findForeign: async () => undefined,
      isInUse: () => false,
      progressOf: () => undefined,
      onChange: () => this.#later(() => this.#completeSnapshots()),
    })
  }

  #completeSnapshots(): void {
    for (const record of snapshotRecords(this.database)) {
      const { is } = record.state
      if (is === 'deleting') deleteSnapshotRecord(this.database, record.id)
      else if (is !== 'available') putSnapshotRecord(this.database, { ...record, state: { is: 'available' } })
    }
  }

  close(): void {
    for (const timer of this.#timers) clearTimeout(timer)
    this.database.close()
    this.logGroups.close()
  }

  transaction<T>(body: () => T): T {
    if (this.database.isTransaction) return body()
    const before = copyOf(this.#state)
    this.database.exec('BEGIN')
    try {
      const result = body()
      this.database.exec('COMMIT')
      return result
    } catch (error) {
      // SQLite has already rolled back if the disk is full.
      if (this.database.isTransaction) this.database.exec('ROLLBACK')
      this.#state = before
      throw error
    }
  }

  #later(change: () => void): void {
    const timer = setTimeout(() => {
      this.#timers.delete(timer)
      change()
    }, this.#settleMs)
    this.#timers.add(timer)
  }

  #ownerOf(cluster = ''): Owner {
    return ownerOf(this, this.database, this.cluster(cluster) ?? {})
  }

  /** @param owned the cluster, which may not exist yet or any more */
  #tell(
    kind: EventKind,
    type: 'cluster' | 'db',
    name: string,
    owned: Owned | undefined,
    details: Record<string, string> = {},
  ): void {
    const owner = ownerOf(this, this.database, owned ?? {})
    recordEvent(owner.database, this.#now(), kind, { name, arn: arnOf(owner, type, name) }, details)
  }

  clusters(): readonly Cluster[] {
    return byName(this.#state.clusters)
  }

  cluster(name: string): Cluster | undefined {
    return this.#state.clusters.get(name)
  }

  instances(): readonly Instance[] {
    return byName(this.#state.instances)
  }

  instancesOf(cluster: string): readonly Instance[] {
    return this.instances().filter((instance) => instance.cluster === cluster)
  }

  instance(name: string): Instance | undefined {
    return this.#state.instances.get(name)
  }

  customEndpoints(): readonly CustomEndpoint[] {
    return byName(this.#state.endpoints)
  }

  customEndpoint(name: string): CustomEndpoint | undefined {
    return this.#state.endpoints.get(name)
  }

  #existingCluster(name: string, ...statuses: readonly ClusterStatus[]): Cluster {
    const cluster = this.cluster(name)
    if (cluster === undefined) throw new ControlPlaneError('ClusterNotFound', `DBCluster ${name} not found.`)
    if (statuses.length > 0 && !statuses.includes(cluster.status))
      throw new ControlPlaneError(
        'ClusterState',
        `DB cluster ${name} is ${cluster.status}, not ${statuses.join(' or ')}.`,
      )
    return cluster
  }

  #existingInstance(name: string, ...statuses: readonly InstanceStatus[]): Instance {
    const instance = this.instance(name)
    if (instance === undefined) throw new ControlPlaneError('InstanceNotFound', `DBInstance ${name} not found.`)
    if (statuses.length > 0 && !statuses.includes(instance.status))
      throw new ControlPlaneError(
        'InstanceState',
        `Instance ${name} is ${instance.status}, not ${statuses.join(' or ')}.`,
      )
    return instance
  }

  #putCluster(cluster: Cluster): Cluster {
    this.#state.clusters.set(cluster.name, cluster)
    return cluster
  }

  #putInstance(instance: Instance): Instance {
    this.#state.instances.set(instance.name, instance)
    return instance
  }

  #settleCluster(
    name: string,
    status: ClusterStatus,
    then: (cluster: Cluster) => Cluster = (cluster) => cluster,
  ): void {
    this.#later(() => {
      const cluster = this.cluster(name)
      if (cluster !== undefined && cluster.status !== 'deleting') this.#putCluster({ ...then(cluster), status })
    })
  }

  #settleInstance(name: string, status: InstanceStatus, then: (instance: Instance) => Instance = (each) => each): void {
    this.#later(() => {
      const instance = this.instance(name)
      if (instance !== undefined && instance.status !== 'deleting') this.#putInstance({ ...then(instance), status })
    })
  }

  createCluster({ masterPassword: _, zones, storageKey, ...spec }: ClusterSpec): Cluster {
    if (this.cluster(spec.name)) throw new ControlPlaneError('ClusterExists', 'DB Cluster already exists')
    if (this.#state.clusters.size >= this.#clustersMax)
      throw new ControlPlaneError('ClusterQuota', `There are ${this.#clustersMax} clusters, which is the quota.`)
    const host = (prefix: string): string => `${spec.name}.${prefix}${this.hash}.${this.region}.rds.borealis.internal`
    const createdMs = this.#now()
    this.#settleCluster(spec.name, 'available')
    this.#tell('clusterCreated', 'cluster', spec.name, spec)
    return this.#putCluster({
      ...spec,
      resourceId: storageKey?.resourceId ?? identifier('cluster-'),
      storageKey: storageKey?.key ?? null,
      keyProblem: null,
      createdMs,
      status: 'creating',
      zones: zones ?? this.zones,
      pending: {},
      writerEndpoint: host('cluster-'),
      readerEndpoint: host('cluster-ro-'),
      earliestBacktrackMs: spec.settings.backtrackSeconds ? createdMs : null,
      hasShortBacktrackWindow: false,
      backtracks: [],
      volume: { bytesUsed: 0, earliestRestorableMs: createdMs, latestRestorableMs: createdMs },
      restartsMs: null,
    })
  }

  restoreCluster(spec: RestoreSpec, { cluster }: BranchPoint): Cluster {
    const { engine, engineVersion, masterUser, databaseName } = this.#existingCluster(cluster, 'available', 'stopped')
    return this.createCluster({ ...spec, engine, engineVersion, masterUser, databaseName, masterPassword: '' })
  }

  restoreSnapshot(spec: RestoreSpec, snapshot: string): Cluster {
    const { engine, engineVersion, masterUser, databaseName } = this.snapshots.available(snapshot).cluster
    return this.createCluster({ engineVersion, ...spec, engine, masterUser, databaseName, masterPassword: '' })
  }

  restoreRetained(spec: RestoreSpec, resourceId: string): Cluster {
    const { cluster } = this.#retained(resourceId)
    const { engine, engineVersion, masterUser, databaseName } = cluster
    return this.createCluster({ ...spec, engine, engineVersion, masterUser, databaseName, masterPassword: '' })
  }

  retainedBackups(): readonly RetainedBackup[] {
    return retainedBackups(this.database)
  }

  deleteRetained(resourceId: string): void {
    deleteArchiveRecord(this.database, this.#retained(resourceId).archive)
  }

  #retained(resourceId: string): RetainedBackup {
    const found = retainedBackups(this.database).find(({ cluster }) => cluster.resourceId === resourceId)
    if (found === undefined) throw new ControlPlaneError('BackupNotFound', `${resourceId} has no backup`)
    return found
  }

  #retain(cluster: Cluster): void {
    const { database } = this
    const source = {
      ...cluster,
      kmsKey: cluster.storageKey?.kmsKey,
      masterPassword: 'correct-horse',
      hasData: true,
      volume: 1 as VolumeId,
      isRunning: true,
    }
    putArchiveRecord(database, {
      ...ownedBy(cluster.account),
      ...{
        volume: ++this.#volumes as VolumeId,
        store: 'memory',
        cluster: describeSource({ database, scope: this }, source),
      },
      state: { is: 'ended', atMs: this.#now(), isDeleted: true },
      ...{ point: null, wantedBase: null, base: null, baseBytes: 0, logBytes: 0, verifiedMs: null },
      ...{ earliestMs: cluster.volume.earliestRestorableMs, latestMs: cluster.volume.latestRestorableMs },
    })
  }

  async atRestorePoint<T>(name: string, timeMs: number | null, body: (point: BranchPoint) => T): Promise<T> {
    const { volume } = this.#existingCluster(name, 'available', 'stopped')
    if (timeMs !== null && timeMs < (volume.earliestRestorableMs ?? 0))
      throw new ControlPlaneError('NotRestorable', `${name} had no data then.`)
    return body({ cluster: name, volume: 1 as VolumeId, lsn: 1 })
  }

  modifyCluster(name: string, change: ClusterChange, _applyImmediately: boolean): Cluster {
    const cluster = this.#existingCluster(name, 'available', 'stopped')
    const { newName, engineVersion: _version, upgradeGroups: _groups, masterPassword, ...settings } = defined(change)
    if (newName !== undefined && this.cluster(newName))
      throw new ControlPlaneError('ClusterExists', 'DB Cluster already exists')
    if (newName !== undefined) {
      this.#later(() => {
        const renamed = this.cluster(name)
        if (renamed === undefined) return
        this.#state.clusters.delete(name)
        this.#putCluster({ ...renamed, name: newName, status: 'available' })
        for (const instance of this.instancesOf(name)) this.#putInstance({ ...instance, cluster: newName })
        const owner = this.#ownerOf(newName)
        moveTags(owner.database, arnOf(owner, 'cluster', name), arnOf(owner, 'cluster', newName))
      })
    } else this.#settleCluster(name, cluster.status)
    const status = newName ? 'renaming' : masterPassword ? 'resetting-master-credentials' : cluster.status
    return this.#putCluster({ ...cluster, status, settings: { ...cluster.settings, ...settings } })
  }

  deleteCluster(name: string, finalSnapshot: string | null, keepsBackups = false): Cluster {
    const cluster = this.#existingCluster(name, 'available', 'stopped', 'creating')
    if (cluster.settings.deletionProtection) throw new ControlPlaneError('DeletionProtected', `${name} is protected.`)
    if (finalSnapshot !== null) this.snapshots.requestFinal(finalSnapshot, name)
    this.#later(() => {
      if (keepsBackups) this.#retain(cluster)
      this.#state.clusters.delete(name)
      this.#tell('clusterDeleted', 'cluster', name, cluster)
    })
    return this.#putCluster({ ...cluster, status: 'deleting' })
  }

  /** The keys of clusters are always usable here. */
  async checkKeys(): Promise<void> {}

  startCluster(name: string): Cluster {
    const cluster = this.#existingCluster(name, 'stopped')
    this.#settleCluster(name, 'available')
    for (const instance of this.instancesOf(name)) {
      this.#putInstance({ ...instance, status: 'starting' })
      this.#settleInstance(instance.name, 'available')
    }
    return this.#putCluster({ ...cluster, status: 'starting', restartsMs: null })
  }

  stopCluster(name: string): Cluster {
    const cluster = this.#existingCluster(name, 'available')
    this.#settleCluster(name, 'stopped')
    for (const instance of this.instancesOf(name)) {
      this.#putInstance({ ...instance, status: 'stopping' })
      this.#settleInstance(instance.name, 'stopped')
    }
    return this.#putCluster({ ...cluster, status: 'stopping', restartsMs: this.#now() + WEEK_MS })
  }

  failoverCluster(name: string, target: string | null): Cluster {
    const cluster = this.#existingCluster(name, 'available')
    const readers = this.instancesOf(name).filter(({ role }) => role === 'reader')
    const [first] = readers.toSorted((a, b) => a.settings.promotionTier - b.settings.promotionTier)
    const chosen = target ?? first?.name
    if (chosen === undefined)
      throw new ControlPlaneError('ClusterState', `Cluster ${name} has no reader to fail over to.`)
    this.#existingInstance(chosen, 'available')
    this.#settleCluster(name, 'available')
    this.#later(() => {
      for (const instance of this.instancesOf(name))
        this.#putInstance({ ...instance, role: instance.name === chosen ? 'writer' : 'reader' })
      this.#tell('failoverCompleted', 'cluster', name, cluster, { instance: chosen })
    })
    return this.#putCluster({ ...cluster, status: 'failing-over' })
  }

  backtrackCluster(name: string, { volume, lsn }: BranchPoint, toMs: number | null): Backtrack {
    const cluster = this.#existingCluster(name, 'available', 'stopped')
    const from = { volume, lsn }
    const backtrack: Backtrack = {
      id: randomUUID(),
      requestedMs: this.#now(),
      toMs,
      state: { is: 'branching', from, volume },
    }
    this.#settleCluster(name, 'available', (now) => ({
      ...now,
      backtracks: now.backtracks.map((each) => ({ ...each, state: { is: 'completed' } })),
    }))
    this.#putCluster({ ...cluster, status: 'backtracking', backtracks: [...cluster.backtracks, backtrack] })
    return backtrack
  }

  createInstance({ zone, ...spec }: InstanceSpec): Instance {
    const cluster = this.#existingCluster(spec.cluster)
    if (cluster.status === 'deleting')
      throw new ControlPlaneError('ClusterState', `DB cluster ${spec.cluster} is deleting.`)
    if (this.instance(spec.name)) throw new ControlPlaneError('InstanceExists', 'DB instance already exists')
    const others = this.instancesOf(spec.cluster)
    const host = `${spec.name}.${this.hash}.${this.region}.rds.borealis.internal`
    this.#settleInstance(spec.name, 'available', (instance) => ({
      ...instance,
      endpoint: { host, port: cluster.settings.port },
      certificateValidUntilMs: this.#now() + WEEK_MS,
    }))
    this.#tell('instanceCreated', 'db', spec.name, cluster)
    return this.#putInstance({
      ...spec,
      resourceId: identifier('db-'),
      createdMs: this.#now(),
      status: 'creating',
      role: others.length === 0 ? 'writer' : 'reader',
      zone: zone ?? this.zones[others.length % this.zones.length] ?? '',
      engine: cluster.engine,
      engineVersion: cluster.engineVersion,
      pending: {},
      parameterStatus: 'in-sync',
      clusterParameterStatus: 'in-sync',
      problems: [],
      endpoint: null,
      certificateValidUntilMs: null,
      lagMs: others.length === 0 ? null : 7,
      connections: 3,
      activity: null,
    })
  }

  modifyInstance(name: string, change: InstanceChange, applyImmediately: boolean): Instance {
    const instance = this.#existingInstance(name, 'available', 'stopped')
    const { newName, instanceClass, ...settings } = defined(change)
    if (newName !== undefined && this.instance(newName))
      throw new ControlPlaneError('InstanceExists', 'DB instance already exists')
    const changed = { ...instance, settings: { ...instance.settings, ...settings } }
    if (newName === undefined && instanceClass === undefined) return this.#putInstance(changed)
    const pending = { ...instance.pending, ...(newName && { newName }), ...(instanceClass && { instanceClass }) }
    if (applyImmediately && newName !== undefined) {
      this.#later(() => {
        this.#state.instances.delete(name)
        this.#putInstance({ ...changed, name: newName, status: 'available' })
        const owner = this.#ownerOf(instance.cluster)
        moveTags(owner.database, arnOf(owner, 'db', name), arnOf(owner, 'db', newName))
      })
      return this.#putInstance({ ...changed, pending, status: 'renaming' })
    }
    if (!applyImmediately) return this.#putInstance({ ...changed, pending })
    this.#settleInstance(name, 'available', (each) => ({
      ...each,
      pending: {},
      settings: { ...each.settings, instanceClass: instanceClass ?? each.settings.instanceClass },
    }))
    return this.#putInstance({ ...changed, pending, status: 'modifying' })
  }

  deleteInstance(name: string): Instance {
    const instance = this.#existingInstance(name)
    if (instance.status === 'deleting')
      throw new ControlPlaneError('InstanceState', `Instance ${name} is already being deleted.`)
    const cluster = this.cluster(instance.cluster)
    this.#later(() => {
      this.#state.instances.delete(name)
      this.#tell('instanceDeleted', 'db', name, cluster)
    })
    return this.#putInstance({ ...instance, status: 'deleting' })
  }

  rebootInstance(name: string, _failover: boolean): Instance {
    const instance = this.#existingInstance(name, 'available')
    this.#settleInstance(name, 'available', (each) => ({
      ...each,
      parameterStatus: 'in-sync',
      clusterParameterStatus: 'in-sync',
    }))
    return this.#putInstance({ ...instance, status: 'rebooting' })
  }

  createCustomEndpoint(
    spec: Pick<CustomEndpoint, 'name' | 'cluster' | 'type' | 'staticMembers' | 'excludedMembers'>,
  ): CustomEndpoint {
    this.#existingCluster(spec.cluster, 'available')
    const others = this.customEndpoints().filter(({ cluster }) => cluster === spec.cluster)
    if (others.length >= ENDPOINTS_MAX)
      throw new ControlPlaneError(
        'EndpointQuota',
        `The cluster has ${ENDPOINTS_MAX} custom endpoints, which is the quota.`,
      )
    const endpoint: CustomEndpoint = {
      ...spec,
      resourceId: identifier('cluster-endpoint-'),
      host: `${spec.name}.cluster-custom-${this.hash}.${this.region}.rds.borealis.internal`,
      status: 'creating',
    }
    this.#state.endpoints.set(spec.name, endpoint)
    this.#later(() => this.#state.endpoints.set(spec.name, { ...endpoint, status: 'available' }))
    return endpoint
  }

  modifyCustomEndpoint(
    name: string,
    change: Partial<Pick<CustomEndpoint, 'type' | 'staticMembers' | 'excludedMembers'>>,
  ): CustomEndpoint {
    const endpoint = this.customEndpoint(name)
    if (endpoint === undefined) throw new ControlPlaneError('EndpointNotFound', `DBClusterEndpoint ${name} not found.`)
    const changed = { ...endpoint, ...defined(change) }
    this.#state.endpoints.set(name, changed)
    return changed
  }

  deleteCustomEndpoint(name: string): CustomEndpoint {
    const endpoint = this.customEndpoint(name)
    if (endpoint === undefined) throw new ControlPlaneError('EndpointNotFound', `DBClusterEndpoint ${name} not found.`)
    this.#later(() => this.#state.endpoints.delete(name))
    return { ...endpoint, status: 'deleting' }
  }

  parameterGroupChanged(kind: 'cluster' | 'instance', group: string, needsReboot: boolean): void {
    this.groupChanges.push({ kind, group, needsReboot })
  }

  async provideAuthority(id: string): Promise<void> {
    const keyType = AWS_AUTHORITIES.get(id)
    if (keyType !== undefined && this.authorities.resolve(id).id !== id)
      this.authorities.add(await createKey(keyType), 1)
  }

  setDefaultAuthority(id: string): void {
    this.authorities.setDefault(id)
  }

  async reconfigureInstances(cluster: string): Promise<void> {
    this.reconfigured.push(cluster)
  }

  async logFiles(instance: string): Promise<readonly LogFile[]> {
    this.#existingInstance(instance)
    const prefix = `${instance}:`
    return [...this.logs]
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, bytes]) => ({ name: key.slice(prefix.length), bytes: bytes.length, writtenMs: this.#now() }))
  }

  async readLogFile(instance: string, name: string, offset: number, length: number): Promise<Uint8Array> {
    const bytes = this.logs.get(`${instance}:${name}`)
    if (bytes === undefined) throw new ControlPlaneError('LogFileNotFound', `There is no log file ${name}.`)
    return bytes.subarray(offset, offset + length)
  }
}

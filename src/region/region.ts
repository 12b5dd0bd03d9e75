/**
 * The region: it connects hosts, storage, the control plane, endpoints and the API. It starts all of them, and stops them one
 * after the other: instances first, as they need storage to stop. Whatever a killed region has left running continues
 * undisturbed.
 */

import { once } from 'node:events'
import { chmodSync } from 'node:fs'
import { AWS_SERVICES } from '../api/aws-services.ts'
import { ApiServer } from '../api/server.ts'
import { shouldRun } from '../cluster/decisions/key-problem.ts'
import { moveBalancer } from '../cluster/endpoints/custom-endpoints.ts'
import { moveProxyEndpoint } from '../cluster/endpoints/pool-endpoints.ts'
import { describeDecisionsTo } from '../cluster/events/decision-events.ts'
import { StatusExchange } from '../cluster/global-clusters/status-exchange.ts'
import { startSampling } from '../cluster/metric-sampler.ts'
import { EngineParameters } from '../cluster/parameters/engine-parameters.ts'
import { RequestParameters } from '../cluster/parameters/request-parameters.ts'
import type { HoldPools } from '../cluster/pools/pool-holds.ts'
import { EndpointPublisher } from '../cluster/reconcile/endpoint-publisher.ts'
import { InstanceObserver } from '../cluster/reconcile/instance-observer.ts'
import { StartRequests } from '../cluster/reconcile/start-requests.ts'
import { StorageLeases } from '../cluster/reconcile/storage-leases.ts'
import { TopologyUpdates } from '../cluster/topology.ts'
import { ReleasedVolumes } from '../cluster/volumes/released-volumes.ts'
import { StorageMaintenance } from '../cluster/volumes/storage-maintenance.ts'
import { regionConsole } from '../console/region-console.ts'
import type { RegionOperator } from '../console/service/operator-operations.ts'
import { deleteExpiredBranches } from '../control/branches.ts'
import { CertificateUpkeep } from '../control/certificate-upkeep.ts'
import { MaintenanceMode } from '../control/maintenance-mode.ts'
import { MissedSettings } from '../control/missed-settings.ts'
import { RegionControl } from '../control/region-control.ts'
import type { EndpointNamespace } from '../gateway/endpoint-name.ts'
import { runExportProcess } from '../host/export-process.ts'
import { historyFile } from '../host/history-files.ts'
import type { Home } from '../host/home/home.ts'
import { Hosts } from '../host/hosts.ts'
import { Machines } from '../host/machines.ts'
import { ipAddressOf } from '../host/peers/host-addresses.ts'
import { readMembership } from '../host/peers/membership.ts'
import type { RemoteAgent } from '../host/remote/remote-agent.ts'
import { readHostStage } from '../instance/failure-detection/host-stage.ts'
import { ActivityDelivery } from '../jobs/activity/activity-delivery.ts'
import { configuredTarget } from '../jobs/activity/configured-target.ts'
import { NotificationDelivery } from '../jobs/notifications/notification-delivery.ts'
import { BackupStores, configuredStore } from '../jobs/snapshots/backup-stores.ts'
import type { CopyCount } from '../protocol/group.ts'
import { accountId } from '../records/accounts/account.ts'
import { ControlStore } from '../records/clusters/control-store.ts'
import { globalOfCluster } from '../records/global/global-table.ts'
import { singleMachine } from '../records/machines/machine-records.ts'
import { enforceInNewHome } from '../records/machines/network-mode.ts'
import { fullPairs } from '../records/regions/paired-regions.ts'
import { parameterFamily } from '../records/resources/parameter-family.ts'
import { Authority } from '../services/certificates/authority.ts'
import { InsightsDelivery } from '../services/insights/insights-delivery.ts'
import { LogExports } from '../services/logs/log-exports.ts'
import { LogStore } from '../services/logs/log-store.ts'
import { notificationSettings } from '../services/notifications/notification-settings.ts'
import { nodeOptionsFrom } from '../storage/context/node-options.ts'
import { within } from '../system/time/within.ts'
import { messageOf, UserError } from '../system/user-error.ts'
import { RegistryFile } from '../volume/registry/real-registry-file.ts'
import { type Fleet, openFleet } from '../volume/tcp-fleet.ts'
import { FailureDetection } from './agents/failure-detection.ts'
import { HostUpdates } from './agents/host-updates.ts'
import { apiUrlOf, cannotListen } from './api/api-address.ts'
import { ApiCallLog } from './api/api-call-log.ts'
import { apiCertificate } from './api/api-certificate.ts'
import { DatabaseServers } from './api/database-servers.ts'
import { serveSqlRequests } from './api/sql-services.ts'
import { measureBackups } from './backup/backup-report.ts'
import { RecordsBackup } from './backup/records-backup.ts'
import { StoreChecks } from './backup/store-checks.ts'
import { figuresOf } from './cross-region/etcd-status.ts'
import { EndpointHosts } from './endpoints/endpoint-hosts.ts'
import { GlobalEndpoints } from './endpoints/global-endpoints.ts'
import { regionNamespace } from './endpoints/region-names.ts'
import { apiCloner } from './history/api-cloner.ts'
import { PastServers } from './history/past-servers.ts'
import { TableComparisons } from './history/table-comparisons.ts'
import { IamLogins } from './logins/iam-logins.ts'
import { LoginListener } from './logins/login-listener.ts'
import { agentWithBarrier, registryWithBarrier, targetWithBarrier } from './managers/barriers.ts'
import { RegionNetwork } from './network/region-network.ts'
import { ForwardedWrites } from './pairing/forwarded-writes.ts'
import { PairedLinks } from './pairing/paired-links.ts'
import { Pairing } from './pairing/pairing.ts'
import { RegionPauses } from './pausing/region-pauses.ts'
import { RegionPools } from './pools/region-pools.ts'
import { RegionMaintenance } from './region-maintenance.ts'
import type { RegionOptions } from './region-options.ts'
import { RegionSecrets } from './region-secrets.ts'
import { followerStarter } from './secondaries/follower-process.ts'
import { dsqlClustersOf, dsqlFiguresOf } from './status/dsql-report.ts'
import { globalsOf } from './status/global-report.ts'
import { measureHosts } from './status/host-figures.ts'
import { measureOwnHost } from './status/own-host-figures.ts'
import { poolStatuses } from './status/pool-report.ts'
import { RegionInspector } from './status/region-inspector.ts'
import { chooseCopies, keepsSpare } from './storage/copies.ts'
import { RecordFormats } from './storage/record-formats.ts'
import { RegionStorage } from './storage/region-storage.ts'
import { ZONES } from './storage/storage-layout.ts'
import type { StorageZones } from './storage/storage-zones.ts'

/** Clusters whose KMS does not answer in time start later. All others wait for it. */
const KEY_ANSWER_MS_MAX = 3000

/** Leaves most of a container's stop timeout of 60 s to the engines. */
const FLUSH_MS_MAX = 20_000
/** A request to an unresponsive store takes minutes to fail. The next start repeats it. */
const UPLOAD_STOP_MS_MAX = 2000

export type RegionState = 'starting' | 'running' | 'stopping' | 'stopped'

export class Region {
  readonly home: Home
  /** @see RegionOptions.agent */
  readonly agent: RemoteAgent
  readonly names: EndpointHosts
  /** undefined on a single machine. */
  readonly hostUpdates: HostUpdates | undefined
  readonly store: ControlStore
  readonly fleet: Fleet
  readonly machines: Machines
  readonly hosts: Hosts
  readonly failureDetection: FailureDetection
  readonly maintenanceMode: MaintenanceMode
  readonly zones: StorageZones
  readonly storageNodes: RegionStorage
  readonly recordFormats: RecordFormats
  readonly control: RegionControl
  readonly storage: StorageMaintenance
  readonly backups: BackupStores
  readonly recordsBackup: RecordsBackup
  readonly storeChecks: StoreChecks
  readonly authority: Authority
  readonly certificates: CertificateUpkeep
  readonly endpoints: EndpointPublisher
  readonly links: PairedLinks
  readonly pairing: Pairing
  readonly globalEndpoints: GlobalEndpoints
  readonly network: RegionNetwork
  readonly past: PastServers
  readonly comparisons: TableComparisons
  readonly pauses: RegionPauses
  readonly pools: RegionPools
  /** Holds instances in the pools of this region, and in those of secondaries that forward writes to them. */
  readonly holdPools: HoldPools
  readonly secrets: RegionSecrets
  /** The console's way to the commands, which depend on this class. The process that serves them sets it. */
  operator: RegionOperator = () => Promise.reject(new UserError('the region is starting: try again in a moment'))
  readonly #options: RegionOptions
  readonly #registry: RegistryFile
  readonly #topology: TopologyUpdates
  readonly #maintenance: RegionMaintenance
  readonly #notifications: NotificationDelivery
  readonly parameters: EngineParameters
  readonly #calls: ApiCallLog
  readonly #loginListener: LoginListener
  readonly #logins: IamLogins
  readonly #stopped = new AbortController()
  #api: ApiServer | undefined
  #stopSampling = (): void => {}
  #state: RegionState = 'starting'

  private constructor(
    options: RegionOptions,
    ownRegistry: RegistryFile,
    store: ControlStore,
    space: EndpointNamespace,
    secrets: RegionSecrets,
    copies: CopyCount,
  ) {
    const { home, agent, databases, memoryMib, nodeSettings, replica, say } = options
    const barrier = replica?.barrier
    const registry = registryWithBarrier(ownRegistry, barrier)
    this.#options = options
    this.#registry = ownRegistry
    this.home = home
    this.store = store
    this.secrets = secrets
    const { database } = store
    const logError = (what: string, error: unknown): void => say(`${what}: ${messageOf(error)}`)

    // Each part gets only parts from above it. Where an earlier part needs a later one, the later one subscribes to it.
    // Hosts and storage.
    const single = singleMachine(database)
    const { connect, ...members } = options.machines ?? {
      self: single.name,
      machines: [single],
      connect: () => agent,
    }
    const machines = new Machines({
      ...members,
      connect: (...machine) => agentWithBarrier(connect(...machine), barrier),
    })
    const ownStage = readHostStage(home.root)
    const detection = new FailureDetection({ database, machines, ownStage, hasLeases: replica !== undefined, say })
    this.failureDetection = detection
    const pastMachines = new Map<string, string>()
    const hosts = new Hosts({
      machines: options.instanceMachines ?? machines,
      machineOf: (name) => store.machineOf(name) ?? pastMachines.get(name),
      records: store,
      checkStart: (machine) => detection.checkStart(machine).then(() => this.network.beforeStart()),
      say,
    })
    // The only host's agent is being restarted, or stalls: a failover would not help.
    const missesReports = (): boolean => machines.list().length === 1 && agent.isQuiet
    const observer = new InstanceObserver(hosts, missesReports, () => detection.timeouts)
    const fleet = openFleet(registry)
    const { volumes } = fleet
    const storageNodes = new RegionStorage({ registry, fleet, machines, copies, settings: nodeSettings, say })
    const { zones } = storageNodes
    const pairedRegions = () => fullPairs(database)
    this.recordFormats = new RecordFormats({ registry, hasSeveralHosts: replica !== undefined, pairedRegions, say })
    const released = new ReleasedVolumes(fleet, say)
    const records = { store, region: space.region, account: accountId(database) }
    this.maintenanceMode = new MaintenanceMode({ records, hosts, say })
    const storage = new StorageMaintenance({
      ...{ home, records, volumes, say },
      scarceBytes: nodeOptionsFrom(nodeSettings).scarceBytes,
      hostCount: () => machines.list().length,
      backups: () => this.control.archives.history,
    })

    // What instances are started with.
    const authority = new Authority(home, database)
    secrets.onOpen(() => authority.sealKeys())
    const parameters = new EngineParameters(home.root)
    const listener = new LoginListener({ home, machines, database, authority, say })
    const iamLoginPort = (): Promise<number> => listener.port()
    const leases = new StorageLeases({ store, machines, hasLocalData: databases !== undefined })
    const hostAddresses = (): string[] => machines.list().map(({ address }) => address)
    const startRequests = new StartRequests({
      store,
      authority,
      parameters,
      leases,
      names: space,
      memoryMib,
      iamLoginPort,
      hostAddresses,
      hostMemoryBytesOf: (instance) => hosts.memoryBytesOf(instance),
    })
    const pools = new RegionPools({ store, machines, observer, authority, names: space, iamLoginPort, say })
    this.pools = pools

    // The control plane.
    const links = new PairedLinks({
      ...records,
      home,
      authority,
      barrier,
      say,
      names: space,
      machines: replica && machines,
      agents: machines,
      writeCall: (line) => this.#calls.write(line),
    })
    this.links = links
    this.pairing = new Pairing(links, database, say)
    const backups = new BackupStores({
      home,
      database,
      region: space.hash,
      configured: configuredStore(),
      manager: replica,
    })
    const control = new RegionControl({
      store,
      backups,
      hosts,
      observer,
      startRequests,
      pools,
      volumes,
      released,
      databases,
      logError,
      links,
      services: AWS_SERVICES,
      endpointsPublished: () => this.endpoints.published(),
      giveKeys: (keys) => storageNodes.keys.sendToAnswering({ keys }),
      zones: ZONES,
      authorities: authority,
      names: space,
      storage: () => storage.report,
      runExport: async (run) => {
        await barrier?.()
        return runExportProcess(home, run)
      },
      startFollower: followerStarter(home, barrier),
      startCopy: async (copy) =>
        (await import('./dsql-copies/copy-process.ts')).startCopyProcess(
          { ...records, home, authority, barrier },
          copy,
        ),
      rootKey: secrets.rootKey,
      externalKey: secrets.externalKey,
      onDecision: describeDecisionsTo(say),
      logGroups: new LogStore(historyFile(home, { kind: 'log-groups' })),
      newLogGroups: (member) => new LogStore(historyFile(home, { kind: 'log-groups', member })),
      metrics: (member) => ({ path: historyFile(home, { kind: 'metrics', member }), logError }),
    })

    // What follows the control plane.
    const { accounts, security } = control
    const logExports = new LogExports({ store, hosts, logsOf: (member) => accounts.of(member).logGroups, logError })
    const activity = new ActivityDelivery({
      scope: control,
      store,
      hosts,
      logError,
      streams: control.activityStreams,
      dataKeys: security.dataKeys,
      target: targetWithBarrier(configuredTarget(home.activityStreams), barrier),
      isAvailable: (instance) => control.isAvailable(instance),
    })
    for (const reader of [logExports, activity]) control.loops.beforeRemoval((instance) => reader.finish(instance))
    // Buckets and functions belong to the first account.
    serveSqlRequests({ home, store, hosts, identities: security.identities, region: space.region, barrier })
    const recordOf = (id: string) => globalOfCluster(store.database, id)
    const statuses = new StatusExchange({ links, region: space.region, recordOf })
    const topology = new TopologyUpdates(control, hosts, space, statuses)
    this.#logins = new IamLogins({ listener, control, pools, names: space, hostAddresses, barrier, say })
    this.past = new PastServers({
      home,
      machines,
      machineByName: pastMachines,
      control,
      hosts,
      startRequests,
      volumes,
      say,
    })
    this.comparisons = new TableComparisons(home, this.stopped)
    this.network = new RegionNetwork({
      control,
      hosts,
      machines,
      past: this.past,
      hasRelays: replica !== undefined,
      ipAddressOf: (machine) => ipAddressOf(home, machine),
      onChange: () => pools.updateProxies(),
      say,
    })
    this.names = new EndpointHosts({ home, machines, namespace: space, places: options.names, say })
    this.pauses = new RegionPauses({ control, machines, hosts, startRequests, say })
    this.endpoints = new EndpointPublisher({
      control,
      names: this.names,
      isForwarding: (each) => pools.isForwarding(each),
    })
    this.globalEndpoints = new GlobalEndpoints({ control, machines, endpoints: this.endpoints })
    this.holdPools = new ForwardedWrites({ control, links, pools }).hold
    control.loops.holdPoolsWith(this.holdPools)
    this.certificates = new CertificateUpkeep({ control, authority, startRequests })
    this.#maintenance = new RegionMaintenance({
      certificates: this.certificates,
      insights: new InsightsDelivery({ region: control.regionInsights, accounts, logError }),
      maintenanceMode: this.maintenanceMode,
      recordFormats: this.recordFormats,
      missedSettings: replica && new MissedSettings({ machines, hosts, control }),
      control,
      hosts,
      observer,
      zones,
      fleet,
      released,
      storage,
      storageNodes,
      topology,
      logExports,
      activity,
      secrets,
      say,
    })
    this.#notifications = new NotificationDelivery({
      database,
      accounts,
      settings: notificationSettings(),
      barrier,
      say,
    })
    this.#calls = new ApiCallLog(home, say)
    this.recordsBackup = new RecordsBackup({
      ...{ home, database, backups, keys: security.keys, names: space, say },
      hasVolumes: databases === undefined,
      hasSeveralHosts: replica !== undefined,
      copies: () => storageNodes.copies,
    })

    this.agent = agent
    this.zones = zones
    this.machines = machines
    this.hosts = hosts
    this.fleet = fleet
    this.storageNodes = storageNodes
    this.storage = storage
    this.authority = authority
    this.parameters = parameters
    this.#loginListener = listener
    this.backups = backups
    this.storeChecks = new StoreChecks({
      database,
      machines,
      region: space.hash,
      isConfigured: backups.isConfigured,
      say,
    })
    this.control = control
    this.#topology = topology
    this.hostUpdates = readMembership(home) && new HostUpdates(this, say)
    hosts.onAddressInUse((address) => this.#moveEndpoint(address))
  }

  /** The home exists, and its lock is held for this region. @throws UserError */
  static async open(options: RegionOptions): Promise<Region> {
    const { home, say } = options
    const registry = RegistryFile.open(home.registry)
    chmodSync(home.registry, 0o600)
    const store = ControlStore.open(home.control)
    options.replica?.follow(store.database)
    enforceInNewHome(store)
    const copies = await chooseCopies(registry, options.copies)
    const space = await regionNamespace(registry, options.names)
    const secrets = new RegionSecrets({ home, store, region: space.region, say })
    await secrets.open(KEY_ANSWER_MS_MAX)
    return new Region(options, registry, store, space, secrets, copies)
  }

  /** @see RegionOptions.databases */
  get databases(): string | undefined {
    return this.#options.databases
  }

  /** Whether clusters get automated backups. */
  get hasBackups(): boolean {
    return this.backups.isConfigured && this.databases === undefined
  }

  /** Aborts when the region begins to stop. */
  get stopped(): AbortSignal {
    return this.#stopped.signal
  }

  get state(): RegionState {
    return this.#state
  }

  // -------------------------------------------------------------- starting

  /**
   * Resolves when storage is ready and the instances are being started.
   * @param createsInstance whether an instance will be created after that
   */
  async start(createsInstance: boolean): Promise<void> {
    await this.#prepareHost()
    if (this.#stopped.signal.aborted) return
    this.hostUpdates?.start()
    this.failureDetection.start(this.#stopped.signal)
    try {
      await this.control.checkKeys(KEY_ANSWER_MS_MAX)
    } catch (error) {
      // For example, the disk is too full to record a change. It is repeated regularly.
      this.#options.say(`keys of clusters: ${messageOf(error)}`)
    }
    const storage = this.storageNodes.start(this.#isWriterMissing())
    const stopped = once(this.#stopped.signal, 'abort')
    const adopted = [...this.hosts.seen().values()].filter(({ phase }) => phase === 'running').length
    if (adopted > 0 && this.#options.replica === undefined)
      this.#options.say(`${adopted} instances of a region that was killed continue to run`)
    else if (createsInstance || this.store.clusters().some(({ wanted }) => wanted === 'running'))
      await this.agent.request('prepareInstance', {})
    // The API is available while storage is still starting.
    await this.#serveApi()
    const ownApi = 'socket' in this.#options.api ? null : this.api
    if (!this.#stopped.signal.aborted) this.network.start(ownApi)
    this.#notifications.start(apiUrlOf(ownApi))
    void this.#prepareParameters()
    await Promise.race([storage, stopped])
    if (this.#state !== 'starting') return
    this.#state = 'running'
    this.#maintenance.start()
    this.#topology.start()
    if (!this.zones.areAllStarted) this.#startZonesAfterWriters()
    // Before their instances are started.
    deleteExpiredBranches(this.control, Date.now())
    this.control.masker.removeUnused()
    this.control.start()
    this.recordsBackup.start()
    this.links.start(this.control.security.storageKeys)
    this.pauses.start()
    this.storeChecks.start()
    void this.past.removeLeft()
    this.#logins.resume()
    await Promise.race([this.names.untilKnown(), stopped])
    if (this.#stopped.signal.aborted) return
    this.pools.start(this.control, this.endpoints, this.network)
    // After the first instances, as the programs that start would slow each other down.
    await this.endpoints.start()
  }

  async #prepareHost(): Promise<void> {
    const { nodeSettings } = this.#options
    await this.agent.request('prepareHost', { keepsSpare: keepsSpare(this.storageNodes.copies), nodeSettings })
  }

  /** Loads the parameters of engines while storage starts. If that fails, the start of an instance tries again and reports it. */
  async #prepareParameters(): Promise<void> {
    const clusters = this.store.clusters().filter(shouldRun)
    await Promise.allSettled(clusters.map(async (cluster) => this.parameters.definitions(parameterFamily(cluster))))
  }

  async #serveApi(): Promise<void> {
    const { accounts } = this.control
    const { api: listen } = this.#options
    this.#stopSampling = startSampling(this.control, (member) => accounts.of(member).metrics)
    const { service, files } = regionConsole(this.control.region, {
      inspector: new RegionInspector(this),
      cloner: apiCloner(this.control, this.stopped),
      operator: () => this.operator(),
    })
    const secureContext = apiCertificate(this.authority, () => this.machines.list().map(({ address }) => address))
    try {
      this.#api = await ApiServer.start({
        plane: this.control,
        accounts,
        services: [...AWS_SERVICES, service],
        links: this.links,
        files,
        secureContext,
        measureBackups: () => measureBackups(this),
        certificates: () => this.certificates.expiries(),
        parameters: new RequestParameters(this.home.root, this.parameters),
        databases: new DatabaseServers(this, this.#stopped.signal),
        ...listen,
        log: (line) => this.#options.say(`api: ${line}`),
        barrier: this.#options.replica?.barrier,
        measureHosts:
          this.#options.replica && (() => measureHosts(this.home, this.machines, this.storageNodes.lossWarning)),
        measureClusterKinds: () => ({
          dsql: dsqlClustersOf(this),
          globals: globalsOf(this),
          etcd: this.links.etcd.statuses().map(figuresOf),
        }),
        measureDsql: () => dsqlFiguresOf(this),
        measureOwnHost:
          'socket' in listen ? undefined : () => measureOwnHost(this.home, this.machines.self, this.agent),
        measurePools: () => poolStatuses(this),
        measureMaintenance: () => ({
          hosts: this.machines.list().map(({ name }) => name),
          active: this.maintenanceMode.list().map(({ host }) => host),
        }),
        recordsAgeMs: () => this.recordsBackup.ageMs,
        logCall: (line) => this.#calls.write(line),
      })
    } catch (error) {
      throw 'socket' in listen ? error : cannotListen(listen, error)
    }
  }

  /** Loads the API's modules, so that the first request does not wait for them. */
  async prepareApi(): Promise<void> {
    try {
      await this.#api?.prepare()
    } catch (error) {
      this.#options.say(`api: ${messageOf(error)}`)
    }
  }

  /** The API's address; null before it listens. */
  get api(): string | null {
    return this.#api?.address ?? null
  }

  // -------------------------------------------------------------- changes

  #isWriterMissing(): boolean {
    return this.store.clusters().some((cluster) => {
      const { writer } = cluster
      const instance = shouldRun(cluster) && writer !== null ? this.store.instance(writer) : undefined
      return instance !== undefined && !this.control.isAvailable(instance)
    })
  }

  #startZonesAfterWriters(): void {
    const stopWatching = this.control.onChange(() => {
      if (this.#isWriterMissing()) return
      stopWatching()
      this.zones.startRest()
    })
  }

  /** @see RegionStorage.changeCopies */
  async changeCopies(copies: CopyCount): Promise<void> {
    await this.storageNodes.changeCopies(copies)
    await this.#prepareHost()
  }

  /** Another region may have chosen the same address. */
  #moveEndpoint(address: string): void {
    const newAddress = this.hosts.newAddress(this.store.addresses())
    const proxy = moveProxyEndpoint(this.store, address, newAddress)
    if (proxy !== undefined)
      this.#options.say(`proxy ${proxy}: ${address} is in use; moving the endpoint to another address`)
    const cluster = moveBalancer(this.store, address, newAddress)
    if (cluster === undefined) return
    this.#options.say(`cluster ${cluster}: ${address} is in use; moving the endpoint to another address`)
    // Certificates contain the addresses of load balancers.
    void this.control.reconfigureInstances(cluster)
    this.endpoints.update(cluster)
  }

  // -------------------------------------------------------------- stopping

  /** Shuts instances, the gateway and the zones down cleanly. The agent continues. */
  stop(): Promise<void> {
    return this.#end('stop')
  }

  /** Ends only the control plane. Instances, zones and the gateway continue under their agents, for the next region. */
  leave(): Promise<void> {
    return this.#end('leave')
  }

  /** Call it after the instances have stopped, so that no commit follows. */
  async #flushBackups(): Promise<void> {
    for (const warning of await this.control.archives.flush(FLUSH_MS_MAX)) this.#options.say(warning)
    await within(UPLOAD_STOP_MS_MAX, this.control.stopBackups())
  }

  async #end(how: 'stop' | 'leave'): Promise<void> {
    if (this.#state === 'stopping' || this.#state === 'stopped') return
    const flushesBackups = how === 'stop' && this.#state === 'running' && this.hasBackups
    this.#state = 'stopping'
    this.#stopped.abort()
    const maintenanceEnded = this.#maintenance.stop()
    this.#topology.stop()
    this.pauses.stop()
    this.pools.stop()
    this.network.stop()
    this.storeChecks.stop()
    this.hostUpdates?.stop()
    this.#stopSampling()
    this.storageNodes.stop()
    await this.#api?.stop()
    this.#calls.close()
    const controlStopped = flushesBackups ? this.control.stopAllButBackups() : this.control.stop()
    await Promise.all([controlStopped, this.past.close(), this.links.stop(), this.#notifications.stop()])
    if (how === 'stop') {
      await this.agent.request('endInstances', {})
      await this.endpoints.stop()
    } else this.endpoints.leave()
    if (flushesBackups) await this.#flushBackups()
    await this.recordsBackup.stop(how === 'stop')
    await this.#loginListener.stop()
    await maintenanceEnded()
    await (how === 'stop' ? this.zones.stop() : this.zones.close())
    this.machines.close()
    this.fleet.close()
    await this.#options.replica?.close()
    this.#registry.close()
    this.store.close()
    this.control.logGroups.close()
    this.#state = 'stopped'
  }
}

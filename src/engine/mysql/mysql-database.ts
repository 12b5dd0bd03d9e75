/** The MySQL server of an instance: a writer's creates the database when there is none; a reader's replicates from the writer. */

import { below, listNames } from '../../system/files/confined-files.ts'
import { SerialQueue } from '../../system/time/serial-queue.ts'
import { identifierIn, TopologyFile } from '../files/topology-file.ts'
import type { ClientAccess } from '../interface/client-access.ts'
import type {
  ClusterMember,
  DatabaseEngine,
  EngineAddress,
  EngineChanges,
  EngineEvents,
  EngineInstance,
  EngineLogin,
  EngineReport,
  EngineState,
  VolumeSpace,
} from '../interface/database-engine.ts'
import type { ReplicationStall } from '../interface/fault-request.ts'
import type { RefusedParameter } from '../interface/parameter-definition.ts'
import type { SqlAnswer } from '../interface/sql-request.ts'
import { VERSION_NAME_PARAMETER } from '../interface/version-name.ts'
import { HotPageSaver } from '../supervision/hot-page-saver.ts'
import { stallReader } from '../supervision/replication-stall.ts'
import { ensureTokenUsers } from './accounts/token-users.ts'
import { hasUnsafeFiles } from './advice/unsafe-tables.ts'
import { ReaderReplication } from './binary-log/reader-replication.ts'
import { prepareData } from './data-preparation.ts'
import { LOWER_CASE_FILE, LOWER_CASE_NAMES, UTF8MB4_FILE } from './files/data-directory.ts'
import type { GroupMember } from './group/group-member.ts'
import { groupIdentity } from './group/group-settings.ts'
import { installMysql, type MysqlInstallation } from './installation/installation.ts'
import { installedTraits } from './installation/mysql-installation.ts'
import { ownPluginOptions, SERVER_ID_OPTION } from './installation/own-plugins.ts'
import { DISABLED_ENGINES, withSafeDefaultEngines } from './installation/storage-engines.ts'
import type { LegacyServer } from './legacy-server.ts'
import { AuditedGeneralLog } from './logs/general-log.ts'
import { LogRotation } from './logs/log-rotation.ts'
import { prepareTables, REOPEN_TABLES } from './logs/log-table.ts'
import { CopyProcess } from './parallel-query/copy/copy-process.ts'
import { auditedLogSettings, ownParameters, serverParameters } from './parameters/audit-parameters.ts'
import { changedSettings } from './parameters/changed-settings.ts'
import { COLLATION, withCharacterSet } from './parameters/character-set.ts'
import {
  readableFolder,
  temporaryFilesFolder,
  writeCertificates,
  writeConfiguration,
} from './parameters/configuration.ts'
import { withOptions } from './parameters/connection-character-sets.ts'
import { hasParallelQuery } from './parameters/parallel-query.ts'
import { REDO_CAPACITY, redoBytesFor, THREAD_CONCURRENCY } from './parameters/redo-capacity.ts'
import { omittedParameters, refusedParameters } from './parameters/refused-parameters.ts'
import { bufferPoolBytes, ISOLATED } from './parameters/settings.ts'
import { MysqlServer } from './process/mysql-server.ts'
import { StartGate } from './process/start-gate.ts'
import type { ProxySettings } from './proxy/proxy-messages.ts'
import { ProxyProcess } from './proxy/proxy-process.ts'
import { hasProxy, loginServer, MYSQL_PROXY, S3_ROLE } from './proxy/proxy-settings.ts'
import { CommitHold, READ_ONLY_START, withCommitHold } from './replication/commit-hold.ts'
import { FollowRequests } from './replication/source.ts'
import { literal } from './sql/quoting.ts'
import { type Query, withSession } from './sql/session.ts'
import { AccountWatch } from './supervision/account-watch.ts'
import { ActivityWatch } from './supervision/activity-watch.ts'
import { BufferPool, PAGE_BYTES, saveHotPages } from './supervision/buffer-pool.ts'
import { ProgramWatch } from './supervision/program-watch.ts'
import { RedoWatch, type WatchedRedo } from './supervision/redo-watch.ts'
import { ServerAccess } from './supervision/server-access.ts'
import { NO_FIGURES, type ServerFigures, ServerWatch, StartWatch } from './supervision/server-watch.ts'
import { TemporaryLimit } from './supervision/temporary-limit.ts'
import { START_RETENTION } from './surface/binary-log-retention.ts'
import { resumeReplication } from './surface/external-source.ts'
import { setFileAccess } from './surface/s3-access.ts'
import { prepareWriter, restoreAccounts, setMasterLogin } from './surface/writer-setup.ts'
import type { SeriesTraits } from './versions/series-traits.ts'

/** The time limit for statements that wait for the write quorum several times. */
const CHANGE_DEADLINE_MS = 30_000

/** While the server answers queries. */
interface Watches {
  readonly server: ServerWatch
  readonly activity: ActivityWatch
  readonly redo?: RedoWatch
  readonly programs?: ProgramWatch
  readonly logs: LogRotation
  readonly temporaryFiles: TemporaryLimit
  readonly access: { stop(): void }
  readonly accounts?: AccountWatch
  readonly hotPages?: HotPageSaver
}

export class MysqlDatabase implements DatabaseEngine {
  readonly memory: BufferPool
  readonly global: CommitHold
  group: GroupMember | undefined
  readonly #instance: EngineInstance
  readonly #events: EngineEvents
  readonly #installation: MysqlInstallation
  readonly #traits: SeriesTraits
  /** The steps that a series without atomic DDL and roles has instead of the usual ones. */
  #legacy: LegacyServer | undefined
  readonly #server: MysqlServer
  readonly #topology: TopologyFile
  readonly #access: ServerAccess
  readonly #columnarCopy: CopyProcess
  /** @see identifierIn */
  #identifier: string
  /** The running server's `aurora_server_id`; undefined: it has none. */
  #serverId: string | undefined
  #changes: EngineChanges
  /** The settings of the running server. */
  #current: EngineChanges
  #source: EngineAddress | null
  /** The source that was configured last. */
  #replicated: EngineAddress | null
  readonly #replication: ReaderReplication
  readonly #followRequests = new FollowRequests()
  #starting: StartWatch | undefined
  #running: Watches | undefined
  #auditedLog: AuditedGeneralLog | undefined
  #auditedLogClosed: Promise<void> = Promise.resolve()
  #proxy: ProxyProcess | undefined
  #detached: EngineReport['detached']
  #figures: ServerFigures = NO_FIGURES
  #isShortOfSpace = false
  #release: string | undefined
  /** @see UTF8MB4_FILE */
  #defaultsToUtf8mb4 = false
  /** Parameters with which the server does not start; null until it has been started. */
  #refused: readonly RefusedParameter[] | null = null
  /** A start that fails because of parameters is repeated without them. */
  #isRetryingStart = false
  /** Changes of the configuration and of the source are made one after the other. */
  readonly #changeQueue = new SerialQueue()
  readonly #onError: EngineEvents['onError'] = (what, error) => this.#events.onError(what, error)

  private constructor(instance: EngineInstance, events: EngineEvents, installation: MysqlInstallation) {
    this.#instance = instance
    this.#events = events
    this.#installation = installation
    this.#traits = installedTraits(installation)
    this.#access = new ServerAccess(instance, () => this.#parameters, events)
    this.#identifier = instance.name
    this.#changes = instance
    this.#current = instance
    this.#source = instance.source
    this.#replicated = instance.source
    const { paths, account, cgroup, home } = instance
    this.#replication = new ReaderReplication(paths.run, events)
    this.#columnarCopy = new CopyProcess(instance, events)
    this.memory = new BufferPool(paths.run, (bytes) => this.#columnarCopy.resize(bytes))
    this.global = new CommitHold(instance, () => this.state, this.#onError)
    this.#topology = new TopologyFile(readableFolder(paths.run), account)
    this.#server = new MysqlServer({ installation, paths, account, cgroup, home }, (state) => this.#changedState(state))
  }

  static async open(instance: EngineInstance, events: EngineEvents): Promise<MysqlDatabase> {
    const installation = await installMysql(
      instance.home,
      instance.version,
      instance.account,
      instance.revision ?? 'first',
    )
    await prepareData(installation, instance)
    if (instance.upgradesFrom !== undefined)
      await (await import('./upgrade/upgrade-data.ts')).upgradeData(instance, instance.upgradesFrom, (what, error) =>
        events.onError(what, error),
      )
    const database = new MysqlDatabase(instance, events, installation)
    if (!database.#traits.hasAtomicDdl) {
      const { LegacyServer } = await import('./legacy-server.ts')
      database.#legacy = new LegacyServer(instance, installation, database.#onError)
    }
    const identity = groupIdentity(instance.parameters)
    if (identity === undefined) return database
    const { GroupMember } = await import('./group/group-member.ts')
    database.group = new GroupMember(instance, identity, {
      ...{ onReport: () => events.onReport(), onError: database.#onError, kill: () => database.kill() },
      proxy: () => database.#proxy,
      prepareWriter: (query) => database.#prepareWriter(query),
    })
    return database
  }

  get state(): EngineState {
    return this.#server.state
  }

  /** A reader may have crashed in the middle of replicated DDL. */
  get needsNewView(): boolean {
    return this.#isReader && !this.#traits.hasAtomicDdl
  }

  get #isReader(): boolean {
    return this.#instance.role === 'reader'
  }

  /** Whether the data is on the branch of an upgrade, which may still be discarded. */
  get #isUpgrading(): boolean {
    return this.#instance.upgradesFrom !== undefined
  }

  #changedState(state: EngineState): void {
    this.group?.changedState(state)
    if (state.name === 'starting') this.#events.onStarting()
    if (state.name !== 'failed' && state.name !== 'stopped') return
    for (const watch of Object.values(this.#running ?? {})) watch.stop()
    this.#running = undefined
    this.#proxy?.stop()
    this.#proxy = undefined
    this.#columnarCopy.stop()
    this.#replication.close()
    this.#access.enforcer.onEnded()
    this.#figures = NO_FIGURES
    void this.#closeAuditedLog()
    if (this.#isRetryingStart) return
    this.#events.onEnded(state.name === 'failed' ? state.reason : (this.group?.killReason ?? 'it was stopped'))
  }

  get report(): EngineReport {
    const { position, connections, streaming, lagMs, rebuildReason } = this.#figures
    const { parameters } = this.#changes
    return {
      answeredAtMs: this.#running?.server.answeredAtMs ?? this.#starting?.answeredAtMs ?? null,
      position,
      ...(this.#proxy === undefined ? {} : { proxy: this.#proxy.isReady }),
      connections,
      streaming,
      lagMs,
      activity: this.#running?.activity.activity ?? null,
      rebuildReason,
      refusedParameters: this.#refused && [
        ...this.#refused.filter(({ name, value }) => parameters[name] === value),
        ...omittedParameters(parameters),
      ],
      source: this.#source,
      sqlRequests: this.#proxy?.requests ?? [],
      group: this.group?.report,
      detached: this.#detached,
      release: this.#release,
      accessRevision: this.#access.enforcer.revision,
    }
  }

  // -------------------------------------------------------------- starting

  async start(writable?: Promise<void>): Promise<void> {
    this.#starting = new StartWatch(() => this.#legacy?.processorTicks() ?? this.#server.processorTicks())
    try {
      await this.#legacy?.beforeStart(this.#changes, this.#source)
      await this.#access.enforcer.duringStart(() => this.#startServer(writable))
      await this.group?.untilOpen()
      await this.#changeQueue
        .run(() => this.#applyChanges())
        .catch((error: unknown) => this.#events.onError('what has changed during the start', error))
      await this.#proxy?.ready()
    } finally {
      this.#starting.stop()
      this.#starting = undefined
    }
    // It may have ended meanwhile.
    const { state } = this.#server
    if (state.name !== 'running') return
    const { name, paths, reservedDiskBytes, memoryBytes } = this.#instance
    const { run, logs } = paths
    const { hasAtomicDdl, hasRoles, hasSessionTablespaces, hasTunableRedoLog, servesPools } = this.#traits
    this.#running = {
      server: new ServerWatch(run, this.#isReader, (figures) => this.#receive(figures), hasAtomicDdl),
      activity: new ActivityWatch(run, this.#isReader, { pid: state.pid, memoryBytes }),
      ...(hasTunableRedoLog && { redo: this.#watchRedo() }),
      ...(servesPools && { programs: new ProgramWatch(run, this.#onError) }),
      logs: new LogRotation(logs, run, (what, error) => this.#events.onError(what, error)),
      temporaryFiles: new TemporaryLimit(
        {
          name,
          pid: state.pid,
          runFolder: run,
          temporaryFolder: temporaryFilesFolder(paths),
          reservedDiskBytes,
          hasSessionTablespaces,
        },
        this.#events,
      ),
      access: this.#access.watch(),
      ...(!this.#isReader && hasRoles && { accounts: this.#watchAccounts() }),
      ...(!this.#isReader && { hotPages: this.#saveHotPages() }),
    }
    this.#columnarCopy.configure(this.#changes.parameters)
    // The writer may have been replaced during the start.
    if (this.#replicated !== this.#source)
      this.follow(this.#source).catch((error: unknown) => this.#events.onError('following the writer', error))
  }

  #watchRedo(): RedoWatch {
    const server: WatchedRedo = {
      runFolder: this.#instance.paths.run,
      hasClients: () => this.#figures.connections !== 0,
      mayGrow: () =>
        !(REDO_CAPACITY in this.#parameters || this.#isReader || this.#isShortOfSpace || this.global.isMember) &&
        this.group === undefined,
      configuredBytes: () =>
        Number(this.#parameters[REDO_CAPACITY] ?? redoBytesFor(Number(this.#parameters[THREAD_CONCURRENCY]) || 0)),
    }
    return new RedoWatch(server, this.#onError)
  }

  setVolumeSpace({ isShort }: VolumeSpace): void {
    this.#isShortOfSpace = isShort
  }

  /** The parameters without those that were refused. */
  get #parameters(): EngineChanges['parameters'] {
    const refused = new Map(this.#refused?.map(({ name, value }) => [name, value]))
    return Object.fromEntries(
      Object.entries(this.#changes.parameters).filter(([name, value]) => refused.get(name) !== value),
    )
  }

  #serverParameters(parameters: EngineChanges['parameters']): EngineChanges['parameters'] {
    const accepted = { ...parameters }
    for (const { name } of omittedParameters(parameters)) delete accepted[name]
    const completed = this.#defaultsToUtf8mb4 || COLLATION in accepted ? withCharacterSet(accepted) : accepted
    return this.#access.override(serverParameters(withSafeDefaultEngines(completed), this.#instance.paths))
  }

  /** Starts the server; without parameters if it does not start with them, so that a wrong one does not stop the database. */
  async #startServer(writable: Promise<void> | undefined): Promise<void> {
    const versionName = this.#changes.parameters[VERSION_NAME_PARAMETER]
    const plugins = await ownPluginOptions(this.#installation, this.#identifier, versionName)
    const variables = this.#traits.servesPools ? withCommitHold(plugins) : plugins
    this.#serverId = variables[SERVER_ID_OPTION]
    const files = await listNames(below(this.#instance.paths.data))
    this.#defaultsToUtf8mb4 = files.includes(UTF8MB4_FILE)
    const lowerCaseNames = files.includes(LOWER_CASE_FILE) ? '1' : '0'
    const options = {
      ...this.#installation.options,
      ...variables,
      ...(this.#traits.substitutesEngines && DISABLED_ENGINES),
      ...(this.#isUpgrading && ISOLATED),
      ...(!this.#isReader && this.group === undefined && START_RETENTION),
      [LOWER_CASE_NAMES]: lowerCaseNames,
    }
    for (;;) {
      const parameters = this.#parameters
      this.#current = this.#changes
      const changes = { ...this.#changes, parameters: this.#serverParameters(parameters) }
      const allOptions = (await this.group?.prepareStart(options, parameters)) ?? options
      const lastStatements = () =>
        this.group === undefined ? this.#access.startStatements(this.global.startStatements()) : READ_ONLY_START
      using gate = new StartGate(this.#instance, lastStatements, this.#onError)
      const configure = async (): Promise<void> => {
        await writeConfiguration(this.#instance, changes, allOptions, gate.statements(), this.#traits)
        if (writable !== undefined && this.group === undefined) await gate.closeUntil(writable)
      }
      const tried = ownParameters(parameters)
      this.#isRetryingStart = Object.keys(tried).length > 0
      try {
        if (this.#auditedLog === undefined) {
          await this.#auditedLogClosed
          await prepareTables(this.#instance.paths, this.#instance.account)
        }
        await this.#openAuditedLog(parameters)
        // It loads its program while the server starts.
        this.#configureProxy()
        await this.#server.start(configure, (query) => this.#prepare(query))
        this.#refused ??= []
        const names = parameters[LOWER_CASE_NAMES] ?? lowerCaseNames
        if (names !== lowerCaseNames)
          this.#refused = [
            ...this.#refused,
            { name: LOWER_CASE_NAMES, value: names, reason: 'it is fixed when a cluster is created' },
          ]
        return
      } catch (error) {
        const refused = this.#isRetryingStart ? refusedParameters(error, tried) : []
        if (refused.length === 0) throw error
        this.#refused = [...(this.#refused ?? []), ...refused]
      } finally {
        this.#isRetryingStart = false
      }
    }
  }

  async #prepare(query: Query): Promise<void> {
    const [server] = await query('SELECT @@version AS version')
    this.#release = /^\d+\.\d+\.\d+/.exec(`${server?.version}`)?.[0]
    const parameters = this.#serverParameters(this.#current.parameters)
    await this.#setGlobals(query, this.#changedSettings(withOptions(parameters), parameters))
    if (this.#isReader) {
      // The volume has the writer's connection to an external source.
      await query('RESET REPLICA ALL')
      if (this.#instance.isPast) return this.#setPastPassword(query)
      return this.#replicate(query)
    }
    if (this.group !== undefined) return this.group.begin(query)
    await this.global.openWriter(
      query,
      (session) => this.#prepareWriter(session),
      this.#access.enforcer.mode === 'read-only',
    )
  }

  async #prepareWriter(query: Query): Promise<void> {
    const { master, database, volume, origin } = this.#instance
    const keepsSource = origin === undefined ? this.#isUpgrading : origin.is === 'switchover'
    const users = { master, database, volume: this.group?.name ?? volume, keepsSource }
    const stopped = await (this.#legacy?.prepareWriter(query, users) ??
      prepareWriter(query, users, this.#onError, () => this.#access.suspendNewGrants(query)))
    if (origin?.is === 'copy') this.#detached ??= { id: origin.id, stopped }
    await this.#prepareProxyUsers(query)
    if (this.group !== undefined || this.#isUpgrading || this.#legacy !== undefined) return
    await resumeReplication(query).catch((error: unknown) =>
      this.#events.onError('replication from the external source', error),
    )
  }

  #watchAccounts(): AccountWatch {
    const { master, paths } = this.#instance
    return new AccountWatch(paths.run, this.#onError, (query, options) => {
      const restore = (session: Query) =>
        restoreAccounts(session, { ...options, master: master.name }, () => hasProxy(this.#changes.parameters))
      // A member may have missed a change of its settings, or of those in the data, while it was joining.
      return this.group?.maintain(restore, (session) => this.#prepareProxyUsers(session)) ?? restore(query)
    })
  }

  #saveHotPages(): HotPageSaver {
    const { memoryBytes, paths } = this.#instance
    const size = { cacheBytes: bufferPoolBytes(memoryBytes), pageBytes: PAGE_BYTES }
    const activity = () => this.#running?.activity.activity ?? null
    return new HotPageSaver({ ...size, activity, save: () => saveHotPages(paths.run) }, this.#onError)
  }

  #replicate(query: Query): Promise<void> {
    this.#replicated = this.#source
    return this.#replication.connect(query, this.#source, this.#legacy?.readerLogin)
  }

  /** Gives the master user today's password. No other user can turn `super_read_only` off. */
  async #setPastPassword(query: Query): Promise<void> {
    await query('SET GLOBAL super_read_only = OFF')
    await this.#setMasterLogin(query, this.#instance.master)
    await query('SET GLOBAL super_read_only = ON')
  }

  #setMasterLogin(query: Query, login: EngineLogin): Promise<void> {
    return this.#legacy?.setMasterLogin(query, login) ?? setMasterLogin(query, login, this.#onError)
  }

  // -------------------------------------------------------------- the proxy

  get #proxySettings(): ProxySettings {
    const { address, paths, reservedDiskBytes } = this.#instance
    const { credentials, authorityCertificate, tokenPassword, parameters } = this.#changes
    const tokenServer = loginServer(parameters)
    return {
      listen: { host: MYSQL_PROXY.address(address.host), port: address.port },
      server: address,
      certificate: credentials.certificate,
      key: credentials.key,
      authority: authorityCertificate,
      runFolder: paths.run,
      transferFolder: readableFolder(paths.run),
      reservedDiskBytes,
      tokens: tokenServer && tokenPassword ? { server: tokenServer, password: tokenPassword } : null,
      s3Role: parameters[S3_ROLE] || null,
      isMember: this.group !== undefined,
      hasParallelQuery: this.group === undefined && hasParallelQuery(this.#parameters),
    }
  }

  /** Prepares the accounts that the proxy needs, on a writer. */
  async #prepareProxyUsers(query: Query): Promise<void> {
    if (!this.#traits.hasRoles) return
    const { parameters, tokenPassword } = this.#changes
    await setFileAccess(query, hasProxy(parameters))
    if (tokenPassword !== undefined) await ensureTokenUsers(query, tokenPassword)
  }

  /** Starts the proxy, ends it, or gives it new settings. */
  #configureProxy(): void {
    if (!hasProxy(this.#changes.parameters)) {
      if (this.#proxy === undefined) return
      this.#proxy.stop()
      this.#proxy = undefined
      // Endpoints would lead to it if it were needed again before the next report.
      this.#events.onReport()
    } else if (this.#proxy === undefined)
      this.#proxy = new ProxyProcess(this.#proxySettings, this.#instance.account, {
        onChange: () => this.#events.onReport(),
        onError: (what, error) => this.#events.onError(what, error),
        onCrashRequest: (what) => this.#events.onCrashRequest(what),
        group: this.group,
      })
    else this.#proxy.configure(this.#proxySettings)
  }

  #receive(figures: ServerFigures): void {
    const { streaming, rebuildReason } = this.#figures
    this.#figures = this.#replication.isCutOff ? { ...figures, streaming: false, lagMs: null } : figures
    if (this.#figures.streaming !== streaming || figures.rebuildReason !== rebuildReason) this.#events.onReport()
  }

  // -------------------------------------------------------------- changes

  /** A server that is not running gets changes with its next start. */
  async #whileRunning(use: (query: Query) => Promise<void>): Promise<void> {
    if (this.#server.state.name === 'running') await this.#server.session(use, CHANGE_DEADLINE_MS)
  }

  configure(changes: Partial<EngineChanges>): Promise<void> {
    return this.#changeQueue.run(async () => {
      this.#changes = { ...this.#changes, ...changes }
      await this.#applyChanges()
    })
  }

  #changedSettings(before: EngineChanges['parameters'], after: EngineChanges['parameters']): readonly string[] {
    const { memoryBytes } = this.#instance
    return changedSettings(before, after, { memoryBytes, isReader: this.#isReader, traits: this.#traits })
  }

  async #setGlobals(query: Query, statements: readonly string[]): Promise<void> {
    for (const statement of statements)
      await query(statement).catch((error: unknown) => this.#events.onError(statement, error))
  }

  /** Applies changed settings. If the server is starting, this is repeated when it runs. */
  async #applyChanges(): Promise<void> {
    const [before, after] = [this.#current, this.#changes]
    if (before === after) return
    const { parameters } = after
    const settings = this.#changedSettings(
      this.#serverParameters(before.parameters),
      this.#serverParameters(parameters),
    )
    await this.#whileRunning(async (query) => {
      if (auditedLogSettings(parameters) !== undefined) await this.#auditSessions(parameters, query)
      if (after.credentials !== before.credentials) {
        await writeCertificates(this.#instance, after)
        if (this.#traits.reloadsTls) await query('ALTER INSTANCE RELOAD TLS')
      }
      // Those that cannot be changed while the server runs take effect at its next start.
      await this.#setGlobals(query, settings)
      if (auditedLogSettings(parameters) === undefined && this.#auditedLog !== undefined) {
        await this.#closeAuditedLog()
        // Without the audit log, the tables have other files.
        for (const statement of REOPEN_TABLES)
          await query(statement).catch((error: unknown) => this.#events.onError(statement, error))
      }
      if (this.group?.access === 'open') await this.group.change((session) => this.#prepareProxyUsers(session))
      else if (!this.#isReader && this.group === undefined) await this.#prepareProxyUsers(query)
      this.#configureProxy()
      if (this.#running !== undefined) this.#columnarCopy.configure(parameters)
      this.#current = after
    })
  }

  async #openAuditedLog(parameters: EngineChanges['parameters']): Promise<void> {
    const settings = auditedLogSettings(parameters)
    if (settings === undefined) return
    if (this.#auditedLog !== undefined) return this.#auditedLog.configure(settings)
    const { run } = this.#instance.paths
    const reopen = () =>
      withSession(run, CHANGE_DEADLINE_MS, async (query) => {
        for (const statement of REOPEN_TABLES) await query(statement)
      })
    this.#auditedLog = await AuditedGeneralLog.open({ ...this.#instance, name: this.#identifier }, settings, reopen)
  }

  /** Resolves when everything is in the audit log. */
  #closeAuditedLog(): Promise<void> {
    if (this.#auditedLog !== undefined) this.#auditedLogClosed = this.#auditedLog.close()
    this.#auditedLog = undefined
    return this.#auditedLogClosed
  }

  /** Turns the audit log on for sessions that have begun before, too. */
  async #auditSessions(parameters: EngineChanges['parameters'], query: Query): Promise<void> {
    const isNew = this.#auditedLog === undefined
    await this.#openAuditedLog(parameters)
    if (isNew) await this.#auditedLog?.activate()
    for (const { Id: id, User: user, Host: host, db: database } of await query('SHOW PROCESSLIST')) {
      const session = { user: user ?? '', host: host?.replace(/:\d+$/, '') ?? '', database: database ?? '' }
      this.#auditedLog?.addSession(id ?? '', session)
    }
  }

  get helperServer(): EngineAddress | undefined {
    return this.#replication.logServer
  }

  async follow(source: EngineAddress | null): Promise<void> {
    this.#source = source
    // A server that is starting gets the source when it is ready.
    if (this.#server.state.name !== 'running' || !this.#followRequests.isNew(source, performance.now())) return
    return this.#changeQueue.run(() => this.#whileRunning((query) => this.#replicate(query)))
  }

  async retryRefusedParameters(): Promise<void> {
    this.#refused = null
  }

  async setPassword(login: EngineLogin): Promise<void> {
    const set = (query: Query): Promise<void> => this.#setMasterLogin(query, login)
    await (this.group?.change(set) ?? this.#server.session(set, CHANGE_DEADLINE_MS))
  }

  setAccess(access: ClientAccess): Promise<void> {
    return this.#access.enforcer.set(access)
  }

  async setMembers(members: readonly ClusterMember[]): Promise<void> {
    const identifier = identifierIn(members, this.#instance.name)
    this.#identifier = identifier
    this.#auditedLog?.rename(identifier)
    await this.#topology.write(members)
    if ((this.#serverId ?? identifier) === identifier) return
    await this.#whileRunning(async (query) => {
      await query(`SET GLOBAL aurora_server_id = ${literal(identifier)}`)
      this.#serverId = identifier
    })
  }

  answerSqlRequest(id: string, answer: SqlAnswer): void {
    this.#proxy?.answer(id, answer)
  }

  async stallReplication(stall: ReplicationStall): Promise<void> {
    const run = (statement: string) => () => this.#whileRunning(async (query) => void (await query(statement)))
    if (this.#isReader) await stallReader(stall, run('STOP REPLICA SQL_THREAD'), run('START REPLICA SQL_THREAD'))
  }

  // -------------------------------------------------------------- stopping

  /** A recovery can damage the unsafe tables of earlier releases. */
  async losesDataByRecovery(): Promise<boolean> {
    if (this.#isReader || !this.#traits.substitutesEngines) return false
    return hasUnsafeFiles(this.#instance.paths.data)
  }

  async stop(mode: 'clean' | 'immediate', deadlineMs: number): Promise<void> {
    await Promise.all([
      this.#legacy?.interrupt(),
      this.#server.stop(this.global.isHeld ? 'immediate' : mode, deadlineMs),
    ])
    await this.#closeAuditedLog()
  }

  async kill(): Promise<void> {
    await Promise.all([this.#legacy?.interrupt(), this.#server.kill()])
  }
}

/** Commands that take a while: each asks the control plane for something, and waits until it is done. */

import { setTimeout as pause } from 'node:timers/promises'
import { scalingOfBranch } from '../../cluster/decisions/capacity-target.ts'
import { isPaused } from '../../cluster/decisions/pause.ts'
import { secondaryWait } from '../../cluster/decisions/secondary.ts'
import { isStuck } from '../../cluster/decisions/start-failures.ts'
import { inheritProxyChoice } from '../../cluster/endpoints/engine-proxy.ts'
import { notOpenText } from '../../cluster/reconcile/cluster-waits.ts'
import type { HistoryPoint } from '../../cluster/volumes/history-point.ts'
import { withHistoryPoint } from '../../cluster/volumes/restore-point.ts'
import { requireVolume } from '../../cluster/volumes/volume-requirement.ts'
import { setExpiry, setSource, sourceOf } from '../../control/branches.ts'
import { engineNamed } from '../../engine/engines.ts'
import { generatePassword } from '../../engine/logins/generated-password.ts'
import { NO_REPLACEMENTS } from '../../instance/messages/instance-report.ts'
import type { Backtrack, BranchPoint, ClusterRecord, InstanceRecord } from '../../records/clusters/cluster-records.ts'
import type { ClusterSpec } from '../../records/clusters/descriptions.ts'
import { roleOf } from '../../records/clusters/writer-group.ts'
import { CLUSTER_NAME_RULE, isClusterName } from '../../records/names/cluster-name.ts'
import { parameterFamily } from '../../records/resources/parameter-family.ts'
import { defaultClusterSettings, defaultInstanceSettings } from '../../records/settings/defaults.ts'
import { INSIGHTS_DAYS_DEFAULT, type MonitoringSettings } from '../../records/settings/monitoring-settings.ts'
import { UserError } from '../../system/user-error.ts'
import type { ClientHost, PastServer } from '../history/past-servers.ts'
import type { Region } from '../region.ts'
import {
  followStore,
  promoteFollower,
  type StoreFollowing,
  type StorePromotion,
} from '../secondaries/store-following.ts'
import { type StoreRestore, startStoreRestore } from './store-restore.ts'

export interface NewCluster {
  readonly name: string
  /** `EngineKind.shortName` */
  readonly engine: string
  /** `17`, `17.10`; undefined: the default version. */
  readonly engineVersion: string | undefined
  readonly readers: number
  /** Whether it has Performance Insights. Default: no. */
  readonly hasInsights?: boolean
}

export interface NewBranch {
  readonly name: string
  /** The cluster whose data the branch starts with. */
  readonly source: string
  /** null: the current data. */
  readonly at: HistoryPoint | null
  /** The milliseconds after which the branch is deleted; null: never. */
  readonly ttlMs?: number | null
}

export interface BranchTtl {
  readonly name: string
  readonly ttlMs: number | null
}

/** A point in the history of a cluster. */
export interface PastPoint {
  readonly name: string
  readonly at: HistoryPoint
}

export interface BacktrackRequest {
  readonly name: string
  readonly to: HistoryPoint
}

export interface BacktrackResult {
  /** The last time at which the cluster had its previous data. */
  readonly undoMs: number
  /** False for a stopped cluster, and for one without instances. */
  readonly isRunning: boolean
}

/** A step that fails for longer is reported. The control plane continues to try it. */
const FAILING_MS_MAX = 5000
/** The interval for checking changes that the control plane does not report. */
const CHECK_MS = 250

/** The processors of a DSQL cluster in two regions wait for another region, which may start after this one. */
const isAwaited = ({ wanted, isTemporary, dsql }: ClusterRecord): boolean =>
  wanted === 'running' && isTemporary !== true && dsql?.multiRegion === undefined

export class RegionCommands {
  readonly #region: Region

  constructor(region: Region) {
    this.#region = region
  }

  #checkRunning(): void {
    const { state } = this.#region
    if (state !== 'running') throw new UserError(`the region is ${state}: try again in a moment`)
  }

  #findCluster(name: string): ClusterRecord {
    this.#checkRunning()
    const record = this.#region.store.cluster(name)
    if (record === undefined) throw new UserError(`there is no cluster ${name}: see borealis cluster list`)
    if (record.dsql !== undefined) throw new UserError(`${name} is a DSQL cluster: see borealis dsql --help`)
    return record
  }

  #checkNewName(name: string): void {
    if (!isClusterName(name)) throw new UserError(`${name} is not a valid cluster name: ${CLUSTER_NAME_RULE}`)
    this.#checkRunning()
    if (this.#region.store.cluster(name) !== undefined)
      throw new UserError(`cluster ${name} exists already: choose another name`)
  }

  // -------------------------------------------------------------- waiting

  /** Waits until `find` returns something. When this resolves, clients find the endpoints as `find` saw them. */
  async #waitFor<T>(find: () => T | undefined): Promise<T> {
    for (;;) {
      const found = find()
      if (found !== undefined) {
        await this.#region.endpoints.published()
        return found
      }
      if (this.#region.state !== 'running') throw new UserError('the region was stopped')
      await Promise.race([this.#region.control.loops.nextChange(), pause(CHECK_MS)])
    }
  }

  /** @returns why the instance cannot be started; undefined while it may still become available */
  #startProblem(instance: InstanceRecord): string | undefined {
    const cluster = this.#region.store.cluster(instance.cluster)
    const { keyProblem } = cluster ?? {}
    if (keyProblem !== undefined) return `its storage cannot be decrypted: ${keyProblem.reason}`
    // It may take hours, and depends on another region.
    const wait = cluster && secondaryWait(instance, cluster)
    if (wait !== undefined) return `it waits for ${wait}`
    const failing = this.#region.control.failingStep(instance)
    if (failing !== undefined && performance.now() - failing.sinceMs > FAILING_MS_MAX) return failing.message
    return isStuck(instance) ? (instance.failure ?? 'it does not stay up') : undefined
  }

  /** A recovery may take any time, but a volume opens within seconds if its storage responds. */
  #openingProblem({ name, cluster }: InstanceRecord): string | undefined {
    const { hosts, failureDetection } = this.#region
    const { phase, waitingSinceMs = null } = hosts.seen().get(name) ?? {}
    const waitedMs = phase !== 'running' || waitingSinceMs === null ? 0 : performance.now() - waitingSinceMs
    if (waitedMs <= 2 * failureDetection.timeouts.startHungMs) return undefined
    return `cluster ${cluster} cannot open its volume, as no quorum of storage nodes has responded for ${Math.floor(waitedMs / 1000)} s`
  }

  /** Returns a line for each running cluster whose writer is not available, with what the cluster waits for. */
  closedClusters(): string[] {
    const { store, control } = this.#region
    return store.clusters().flatMap((cluster) => {
      const writer = store.instance(cluster.writer ?? '')
      if (!isAwaited(cluster) || isPaused(cluster) || writer === undefined || control.isAvailable(writer)) return []
      return notOpenText(cluster.name, writer.name, control.loops.waits(cluster.name)) ?? []
    })
  }

  /**
   * @param isRegionStart whether the region is starting, which has not failed if an instance waits for another region
   * @returns why the instance does not become available; undefined when it is available
   */
  async #waitForInstance(name: string, isRegionStart = false): Promise<string | undefined> {
    const { store } = this.#region
    const { problem } = await this.#waitFor<{ problem: string | undefined }>(() => {
      const instance = store.instance(name)
      if (instance === undefined) return { problem: 'it was deleted' }
      if (this.#region.control.isAvailable(instance) || isPaused(store.cluster(instance.cluster) ?? {}))
        return { problem: undefined }
      const cluster = store.cluster(instance.cluster)
      if (isRegionStart && cluster && secondaryWait(instance, cluster)) return { problem: undefined }
      // Readers start when the writer has created the database, and several writers may all be needed to form their group.
      const needed = store
        .instancesOf(instance.cluster)
        .filter((each) => cluster && roleOf(cluster, each.name) === 'writer')
      const problemOf = (each: InstanceRecord) =>
        this.#startProblem(each) ?? (isRegionStart ? this.#openingProblem(each) : undefined)
      const found = [instance, ...needed].map(problemOf).find((each) => each !== undefined)
      return found === undefined ? undefined : { problem: found }
    })
    return problem ?? this.#region.pauses.untilListening(name)
  }

  /**
   * Waits for all instances of running clusters. @param only of this cluster
   * @returns a line for each that does not become available
   */
  async waitForInstances(only?: string): Promise<string[]> {
    const { store } = this.#region
    const wanted = store.instances().filter(({ cluster: name, stage }) => {
      const cluster = store.cluster(name)
      if (stage === 'deleting' || cluster?.wanted !== 'running') return false
      return only === undefined ? isAwaited(cluster) : only === name
    })
    const problems = await Promise.all(wanted.map(({ name }) => this.#waitForInstance(name, only === undefined)))
    return problems.flatMap((problem, i) => (problem === undefined ? [] : [`${wanted[i]?.name}: ${problem}`]))
  }

  // -------------------------------------------------------------- clusters

  /** Resolves when all instances accept connections. */
  async createCluster({ name, engine: engineName, engineVersion, readers, hasInsights }: NewCluster): Promise<void> {
    this.#checkNewName(name)
    const kind = engineNamed(engineName)
    const engine = kind.name
    const masterUser = kind.logins.defaultMasterUser
    const version = kind.versions.select(engineVersion).name
    const masterPassword = generatePassword()
    const { control } = this.#region
    const storageKey = await control.security.storageKeys.generateDefault(control.canEncrypt)
    const user = { masterUser, masterPassword }
    const settings = hasInsights ? { insightsRetentionDays: INSIGHTS_DAYS_DEFAULT } : {}
    await this.#create({ name, engine, engineVersion: version, ...user, storageKey, settings }, readers, null)
  }

  /** Resolves when the branch accepts connections. It has the data and users that its source had at that point. */
  async createBranch({ name, source, at, ttlMs = null }: NewBranch): Promise<void> {
    this.#checkNewName(name)
    requireVolume(this.#region.databases, 'clones')
    const cluster = this.#findCluster(source)
    const { engine, engineVersion, masterUser, masterPassword, hasData, account } = cluster
    if (!hasData) throw new UserError(`cluster ${source} has no data yet: try again in a moment`)
    const storageKey = await this.#region.control.security.storageKeys.copy(cluster)
    if (at == null) await this.#region.control.catchUp(cluster.volume)
    await withHistoryPoint(this.#region.fleet.volumes, cluster, at ?? undefined, (point) => {
      const version = point.engineVersion ?? engineVersion
      return this.#create(
        { name, account, engine, engineVersion: version, masterUser, masterPassword, storageKey },
        0,
        point,
        ttlMs,
      )
    })
  }

  /** @param ttlMs after how many milliseconds the branch is deleted; null: never */
  async setTtl({ name, ttlMs }: BranchTtl): Promise<void> {
    if (this.#findCluster(name).branchOf === null)
      throw new UserError(`cluster ${name} is not a branch: only branches can end by themselves`)
    setExpiry(this.#region.control, name, ttlMs === null ? undefined : Date.now() + ttlMs)
  }

  /** @see PastServers.open */
  openPast({ name, at }: PastPoint, client: AbortSignal, origin?: ClientHost): Promise<PastServer> {
    requireVolume(this.#region.databases, 'earlier states')
    return this.#region.past.open(this.#findCluster(name), at, client, origin)
  }

  /**
   * Resolves when the writer accepts connections with the data of the given point. Readers follow.
   * @throws UserError when the data is no longer kept
   */
  async backtrack({ name, to }: BacktrackRequest): Promise<BacktrackResult> {
    requireVolume(this.#region.databases, 'earlier states')
    return this.#changeData(name, this.#findCluster(name), to)
  }

  /**
   * Gives a branch the present data of its source. Everything else stays as it is.
   * @throws UserError
   */
  async reset(name: string): Promise<BacktrackResult> {
    const { control, store } = this.#region
    const branch = this.#findCluster(name)
    if (branch.branchOf === null) throw new UserError(`cluster ${name} is not a branch: it has no source to return to`)
    const source = sourceOf(branch, store.clusters())
    if (source === undefined || source.stage === 'deleting')
      throw new UserError(`${branch.branchOf.cluster}, the source of ${name}, was deleted: create a new branch`)
    if (parameterFamily(branch) !== parameterFamily(source))
      throw new UserError(
        `${name} has version ${branch.engineVersion}, and its source ${source.name} ${source.engineVersion}: create a new branch`,
      )
    if (branch.settings.deletionProtection)
      throw new UserError(
        `${name} is protected from deletion: borealis cluster modify ${name} --no-deletion-protection`,
      )
    return this.#changeData(name, source, undefined, (point) => setSource(control, name, point))
  }

  /**
   * Resolves when the writer of a cluster accepts connections with the data that a source had.
   * @param to undefined: the present data
   * @param onChange called when the cluster is about to get it
   */
  async #changeData(
    name: string,
    source: ClusterRecord,
    to: HistoryPoint | undefined,
    onChange: (point: BranchPoint) => void = () => {},
  ): Promise<BacktrackResult> {
    const { control, fleet, hosts, store } = this.#region
    if (!source.hasData) throw new UserError(`cluster ${source.name} has no data yet: try again in a moment`)
    const find = (id: string): Backtrack | undefined => store.cluster(name)?.backtracks?.find((each) => each.id === id)
    if (to === undefined) await control.catchUp(source.volume)
    const id = await withHistoryPoint(fleet.volumes, source, to, async (point) => {
      const toMs = to !== undefined && 'timeMs' in to ? to.timeMs : null
      const { wanted, writer } = store.cluster(name) ?? {}
      // It loads its programs while the present writer ends.
      if (wanted === 'running' && writer != null && !hosts.isSilent(writer))
        await hosts.agentOf(writer).request('prepareInstance', {})
      const backtrack = control.transaction(() => {
        onChange(point)
        return control.backtrackCluster(name, point, toMs)
      })
      await this.#waitFor(() => find(backtrack.id)?.state.is !== 'branching' || undefined)
      return backtrack.id
    })
    return this.#waitFor(() => {
      const now = store.cluster(name)
      const state = find(id)?.state
      if (now === undefined || state === undefined) throw new UserError(`cluster ${name} was renamed or deleted`)
      if (state.is === 'failed') throw new UserError(`cluster ${name} keeps its current data: ${state.reason}`)
      const writer = store.instance(now.writer ?? '')
      const problem = writer && this.#startProblem(writer)
      if (problem !== undefined)
        throw new UserError(`cluster ${name} has the earlier data, but does not start: ${problem}`)
      const undoMs = (now.formerVolumes?.at(-1)?.untilMs ?? Date.now()) - 1
      return state.is === 'completed'
        ? { undoMs, isRunning: now.wanted === 'running' && writer !== undefined }
        : undefined
    })
  }

  /** Resolves when the restored cluster accepts connections. */
  async restoreFromStore(restore: StoreRestore): Promise<void> {
    this.#checkNewName(restore.name)
    await startStoreRestore(this.#region, restore)
    const [problem] = await this.waitForInstances(restore.name)
    if (problem !== undefined)
      throw new UserError(`cluster ${restore.name} was created but is not available: ${problem}`)
  }

  /** @see Commands.followStore */
  async followStore(following: StoreFollowing): Promise<void> {
    const { name, waits } = following
    this.#checkNewName(name)
    await followStore(this.#region, following)
    const [problem] = waits ? await this.waitForInstances(name) : []
    if (problem !== undefined) throw new UserError(`cluster ${name} was created but is not available: ${problem}`)
  }

  /** @see Commands.promote */
  async promote({ name, allowsLoss }: StorePromotion, client: AbortSignal): Promise<number> {
    const timeMs = await promoteFollower(this.#region, this.#findCluster(name), allowsLoss, client)
    const [problem] = await this.waitForInstances(name)
    if (problem !== undefined) throw new UserError(`cluster ${name} is promoted but not available: ${problem}`)
    return timeMs
  }

  async #create(
    spec: Omit<ClusterSpec, 'databaseName' | 'zones' | 'settings' | 'isTemporary'> & {
      readonly settings?: MonitoringSettings
    },
    readers: number,
    branchOf: BranchPoint | null,
    ttlMs: number | null = null,
  ): Promise<void> {
    const { control, hosts, store } = this.#region
    const { name, engine, engineVersion } = spec
    const port = await hosts
      .local()
      .request('allocateEnginePort', { port: engineNamed(engine).defaultPort, taken: [...store.addresses()] })
    const rest = { databaseName: null, zones: null }
    control.transaction(() => {
      const source = branchOf === null ? undefined : store.cluster(branchOf.cluster)
      const scaling = scalingOfBranch(source, store.instance(source?.writer ?? ''))
      control.createClusterFrom(
        {
          ...spec,
          ...rest,
          settings: {
            ...defaultClusterSettings({ engine, engineVersion }, port),
            ...scaling?.cluster,
            ...spec.settings,
          },
        },
        branchOf,
      )
      if (source !== undefined) inheritProxyChoice(store, source, name)
      if (ttlMs !== null) setExpiry(control, name, Date.now() + ttlMs)
      for (let i = 1; i <= 1 + readers; i++) {
        const settings = { ...defaultInstanceSettings({ engine, engineVersion }), ...scaling?.instance }
        control.createInstance({ name: `${name}-${i}`, cluster: name, zone: null, settings })
      }
    })
    const problems = await Promise.all(store.instancesOf(name).map((each) => this.#waitForInstance(each.name)))
    const problem = problems.find((each) => each !== undefined)
    if (problem !== undefined) throw new UserError(`cluster ${name} was created but is not available: ${problem}`)
  }

  /**
   * Replaces the file server of the cluster's writer by one that runs the code that is on the disk now. The engine continues
   * to run. Readers get the new code with their next start.
   * @returns for how many milliseconds clients had to wait
   */
  async patch(name: string): Promise<number> {
    const { writer } = this.#findCluster(name)
    const { control, hosts, store } = this.#region
    const instance = writer === null ? undefined : store.instance(writer)
    if (writer === null || instance === undefined) throw new UserError(`cluster ${name} has no instance`)
    if (isPaused(this.#findCluster(name)))
      throw new UserError(`cluster ${name} is paused: it resumes with the new code`)
    if (!this.#region.control.isAvailable(instance))
      throw new UserError(`instance ${writer} is not available: try again when it is available`)
    const countBefore = hosts.seen().get(writer)?.report?.replacements.count ?? 0
    hosts.tell(writer, { do: 'replace' })
    return this.#waitFor(() => {
      const seen = hosts.seen().get(writer)
      if (seen?.phase !== 'running' || seen.run !== instance.run)
        throw new UserError(`instance ${writer} ended meanwhile: see borealis status`)
      const { count, problem, pauseMs } = seen.report?.replacements ?? NO_REPLACEMENTS
      if (count === countBefore) return undefined
      if (problem !== null) throw new UserError(`instance ${writer} continues with the old code: ${problem}`)
      control.recordPatch(name)
      return pauseMs ?? 0
    })
  }
}

/** Measures what the clusters of an account use, and stores it by day. */
import type { EngineActivity } from '../../engine/interface/engine-activity.ts'
import type { Cluster, Descriptions, Instance } from '../../records/clusters/descriptions.ts'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import { forEachInSlices } from '../../system/time/time-slices.ts'
import { DAY_MS } from '../metrics/metric-history.ts'
import { addUsage, type DailyUsage, dayOf, extendDay, NO_USAGE, type Usage } from './daily-usage.ts'
import { deleteUsage, meteredClusters, storedUsage, storeUsage, usageUpTo } from './usage-records.ts'

interface MeteredSnapshot {
  readonly type: string
  readonly status: string
  readonly createdMs: number
  readonly cluster: { readonly resourceId: string }
}

interface MeteredAccount {
  readonly plane: Pick<Descriptions, 'clustersFrom' | 'instancesOf'> & {
    readonly database: AccountDatabase
    readonly snapshots: { all(): readonly MeteredSnapshot[] }
    transaction(body: () => void): void
  }
}

/** Engines report their counters at this interval. */
export const METER_EVERY_MS = 10_000
/** A longer gap means that the machine was suspended or its clock was set: nothing is known about that time. */
const GAP_MS_MAX = 60_000
/** A crash loses this much. With several hosts, each write goes through etcd. */
const STORE_EVERY_MS = 300_000
/** Small enough for one transaction of etcd. */
const BATCH_SIZE = 50

/** AWS bills an instance from when it is available until it is stopped, deleted or has failed. */
const isBilled = ({ status }: Instance): boolean =>
  !/^(creating|starting|stopp|deleting|failed|inaccessible)/.test(status)

/** A month that is projected from such a time would be too cheap: the instances will soon be billed. */
const isStarting = ({ status }: Cluster, instances: readonly Instance[]): boolean =>
  !instances.some(isBilled) &&
  [status, ...instances.map((each) => each.status)].some((each) => each === 'creating' || each === 'starting')

/** Counters begin anew when an engine restarts, or when a user resets them. */
function growthOf(name: 'blocksRead' | 'logBytes', before: EngineActivity | undefined, now: EngineActivity | null) {
  const [from, to] = [before?.[name], now?.[name]]
  return from === undefined || to === undefined || before?.startedMs !== now?.startedMs ? 0 : Math.max(0, to - from)
}

export class UsageMeter {
  readonly #account: MeteredAccount
  /** The use that is not stored yet, by the resource id of its cluster. */
  readonly #unstored = new Map<string, DailyUsage>()
  /** The previous counters of each engine, by the resource id of its instance. */
  #activities: ReadonlyMap<string, EngineActivity> = new Map()
  #sampledMs: number | undefined

  constructor(account: MeteredAccount) {
    this.#account = account
  }

  /** Counts the time since the previous call. */
  async sample(nowMs: number): Promise<void> {
    const { plane } = this.#account
    const fromMs = this.#sampledMs ?? nowMs
    const isContinuous = nowMs > fromMs && nowMs - fromMs <= GAP_MS_MAX
    const activities = new Map<string, EngineActivity>()
    const manual = plane.snapshots.all().filter(({ type, status }) => type === 'manual' && status === 'available')
    const snapshots = Map.groupBy(manual, ({ cluster }) => cluster.resourceId)
    // A day ends at such a multiple too, so what is not stored belongs to one day.
    if (Math.floor(nowMs / STORE_EVERY_MS) !== Math.floor(fromMs / STORE_EVERY_MS)) this.#store()
    this.#sampledMs = nowMs
    await forEachInSlices(plane.clustersFrom(''), (cluster) => {
      const instances = plane.instancesOf(cluster.name)
      if (isContinuous && !isStarting(cluster, instances))
        this.#count(cluster, instances, snapshots.get(cluster.resourceId) ?? [], fromMs, nowMs)
      for (const { resourceId, activity } of instances) {
        const latest = activity ?? this.#activities.get(resourceId)
        if (latest !== undefined) activities.set(resourceId, latest)
      }
    })
    this.#activities = activities
  }

  #count(
    { resourceId, createdMs, volume, settings }: Cluster,
    instances: readonly Instance[],
    snapshots: readonly MeteredSnapshot[],
    sampledMs: number,
    toMs: number,
  ): void {
    const fromMs = Math.min(Math.max(sampledMs, createdMs), toMs)
    const measuredMs = toMs - fromMs
    const before = this.#unstored.get(resourceId)
    const storedBytes = (atMs: number) => usageUpTo(this.#account.plane.database, resourceId, dayOf(atMs))?.volumeBytes
    // Only a running writer reports the size.
    const volumeBytes = volume.bytesUsed ?? before?.volumeBytes ?? storedBytes(toMs) ?? 0
    const retentionDays = settings.backupRetentionDays
    const snapshotBytes = snapshots
      .filter((snapshot) => snapshot.createdMs < toMs - retentionDays * DAY_MS)
      .reduce((sum, snapshot) => sum + (storedBytes(snapshot.createdMs) ?? volumeBytes), 0)
    const ofStorage = { measuredMs, volumeByteMs: volumeBytes * measuredMs, snapshotByteMs: snapshotBytes * measuredMs }
    const usage = instances
      .filter(isBilled)
      .map((instance) => this.#usageOf(instance, measuredMs))
      .reduce(addUsage, { ...NO_USAGE, ...ofStorage })
    this.#unstored.set(
      resourceId,
      extendDay(before, { ...usage, day: dayOf(toMs), fromMs, toMs, volumeBytes, retentionDays }),
    )
  }

  #usageOf({ resourceId, role, settings, activity, capacity }: Instance, ms: number): Usage {
    const before = this.#activities.get(resourceId)
    return {
      ...NO_USAGE,
      // An instance that restarts reports no capacity, and is billed at its minimum.
      ...(capacity
        ? { acuMs: (capacity.acu ?? capacity.minAcu) * ms }
        : { instanceMs: { [settings.instanceClass]: ms } }),
      pageReads: growthOf('blocksRead', before, activity),
      logBytes: role === 'writer' ? growthOf('logBytes', before, activity) : 0,
    }
  }

  /** Stores the use of the clusters that exist, and deletes that of the others. */
  #store(): void {
    const { plane } = this.#account
    const existing = new Set(plane.clustersFrom('').map(({ resourceId }) => resourceId))
    for (const cluster of this.#unstored.keys()) if (!existing.has(cluster)) this.#unstored.delete(cluster)
    for (const batch of Map.groupBy([...this.#unstored], (_, i) => Math.floor(i / BATCH_SIZE)).values()) {
      plane.transaction(() => {
        for (const [cluster, usage] of batch) storeUsage(plane.database, cluster, usage)
      })
      for (const [cluster] of batch) this.#unstored.delete(cluster)
    }
    for (const cluster of meteredClusters(plane.database))
      if (!existing.has(cluster)) plane.transaction(() => deleteUsage(plane.database, cluster))
  }

  close(): void {
    try {
      if (this.#unstored.size > 0) this.#store()
    } catch {
      // A full disk must not keep the region from stopping. Reports show the time as not measured.
    }
  }

  /** Oldest first. @param cluster its resource id */
  daysOf(cluster: string): DailyUsage[] {
    const stored = storedUsage(this.#account.plane.database, cluster)
    const latest = this.#unstored.get(cluster)
    if (latest === undefined) return stored
    const sameDay = stored.find(({ day }) => day === latest.day)
    return [...stored.filter((each) => each !== sameDay), extendDay(sameDay, latest)]
  }
}

const meters = new WeakMap<MeteredAccount, UsageMeter>()

export const meterOf = (account: MeteredAccount): UsageMeter =>
  meters.getOrInsertComputed(account, () => new UsageMeter(account))

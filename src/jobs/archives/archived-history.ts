/** The history of existing clusters in their continuous backups. It asks the store, as the records do not know what it has lost. */
import { checkBases, findGap } from '../../backup/archive/archive-check.ts'
import {
  type ArchiveChain,
  findChains,
  firstPoint,
  lastPoint,
  planRestore,
} from '../../backup/archive/archive-objects.ts'
import { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { volumesOf } from '../../cluster/cluster-kinds.ts'
import { storedRanges, type VolumePeriod } from '../../cluster/decisions/stored-history.ts'
import type { HistoryBackups, StoredListing } from '../../cluster/volumes/history-trimming.ts'
import { parseVolumeName, type VolumeId, volumeName } from '../../protocol/lsn.ts'
import type { BranchPoint, ClusterRecord, RestoreSource, TimeRange } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { parameterFamily } from '../../records/resources/parameter-family.ts'
import { UserError } from '../../system/user-error.ts'
import type { Volumes } from '../../volume/volumes.ts'
import { type ArchiveRecord, archiveRecord, archiveSummaries } from '../snapshots/archive-records.ts'
import type { BackupStores } from '../snapshots/backup-stores.ts'
import type { ArchiveJobs } from './archive-jobs.ts'
import { isDamage, TrimVerification } from './archive-verification.ts'
import { uploadedTimes } from './restorable-time.ts'

export interface ArchivedHistoryDependencies {
  readonly store: ControlStore
  readonly stores: BackupStores
  readonly volumes: Volumes
  readonly jobs: Pick<ArchiveJobs, 'failCheck' | 'stateOf'>
  /** Aborts when the region stops. */
  readonly signal: AbortSignal
}

interface ListedArchive {
  readonly archive: VolumeArchive
  readonly chains: readonly ArchiveChain[]
  /** The record after the listing. */
  readonly record: ArchiveRecord
}

/** Expiry leaves some log before `earliestMs`, which is not offered. */
const timesOf = (chain: ArchiveChain, earliestMs: number): TimeRange => ({
  fromMs: Math.max(firstPoint(chain).timeMs, earliestMs),
  untilMs: lastPoint(chain).timeMs,
})

const timeText = (ms: number): string => new Date(ms).toISOString()

export class ArchivedHistory implements HistoryBackups {
  readonly #dependencies: ArchivedHistoryDependencies
  readonly #verification: TrimVerification

  constructor(dependencies: ArchivedHistoryDependencies) {
    this.#dependencies = dependencies
    this.#verification = new TrimVerification(dependencies.signal)
  }

  get hasStore(): boolean {
    return this.#dependencies.stores.isConfigured
  }

  /** Whether any store has a continuous backup of the volume. */
  hasBackup(volume: VolumeId): boolean {
    return archiveSummaries(this.#dependencies.store.database).some(
      (each) => each.volume === volume && each.is !== 'deleting' && each.earliestMs !== null,
    )
  }

  #record(volume: VolumeId, location = this.#dependencies.stores.current): ArchiveRecord | undefined {
    const record = archiveRecord(this.#dependencies.store.database, volume, location)
    return record?.state.is === 'deleting' ? undefined : record
  }

  /** Lists an archive, and reports a gap that its record does not explain. @throws StoreError */
  async #list(before: ArchiveRecord): Promise<ListedArchive> {
    const { stores, jobs, signal } = this.#dependencies
    const { volume, store } = before
    const archive = new VolumeArchive(await stores.readable(store), volumeName(volume))
    const chains = findChains(await archive.list())
    signal.throwIfAborted()
    const now = (): ArchiveRecord => this.#record(volume, store) ?? before
    // The listing may lack what was uploaded since it began, and what has expired until it ended.
    const gap = findGap(chains, uploadedTimes({ ...before, earliestMs: now().earliestMs }, Date.now()))
    if (gap !== undefined && store === stores.current) {
      // A store whose disk is not mounted lists nothing.
      await this.#checkOwner()
      jobs.failCheck(before, gap)
    }
    return { archive, chains, record: now() }
  }

  async #checkOwner(): Promise<void> {
    const { stores } = this.#dependencies
    await (await stores.writable(stores.current)).owner.check()
  }

  damagedMs(cluster: ClusterRecord): number {
    return Math.max(...volumesOf(cluster).map((volume) => this.#record(volume)?.damagedMs ?? 0))
  }

  /** Only the current store counts, and only while the region owns it: others may be deleted at any time. */
  async list(cluster: ClusterRecord): Promise<StoredListing> {
    const { stores, volumes } = this.#dependencies
    if (!this.hasStore) return { ranges: [], verify: async () => {} }
    await stores.identify()
    await this.#checkOwner()
    const { formerVolumes = [], createdMs, dataSinceMs = createdMs } = cluster
    const periods: (VolumePeriod & { readonly listed: ListedArchive | undefined })[] = []
    let fromMs = Math.max(dataSinceMs, cluster.restoredFrom?.completedMs ?? 0)
    for (const { volume, untilMs } of [...formerVolumes, { volume: cluster.volume, untilMs: Date.now() }]) {
      const before = untilMs > fromMs ? this.#record(volume) : undefined
      const listed = before && (await this.#list(before))
      const { chains = [], record } = listed ?? {}
      const last = chains.at(-1)
      const isComplete =
        volume !== cluster.volume && last !== undefined && lastPoint(last).lsn >= (await volumes.head(volume))
      const times = chains.map((chain) => timesOf(chain, record?.earliestMs ?? untilMs))
      periods.push({ fromMs, untilMs, chains: times, isComplete, damagedMs: record?.damagedMs, listed })
      fromMs = Math.max(fromMs, untilMs)
    }
    const verify = async (times: TimeRange): Promise<void> => {
      for (const { listed, fromMs, untilMs } of periods) {
        const own = { fromMs: Math.max(times.fromMs, fromMs), untilMs: Math.min(times.untilMs, untilMs) }
        if (listed !== undefined) await this.#verify(listed, own)
      }
    }
    return { ranges: storedRanges(periods), verify }
  }

  async #verify({ archive, chains, record }: ListedArchive, { fromMs, untilMs }: TimeRange): Promise<void> {
    const { jobs, signal } = this.#dependencies
    const state = jobs.stateOf(record)
    const times = { fromMs: Math.max(fromMs, record.earliestMs ?? fromMs), untilMs }
    try {
      for (const chain of chains) await this.#verification.run(state, archive, chain, times)
    } catch (error) {
      signal.throwIfAborted()
      // After an expiry, only the next listing shows which objects are still needed.
      if (isDamage(error) && state.record()?.earliestMs === record.earliestMs) jobs.failCheck(record, error)
      throw error
    }
  }

  /**
   * Runs a step of a restore, and reports the damage that it finds in one of the region's archives.
   * @param leavesChunks whether an instance will download chunks later. It cannot report damage, so they are looked for now
   */
  async watchRestore<T>(source: RestoreSource | undefined, leavesChunks: boolean, step: () => Promise<T>): Promise<T> {
    const record = source && this.#restoredRecord(source)
    const inspect = (failure?: StoreError): void => {
      // The restore does not wait, and has its own errors.
      if (record !== undefined)
        this.#inspectRestore(record, source?.archive?.timeMs ?? undefined, failure).catch(() => {})
    }
    try {
      const result = await step()
      if (leavesChunks) inspect()
      return result
    } catch (error) {
      if (isDamage(error)) inspect(error)
      throw error
    }
  }

  /** `borealis restore` names a region and a key also for the region's own backups. */
  #restoredRecord({ id, archive, store, foreign }: RestoreSource): ArchiveRecord | undefined {
    const volume = archive && parseVolumeName(id)
    const isOwn = foreign === null || foreign.key === this.#dependencies.stores.keyOf(undefined)
    return volume !== undefined && isOwn ? this.#record(volume, store) : undefined
  }

  async #inspectRestore(before: ArchiveRecord, timeMs: number | undefined, failure?: StoreError): Promise<void> {
    const { jobs, signal } = this.#dependencies
    // Restores of such times keep failing after the repair.
    if ((timeMs ?? before.latestMs ?? 0) < (before.damagedMs ?? 0)) return
    const { archive, chains } = await this.#list(before)
    const plan = planRestore(chains, timeMs)
    // The time is in a gap, which the listing has reported if it is new.
    if (plan === undefined) return
    const error = failure ?? (await checkBases(archive, [plan.base]).catch((cause: unknown) => cause))
    signal.throwIfAborted()
    const hasExpired = timeMs !== undefined && timeMs < (jobs.stateOf(before).record()?.earliestMs ?? 0)
    if (isDamage(error) && !hasExpired) jobs.failCheck(before, error)
  }

  /**
   * Finds a time in the backups of a cluster, also in those of earlier volumes and in earlier stores.
   * @returns undefined for a time before or after all backups
   * @throws UserError for a time in a gap, and if the store cannot be read
   */
  async pointAt(cluster: ClusterRecord, timeMs: number): Promise<BranchPoint | undefined> {
    const { name, resourceId } = cluster
    const records = archiveSummaries(this.#dependencies.store.database)
      .flatMap((each) => (each.resourceId === resourceId && this.#record(each.volume, each.store)) || [])
      .filter(({ earliestMs }) => earliestMs !== null)
      .sort((a, b) => Number(a.earliestMs) - Number(b.earliestMs))
    const record = records.findLast(
      ({ earliestMs, latestMs }) => Number(earliestMs) <= timeMs && timeMs <= Number(latestMs),
    )
    const listed = await (record && this.#list(record))?.catch((cause: unknown) => {
      if (!(cause instanceof StoreError)) throw cause
      throw new UserError(`only the backup store has ${name} at ${timeText(timeMs)}: ${cause.message}`, { cause })
    })
    const { chains = [] } = listed ?? {}
    const chain = chains.findLast((each) => firstPoint(each).timeMs <= timeMs && timeMs <= lastPoint(each).timeMs)
    if (record === undefined || chain === undefined) {
      const starts = [
        ...chains.map((each) => firstPoint(each).timeMs),
        ...records.map((each) => Number(each.earliestMs)),
      ]
      const nextMs = starts.find((ms) => ms > timeMs)
      if (nextMs === undefined || starts.every((ms) => ms > timeMs)) return undefined
      throw new UserError(`the backup of ${name} has a gap at ${timeText(timeMs)}: it continues at ${timeText(nextMs)}`)
    }
    const { volume, store, cluster: described } = record
    const { lsn } = chain.points.findLast((point) => point.timeMs <= timeMs) ?? firstPoint(chain)
    const version = parameterFamily(described) !== parameterFamily(cluster) && {
      engineVersion: described.engineVersion,
    }
    return { cluster: name, clusterId: resourceId, timeMs, volume, lsn, store, ...version }
  }
}

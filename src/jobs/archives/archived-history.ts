/** The history of existing clusters in their continuous backups. It asks the store, as the records do not know what it has lost. */
import { type ArchiveChain, findChains, firstPoint, lastPoint } from '../../backup/archive/archive-objects.ts'
import { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { type StoredRange, storedRanges, type VolumePeriod } from '../../cluster/decisions/stored-history.ts'
import type { HistoryBackups } from '../../cluster/volumes/history-trimming.ts'
import { type VolumeId, volumeName } from '../../protocol/lsn.ts'
import type { BranchPoint, ClusterRecord, TimeRange } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { parameterFamily } from '../../records/resources/parameter-family.ts'
import { UserError } from '../../system/user-error.ts'
import type { Volumes } from '../../volume/volumes.ts'
import { type ArchiveRecord, archiveRecord, archiveSummaries } from '../snapshots/archive-records.ts'
import type { BackupStores } from '../snapshots/backup-stores.ts'

export interface ArchivedHistoryDependencies {
  readonly store: ControlStore
  readonly stores: BackupStores
  readonly volumes: Volumes
}

/** Expiry leaves some log before `earliestMs`, which is not offered. */
const timesOf = (chain: ArchiveChain, earliestMs: number): TimeRange => ({
  fromMs: Math.max(firstPoint(chain).timeMs, earliestMs),
  untilMs: lastPoint(chain).timeMs,
})

const timeText = (ms: number): string => new Date(ms).toISOString()

export class ArchivedHistory implements HistoryBackups {
  readonly #dependencies: ArchivedHistoryDependencies

  constructor(dependencies: ArchivedHistoryDependencies) {
    this.#dependencies = dependencies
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

  async #chains({ store, volume }: ArchiveRecord): Promise<readonly ArchiveChain[]> {
    const repository = await this.#dependencies.stores.readable(store)
    return findChains(await new VolumeArchive(repository, volumeName(volume)).list())
  }

  damagedMs({ volume }: ClusterRecord): number | undefined {
    return this.#record(volume)?.damagedMs
  }

  /** Only the current store counts, and only while the region owns it: others may be deleted at any time. */
  async ranges(cluster: ClusterRecord): Promise<readonly StoredRange[]> {
    const { stores, volumes } = this.#dependencies
    if (!this.hasStore) return []
    await stores.identify()
    await (await stores.writable(stores.current)).owner.check()
    const { formerVolumes = [], createdMs, dataSinceMs = createdMs } = cluster
    const periods: VolumePeriod[] = []
    let fromMs = Math.max(dataSinceMs, cluster.restoredFrom?.completedMs ?? 0)
    for (const { volume, untilMs } of [...formerVolumes, { volume: cluster.volume, untilMs: Date.now() }]) {
      const record = untilMs > fromMs ? this.#record(volume) : undefined
      const chains = record === undefined ? [] : await this.#chains(record)
      const last = chains.at(-1)
      const isComplete =
        volume !== cluster.volume && last !== undefined && lastPoint(last).lsn >= (await volumes.head(volume))
      const times = chains.map((chain) => timesOf(chain, record?.earliestMs ?? untilMs))
      periods.push({ fromMs, untilMs, chains: times, isComplete, damagedMs: record?.damagedMs })
      fromMs = Math.max(fromMs, untilMs)
    }
    return storedRanges(periods)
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
    const chains = await (record && this.#chains(record))?.catch((cause: unknown) => {
      if (!(cause instanceof StoreError)) throw cause
      throw new UserError(`only the backup store has ${name} at ${timeText(timeMs)}: ${cause.message}`, { cause })
    })
    const chain = chains?.findLast((each) => firstPoint(each).timeMs <= timeMs && timeMs <= lastPoint(each).timeMs)
    if (record === undefined || chain === undefined) {
      const starts = [
        ...(chains ?? []).map((each) => firstPoint(each).timeMs),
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

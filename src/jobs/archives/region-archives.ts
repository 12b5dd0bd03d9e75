/**
 * The continuous backups of all clusters: the log of each volume goes into the backup store while it is written, with a complete
 * copy of the blocks now and then.
 */
import { checkArchive } from '../../backup/archive/archive-check.ts'
import { findExpired, parseObjectName } from '../../backup/archive/archive-objects.ts'
import { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { volumesOf } from '../../cluster/decisions/backtrack.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { type Lsn, parseVolumeName, type VolumeId, volumeName } from '../../protocol/lsn.ts'
import { ownedBy } from '../../records/accounts/owner.ts'
import { type ClusterRecord, isRestoredFrom } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import type { EventKind } from '../../records/events/event-catalog.ts'
import type { ArnScope } from '../../records/names/arn.ts'
import type { Volumes } from '../../volume/volumes.ts'
import {
  type ArchiveRecord,
  archiveRecord,
  archiveRecords,
  deleteArchiveRecord,
  newArchiveRecord,
  putArchiveRecord,
} from '../snapshots/archive-records.ts'
import { recordBackupEvent } from '../snapshots/backup-events.ts'
import { type BackupStores, FREE_BYTES_MIN } from '../snapshots/backup-stores.ts'
import { type Job, JobLane } from '../snapshots/job-lane.ts'
import { describeSource, sourceOf } from '../snapshots/snapshot-source.ts'
import { deleteUnusedData } from '../snapshots/unused-data.ts'
import { UnsentObjects } from './unsent-objects.ts'
import { VolumeArchiving } from './volume-archiving.ts'
import { type ArchiveState, storeWantedBase } from './wanted-base.ts'

export interface RegionArchivesOptions {
  readonly scope: ArnScope
  readonly store: ControlStore
  readonly volumes: Volumes
  /** The folder with the data of all databases; undefined: it is in volumes. */
  readonly databases?: string | undefined
  readonly stores: BackupStores
  /** Called when `slowJobs` may have changed. */
  readonly onChange: () => void
  logError(what: string, error: unknown): void
}

const DAY_MS = 86_400_000
/** A small part of a retention period, which is at least a day. */
const EXPIRE_EVERY_MS = 3_600_000
/** Another copy of the region that has claimed the store is noticed after this time. */
const CHECK_OWNER_MS = 60_000

interface Following {
  readonly archiving: VolumeArchiving
  running: Promise<void> | undefined
}

export class RegionArchives {
  readonly #options: RegionArchivesOptions
  readonly #lane: JobLane
  readonly #followed = new Map<VolumeId, Following>()
  readonly #stopped = new AbortController()
  /** Stores in which archives have left content that may be unused. */
  readonly #unused = new Set<string>()
  #unsent: Promise<UnsentObjects> | undefined
  #queue: UnsentObjects | undefined
  #ownerCheckedMs = Number.NEGATIVE_INFINITY
  #expiredAtMs = Number.NEGATIVE_INFINITY

  constructor(options: RegionArchivesOptions) {
    this.#options = options
    this.#lane = new JobLane((isDue) => this.#nextUpload(isDue), options.logError)
  }

  start(): void {
    this.#lane.start()
  }

  async stop(): Promise<void> {
    this.#stopped.abort()
    await Promise.all([this.#lane.stop(), ...[...this.#followed.values()].map(({ running }) => running)])
  }

  /** The operations that fail at present, and are tried again. */
  get problems(): readonly string[] {
    return this.#lane.problems
  }

  records(): readonly ArchiveRecord[] {
    return archiveRecords(this.#options.store.database)
  }

  // -------------------------------------------------------------- following the volumes

  /** Advances all archives. Call it every second. */
  async follow(nowMs: number): Promise<void> {
    const { store, stores, databases, logError } = this.#options
    if (!stores.isConfigured || databases !== undefined || this.#stopped.signal.aborted) return
    if (this.#mayHaveMoved()) return
    const unsent = await this.#openUnsent()
    for (const cluster of store.clusters()) {
      const isUsable = cluster.stage === 'live' && cluster.hasData && cluster.isRestoring !== true
      if (!isUsable || cluster.keyProblem !== undefined || cluster.isTemporary === true) continue
      this.#activate(cluster)
      const following = this.#following(cluster, unsent)
      following.running ??= following.archiving
        .step(nowMs)
        .catch((error: unknown) => {
          const canRetry = (error instanceof VolumeError || error instanceof StoreError) && error.retryable
          if (!canRetry) logError(`continuous backup of ${cluster.name}`, error)
        })
        .finally(() => {
          following.running = undefined
        })
    }
  }

  #hasOtherStore(): boolean {
    return this.records().some(({ store, state }) => state.is === 'active' && store !== this.#options.stores.current)
  }

  /** Whether the current store may turn out to be that of active archives, at another location. */
  #mayHaveMoved(): boolean {
    return !this.#options.stores.isIdentified && this.#hasOtherStore()
  }

  #event(kind: EventKind, record: ArchiveRecord, details: Readonly<Record<string, string>> = {}): void {
    const { scope, store } = this.#options
    const { name } = this.#clusterOf(record) ?? record.cluster
    recordBackupEvent({ scope, database: store.database }, kind, { ...ownedBy(record.account), name }, details)
  }

  #openUnsent(): Promise<UnsentObjects> {
    this.#unsent ??= this.#loadUnsent()
    return this.#unsent
  }

  /** Objects for a store that is no longer configured are dropped: its archives end a little earlier. */
  async #loadUnsent(): Promise<UnsentObjects> {
    const { stores } = this.#options
    const unsent = await UnsentObjects.open(stores.unsentFolder, FREE_BYTES_MIN)
    if (this.#hasOtherStore())
      for (let key = unsent.next; key !== undefined; key = unsent.next) await unsent.remove(key)
    this.#queue = unsent
    this.#lane.wake()
    return unsent
  }

  /** Creates the archive of a cluster, or continues one that has ended because the region ran without this store. */
  #activate(cluster: ClusterRecord): void {
    const { scope, store, stores } = this.#options
    const record = archiveRecord(store.database, cluster.volume, stores.current)
    if (record === undefined) {
      const described = describeSource({ scope, database: store.database }, sourceOf(cluster))
      this.#put(
        newArchiveRecord({
          account: cluster.account,
          volume: cluster.volume,
          store: stores.current,
          cluster: described,
        }),
      )
    }
    if (record?.state.is !== 'ended') return
    this.#put({ ...record, state: { is: 'active' }, point: null })
    const since = new Date(record.latestMs ?? cluster.createdMs).toISOString()
    this.#event('backupGap', record, { since, reason: 'the region has run without this backup store' })
  }

  #following(cluster: ClusterRecord, unsent: UnsentObjects): Following {
    const { volume } = cluster
    const existing = this.#followed.get(volume)
    if (existing !== undefined) return existing
    const { database } = this.#options.store
    const { stores, volumes } = this.#options
    const location = stores.current
    const record = (): ArchiveRecord | undefined => archiveRecord(database, volume, location)
    const archiving = new VolumeArchiving({
      volumes,
      repository: stores.repositoryIn(unsent.store),
      unsent: {
        get next() {
          return unsent.next
        },
        add: async (object) => {
          await unsent.add(object)
          this.#lane.wake()
        },
      },
      record,
      change: (change) => {
        const before = record()
        if (before !== undefined) this.#put({ ...before, ...change })
      },
      onGap: (sinceMs, reason) => {
        const now = record()
        if (now !== undefined) this.#event('backupGap', now, { since: new Date(sinceMs).toISOString(), reason })
      },
    })
    const following: Following = { archiving, running: undefined }
    this.#followed.set(volume, following)
    return following
  }

  #put(record: ArchiveRecord): void {
    const before = archiveRecord(this.#options.store.database, record.volume, record.store)
    putArchiveRecord(this.#options.store.database, record)
    if (before?.wantedBase?.id !== record.wantedBase?.id || before?.state.is !== record.state.is)
      this.#options.onChange()
  }

  // -------------------------------------------------------------- storing the log

  #nextUpload(isDue: (key: string) => boolean): Job | undefined {
    const { stores, onChange } = this.#options
    const job = stores.isOpen
      ? { key: `storing the log of clusters in ${stores.current}`, run: () => this.#upload() }
      : { key: `opening the backup store ${stores.current}`, run: () => stores.openCurrent().finally(onChange) }
    return (!stores.isOpen || this.#queue?.next !== undefined) && isDue(job.key) ? job : undefined
  }

  async #upload(): Promise<void> {
    const { stores } = this.#options
    const unsent = this.#queue
    const key = unsent?.next
    if (unsent === undefined || key === undefined) return
    const { repository, owner } = await stores.writable(stores.current)
    if (performance.now() - this.#ownerCheckedMs > CHECK_OWNER_MS) {
      await owner.check()
      this.#ownerCheckedMs = performance.now()
    }
    const [volume, object] = parseKey(key)
    const record = volume && archiveRecord(this.#options.store.database, volume, stores.current)
    // An archive that is being deleted needs no more log.
    if (record && record.state.is !== 'deleting') {
      await repository.store.create(key, await unsent.store.read(key))
      const now = archiveRecord(this.#options.store.database, record.volume, record.store)
      if (now !== undefined && object?.kind === 'log')
        this.#put({ ...now, latestMs: Math.max(now.latestMs ?? 0, object.point.timeMs) })
    }
    await unsent.remove(key)
  }

  // -------------------------------------------------------------- everything else

  /** Does the scheduled work. Call it every minute. */
  async runSchedule(nowMs: number): Promise<void> {
    const { scope, store, stores } = this.#options
    const { database } = store
    if (this.#mayHaveMoved()) return
    const clusters = new Map(store.clusters().map((cluster) => [cluster.volume, cluster]))
    for (const record of this.records()) {
      if (record.state.is !== 'active') continue
      const cluster = clusters.get(record.volume)
      const hasStore = record.store === stores.current && stores.isConfigured
      if (cluster === undefined && hasStore && (await this.#completeFormer(record, nowMs))) continue
      if (cluster === undefined || !hasStore) {
        this.#end(record, nowMs, false)
        continue
      }
      if (cluster.stage !== 'live' || record.point === null) continue
      const described = describeSource({ scope, database }, sourceOf(cluster))
      if (record.earliestMs === null || JSON.stringify(described) === JSON.stringify(record.cluster)) continue
      const object = { kind: 'cluster', point: { ...record.point, timeMs: nowMs } } as const
      const unsent = await this.#openUnsent()
      const archive = new VolumeArchive(stores.repositoryIn(unsent.store), volumeName(record.volume))
      await unsent.add(await archive.sealJson(object, { cluster: described }))
      const now = archiveRecord(database, record.volume, record.store)
      if (now !== undefined) this.#put({ ...now, cluster: described })
      this.#lane.wake()
    }
    if (nowMs - this.#expiredAtMs > EXPIRE_EVERY_MS) this.#options.onChange()
  }

  /**
   * Completes the archive of a volume that its cluster had until a backtrack.
   * @returns false when no cluster had the volume
   */
  async #completeFormer(record: ArchiveRecord, nowMs: number): Promise<boolean> {
    const { store, volumes } = this.#options
    const { volume } = record
    const cluster = store
      .clusters()
      .find(({ formerVolumes = [] }) => formerVolumes.some((each) => each.volume === volume))
    if (cluster === undefined) return false
    if ((await volumes.get(volume)).stage !== 'retired') return true
    const { running, archiving } = this.#following({ ...cluster, volume }, await this.#openUnsent())
    await running
    await archiving.finish(await volumes.head(volume), nowMs)
    const now = archiveRecord(store.database, volume, record.store)
    // Without its complete copy, which may still be uploaded, the log is worthless.
    if (now?.wantedBase === null) this.#end(now, nowMs, false)
    return true
  }

  #end(record: ArchiveRecord, atMs: number, isDeleted: boolean): void {
    this.#followed.delete(record.volume)
    this.#put({ ...record, wantedBase: null, state: { is: 'ended', atMs, isDeleted } })
  }

  #clusterOf({ volume }: ArchiveRecord): ClusterRecord | undefined {
    return this.#options.store.clusters().find((each) => each.volume === volume)
  }

  /** Jobs that must not run beside an upload of a snapshot. */
  slowJobs(): readonly Job[] {
    if (this.#mayHaveMoved()) return []
    const records = this.records()
    // Volumes that cannot be decrypted at present can be read later.
    const readable = records.filter((record) => this.#clusterOf(record)?.keyProblem === undefined)
    const nowMs = Date.now()
    return [
      ...readable
        .filter(({ wantedBase, state }) => wantedBase !== null && state.is === 'active')
        .map((record) => ({
          key: `continuous backup of ${record.cluster.name}`,
          run: () => this.#storeBase(record),
        })),
      ...records
        .filter(({ state }) => state.is === 'deleting')
        .map((record) => ({
          key: `deleting the continuous backup of ${record.cluster.name}`,
          run: () => this.#delete(record),
        })),
      ...readable
        .filter((record) => this.#isCheckDue(record, nowMs))
        .map((record) => ({
          key: `checking the continuous backup of ${record.cluster.name}`,
          run: () => this.#check(record),
        })),
      ...(nowMs - this.#expiredAtMs > EXPIRE_EVERY_MS && records.length > 0
        ? [{ key: 'deleting expired continuous backups', run: () => this.#expire(nowMs) }]
        : []),
      ...[...this.#unused].map((location) => ({
        key: `deleting unused data in ${location}`,
        run: () => this.#free(location),
      })),
    ]
  }

  async #storeBase(record: ArchiveRecord): Promise<void> {
    const { volume, store: location } = record
    const { volumes, stores, store } = this.#options
    const { repository, owner } = await stores.writable(location)
    const state: ArchiveState = {
      volumes,
      record: () => archiveRecord(store.database, volume, location),
      change: (change) => this.#change({ volume, store: location }, change),
    }
    const { signal } = this.#stopped
    try {
      await storeWantedBase(state, new VolumeArchive(repository, volumeName(volume)), {
        signal,
        checkOwner: () => owner.check(),
      })
    } catch (error) {
      if (!signal.aborted) throw error
    }
    if (typeof record.problem === 'string' && state.record()?.problem === null) this.#event('backupRepaired', record)
  }

  /** Once a day, as soon as there is something to restore. */
  #isCheckDue({ state, base, checkedMs = 0 }: ArchiveRecord, nowMs: number): boolean {
    return state.is === 'active' && base !== null && nowMs - checkedMs > DAY_MS
  }

  async #check(record: ArchiveRecord): Promise<void> {
    const { volumes, stores, logError } = this.#options
    const { repository } = await stores.writable(record.store)
    const archive = new VolumeArchive(repository, volumeName(record.volume))
    try {
      // While a chain begins, its log may be stored before its complete copy.
      const storedUntilMs = record.point === null || record.wantedBase !== null ? 0 : (record.latestMs ?? 0)
      const point = await checkArchive(volumes, record.volume, archive, Math.random, storedUntilMs)
      this.#change(record, { checkedMs: Date.now(), problem: null, ...(point && { verifiedMs: point.timeMs }) })
    } catch (error) {
      if (!(error instanceof StoreError) || error.retryable) throw error
      // The next complete copy repairs what cannot be restored.
      this.#change(record, { checkedMs: Date.now(), problem: error.message, point: null, base: null })
      this.#event('backupDamaged', record, { reason: error.message })
      logError(`the continuous backup of ${record.cluster.name} is damaged, and begins again`, error)
    }
  }

  #change({ volume, store }: Pick<ArchiveRecord, 'volume' | 'store'>, change: Partial<ArchiveRecord>): void {
    const now = archiveRecord(this.#options.store.database, volume, store)
    if (now !== undefined) this.#put({ ...now, ...change })
  }

  async #expire(nowMs: number): Promise<void> {
    const { stores, store } = this.#options
    // A restore may need what is about to expire.
    const isInUse = (volume: string): boolean => store.clusters().some((each) => isRestoredFrom(each, volume))
    const records = this.records().toSorted((a, b) => (a.latestMs ?? 0) - (b.latestMs ?? 0))
    for (const record of records) {
      const name = volumeName(record.volume)
      // The period may have been changed since an earlier archive of the cluster ended.
      const newest = records.findLast(({ cluster }) => cluster.resourceId === record.cluster.resourceId) ?? record
      const days = newest.cluster.settings.backupRetentionDays
      const sinceMs = nowMs - days * DAY_MS
      if (record.state.is === 'deleting' || isInUse(name)) continue
      if (record.state.is === 'ended' && record.state.atMs < sinceMs) {
        this.#put({ ...record, state: { is: 'deleting' } })
        continue
      }
      if ((record.earliestMs ?? nowMs) >= sinceMs) continue
      const { repository, owner } = await stores.writable(record.store)
      const archive = new VolumeArchive(repository, name)
      const expired = findExpired(await archive.list(), sinceMs)
      if (expired.length === 0) continue
      await owner.check()
      await archive.delete(expired)
      if (expired.some(({ kind }) => kind === 'base')) this.#unused.add(record.store)
      this.#change(record, { earliestMs: sinceMs })
    }
    this.#expiredAtMs = nowMs
  }

  async #delete(record: ArchiveRecord): Promise<void> {
    const { stores, store } = this.#options
    const { repository, owner } = await stores.writable(record.store)
    const archive = new VolumeArchive(repository, volumeName(record.volume))
    await owner.check()
    await archive.delete(await archive.list())
    deleteArchiveRecord(store.database, record)
    this.#unused.add(record.store)
  }

  async #free(location: string): Promise<void> {
    const { scope, store, stores } = this.#options
    await deleteUnusedData({ scope, database: store.database }, stores, location)
    this.#unused.delete(location)
  }

  // -------------------------------------------------------------- deleted clusters

  /** Deletes all archives of a cluster. @param resourceId that of the cluster */
  delete(resourceId: string): void {
    for (const record of this.records())
      if (record.cluster.resourceId === resourceId) {
        this.#followed.delete(record.volume)
        this.#put({ ...record, wantedBase: null, state: { is: 'deleting' } })
      }
  }

  /** Only opening a volume shows its end, unless it is retired. */
  async #findEnd(volume: VolumeId): Promise<Lsn> {
    const { volumes } = this.#options
    if ((await volumes.get(volume)).stage === 'retired') return volumes.head(volume)
    const writer = await volumes.open(volume)
    writer.close()
    return writer.vdl
  }

  /** Completes the archive of a volume that nothing writes to any more, and that is about to be deleted. */
  async releaseVolume(volume: VolumeId): Promise<void> {
    const { stores, store } = this.#options
    const own = (): ArchiveRecord[] => this.records().filter((each) => each.volume === volume)
    if (own().some(({ state, store }) => state.is === 'active' && store !== stores.current)) await stores.identify()
    // Archives from before an upgrade, a backtrack or another store are retained, too.
    for (const { state, ...ended } of own())
      if (state.is === 'ended') this.#put({ ...ended, state: { ...state, isDeleted: true } })
      else if (state.is === 'active' && ended.store !== stores.current) this.#end({ ...ended, state }, Date.now(), true)
    const record = archiveRecord(store.database, volume, stores.current)
    if (record?.state.is !== 'active') return
    // The region may have started after the deletion was requested.
    const cluster = store.clusters().find((each) => volumesOf(each).includes(volume))
    // What is not in the store yet cannot be read any more.
    if (cluster?.keyProblem !== undefined) return this.#end(record, Date.now(), true)
    const following = cluster && this.#following({ ...cluster, volume }, await this.#openUnsent())
    await following?.running
    await following?.archiving.finish(await this.#findEnd(volume), Date.now())
    const now = archiveRecord(store.database, volume, stores.current)
    if (now === undefined) return
    // Without any complete copy, there is nothing to restore.
    if (now.wantedBase !== null) await this.#storeBase(now)
    this.#end(archiveRecord(store.database, volume, stores.current) ?? now, Date.now(), true)
  }
}

/** @returns the volume and the object that a key names */
function parseKey(key: string) {
  const [, , volume = '', name = ''] = key.split('/')
  return [parseVolumeName(volume), parseObjectName(name)] as const
}

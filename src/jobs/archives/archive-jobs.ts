/** The jobs of continuous backups that must not run beside an upload of a snapshot: base backups, checks, expiry and deletion. */

import { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import { type VolumeId, volumeName } from '../../protocol/lsn.ts'
import { isRestoredFrom } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import type { EventKind } from '../../records/events/event-catalog.ts'
import type { ArnScope } from '../../records/names/arn.ts'
import { clockDistanceMs } from '../../system/time/wall-clock.ts'
import type { Volumes } from '../../volume/volumes.ts'
import type { Job } from '../job-lane.ts'
import {
  type ArchiveRecord,
  type ArchiveSummary,
  archiveRecord,
  archiveSummaries,
  deleteArchiveRecord,
} from '../snapshots/archive-records.ts'
import type { FailureKind } from '../snapshots/backup-failures.ts'
import type { BackupStores } from '../snapshots/backup-stores.ts'
import { deleteUnusedData } from '../snapshots/unused-data.ts'
import { expireArchives } from './archive-expiry.ts'
import { isCheckDue, markDamaged, verifyArchive } from './archive-verification.ts'
import { type ArchiveState, storeWantedBase } from './wanted-base.ts'

/** A small part of a retention period, which is at least a day. */
const EXPIRE_EVERY_MS = 3_600_000

export type ArchiveKey = Pick<ArchiveRecord, 'volume' | 'store'>

interface ArchiveJobsOptions {
  readonly scope: ArnScope
  readonly store: ControlStore
  readonly volumes: Volumes
  readonly stores: BackupStores
  readonly signal: AbortSignal
  /** Called when another job may be due. */
  readonly onChange: () => void
  /** Whether log of the volume is being uploaded. */
  isStoring(volume: VolumeId): boolean
  change(key: ArchiveKey, change: Partial<ArchiveRecord>): void
  recordEvent(kind: EventKind, record: ArchiveRecord, details?: Readonly<Record<string, string>>): void
  logError(what: string, error: unknown): void
}

export class ArchiveJobs {
  readonly #options: ArchiveJobsOptions
  /** Stores in which archives have left content that may be unused. */
  readonly #unused = new Set<string>()
  #expiredAtMs = Number.NEGATIVE_INFINITY

  constructor(options: ArchiveJobsOptions) {
    this.#options = options
  }

  isExpiryDue(nowMs: number): boolean {
    return clockDistanceMs(this.#expiredAtMs, nowMs) > EXPIRE_EVERY_MS
  }

  due(nowMs: number): readonly Job[] {
    const summaries = archiveSummaries(this.#options.store.database)
    // Volumes that cannot be decrypted at present can be read later.
    const locked = new Set(this.#options.store.clusters().flatMap((each) => (each.keyProblem ? [each.volume] : [])))
    const readable = summaries.filter(({ volume }) => !locked.has(volume))
    const jobOf =
      (what: string, kind: FailureKind, run: (record: ArchiveRecord) => Promise<void>) =>
      (summary: ArchiveSummary) => ({
        key: `${what} of ${summary.name}`,
        run: async () => {
          const record = this.stateOf(summary).record()
          if (record !== undefined) await this.#options.stores.failures.counting(summary, kind, run(record))
        },
      })
    return [
      ...readable
        .filter(({ wantedBaseId, is }) => wantedBaseId !== null && is === 'active')
        .map(jobOf('continuous backup', 'base', (record) => this.storeBase(record))),
      ...summaries
        .filter(({ is, volume }) => is === 'deleting' && !this.#options.isStoring(volume) && !this.#isRestored(volume))
        .map(jobOf('deleting the continuous backup', 'expiry', (record) => this.#delete(record))),
      ...readable
        .filter((summary) => isCheckDue(summary, nowMs))
        .map(jobOf('checking the continuous backup', 'check', (record) => this.#check(record))),
      ...(this.isExpiryDue(nowMs) && summaries.length > 0
        ? [{ key: 'deleting expired continuous backups', run: () => this.#expire(nowMs) }]
        : []),
      ...[...this.#unused].map((location) => ({
        key: `deleting unused data in ${location}`,
        run: () => this.#free(location),
      })),
    ]
  }

  /** Whether a clone of a deleted cluster still reads its archive. */
  #isRestored(volume: VolumeId): boolean {
    return this.#options.store.clusters().some((each) => !each.isTemporary && isRestoredFrom(each, volumeName(volume)))
  }

  async storeBase(record: ArchiveRecord): Promise<void> {
    const { repository, owner } = await this.#options.stores.writable(record.store)
    const state = this.stateOf(record)
    const { signal } = this.#options
    try {
      await storeWantedBase(state, new VolumeArchive(repository, volumeName(record.volume)), {
        signal,
        checkOwner: () => owner.check(),
      })
    } catch (error) {
      if (!signal.aborted) throw error
    }
    if (typeof record.problem === 'string' && state.record()?.problem === null)
      this.#options.recordEvent('backupRepaired', record)
  }

  async #check(record: ArchiveRecord): Promise<void> {
    const { repository } = await this.#options.stores.writable(record.store)
    const archive = new VolumeArchive(repository, volumeName(record.volume))
    const damage = await verifyArchive(this.stateOf(record), record, archive)
    if (damage !== undefined) this.failCheck(record, damage)
  }

  /** @see repair */
  failCheck(checked: ArchiveRecord, damage: Error): void {
    if (this.repair(checked, damage)) this.#options.stores.failures.count(checked.cluster, 'check')
  }

  /**
   * Marks an archive as damaged, and lets it begin again unless it has ended.
   * @param checked the record from before the damage was found
   * @returns false if the damage is known already
   */
  repair(checked: ArchiveRecord, damage: Error): boolean {
    const { recordEvent, logError } = this.#options
    const state = this.stateOf(checked)
    const record = state.record()
    if (record === undefined || record.state.is === 'deleting') return false
    if (record.base === null || record.damagedMs !== checked.damagedMs) return false
    markDamaged(state, damage)
    const { name } = record.cluster
    if (record.state.is === 'active') {
      recordEvent('backupDamaged', record, { reason: damage.message })
      logError(`the continuous backup of ${name} is damaged, and begins again`, damage)
    } else {
      const time = new Date(record.latestMs ?? record.state.atMs).toISOString()
      recordEvent('endedBackupDamaged', record, { time, reason: damage.message })
      logError(`the continuous backup of ${name} up to ${time} is damaged`, damage)
      this.#checkSuccessor(record)
    }
    return true
  }

  /** The cluster's present archive shares chunks with its earlier ones. */
  #checkSuccessor({ cluster, store }: ArchiveRecord): void {
    for (const each of archiveSummaries(this.#options.store.database))
      if (each.is === 'active' && each.resourceId === cluster.resourceId && each.store === store)
        this.#options.change(each, { checkedMs: 0 })
    this.#options.onChange()
  }

  stateOf(key: ArchiveKey): ArchiveState {
    const { volumes, store, change } = this.#options
    const record = () => archiveRecord(store.database, key.volume, key.store)
    return { volumes, record, change: (changed) => change(key, changed) }
  }

  async #expire(nowMs: number): Promise<void> {
    const onBaseDeleted = (location: string): void => void this.#unused.add(location)
    await expireArchives({ ...this.#options, onBaseDeleted }, nowMs)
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
}

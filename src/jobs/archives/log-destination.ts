/**
 * Stores unsent objects in the current backup store. Log and descriptions of clusters refer to no content, so unlike complete
 * copies they can be stored while unused content is deleted.
 */
import type { DatabaseSync } from 'node:sqlite'
import type { RepositoryOwner } from '../../backup/repository/repository-owner.ts'
import type { ObjectStore } from '../../backup/stores/object-store.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import { archiveRecord, putArchiveRecord } from '../snapshots/archive-records.ts'
import type { BackupStores } from '../snapshots/backup-stores.ts'
import type { UnsentObject } from './unsent-objects.ts'

/** Another copy of the region that has claimed the store is noticed after this time. */
const CHECK_OWNER_MS = 60_000

export interface LogDestinationDependencies {
  readonly database: DatabaseSync
  readonly stores: BackupStores
  /** Called when the last upload of an archive that is being deleted has ended. */
  onDeletable(): void
}

export class LogDestination {
  readonly #dependencies: LogDestinationDependencies
  readonly #storing = new Set<VolumeId>()
  #ownerCheck: { readonly startedMs: number; readonly passed: Promise<void> } | undefined

  constructor(dependencies: LogDestinationDependencies) {
    this.#dependencies = dependencies
  }

  /** Whether an object of the volume is being created. Deleting its archive now would leave that object behind. */
  isStoring(volume: VolumeId): boolean {
    return this.#storing.has(volume)
  }

  /** Does nothing for objects that no archive needs. Only one call at a time for each volume. @throws StoreError */
  async store({ key, volume, object }: UnsentObject, source: ObjectStore): Promise<void> {
    const { database, stores, onDeletable } = this.#dependencies
    if (volume === undefined || object === undefined) return
    const { repository, owner } = await stores.writable(stores.current)
    await this.#checkOwner(owner)
    let record = archiveRecord(database, volume, stores.current)
    if (record === undefined || record.state.is === 'deleting') return
    this.#storing.add(volume)
    try {
      await repository.store.create(key, await source.read(key))
    } finally {
      this.#storing.delete(volume)
      record = archiveRecord(database, volume, stores.current)
      if (record?.state.is === 'deleting') onDeletable()
    }
    if (record !== undefined && object.kind === 'log')
      putArchiveRecord(database, { ...record, latestMs: Math.max(record.latestMs ?? 0, object.point.timeMs) })
  }

  /** All uploads share one check. The next upload repeats a check that has failed. */
  #checkOwner(owner: RepositoryOwner): Promise<void> {
    if (this.#ownerCheck === undefined || performance.now() - this.#ownerCheck.startedMs > CHECK_OWNER_MS) {
      const passed = owner.check()
      this.#ownerCheck = { startedMs: performance.now(), passed }
      passed.catch(() => {
        this.#ownerCheck = undefined
      })
    }
    return this.#ownerCheck.passed
  }
}

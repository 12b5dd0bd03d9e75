/** Reads which backups a lost region has in its store, and corrects its records, which may be older. */
import type { DatabaseSync } from 'node:sqlite'
import {
  findChains,
  firstPoint,
  lastPoint,
  parseObjectName,
  planRestore,
} from '../../backup/archive/archive-objects.ts'
import { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import type { ArchiveKey, Repository } from '../../backup/repository/repository.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { describeArchived } from '../../jobs/archives/stored-archives.ts'
import {
  type ArchiveRecord,
  archiveRecords,
  deleteArchiveRecord,
  newArchiveRecord,
  putArchiveRecord,
} from '../../jobs/snapshots/archive-records.ts'
import { parseManifest, type SnapshotManifest } from '../../jobs/snapshots/snapshot-manifest.ts'
import {
  deleteSnapshotRecord,
  putSnapshotRecord,
  type SnapshotRecord,
  snapshotRecords,
} from '../../jobs/snapshots/snapshot-records.ts'
import { parseVolumeName, type VolumeId } from '../../protocol/lsn.ts'
import { accountId } from '../../records/accounts/account.ts'
import { memberAccounts } from '../../records/accounts/member-accounts.ts'
import { type Owned, ownedBy } from '../../records/accounts/owner.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import type { Backup } from './restored-clusters.ts'

export interface BackupSources {
  readonly records: ControlStore
  readonly repository: Repository
  /** The store's location in the saved records, and now. */
  readonly savedAs: string
  readonly location: string
  readonly nowMs: number
  readonly note: (line: string) => void
}

/** @returns the error of an object that is damaged or missing. Any other error says nothing about the object */
const orDamage = <T>(work: Promise<T>): Promise<T | StoreError> =>
  work.catch((error: unknown) => {
    if (error instanceof StoreError && (error.code === 'Corrupt' || error.code === 'NotFound')) return error
    throw error
  })

/** The restored region must not claim other stores, or delete from them: the command has watched only this one. */
export function forgetOtherStores({ records: { database }, savedAs, note }: BackupSources): void {
  const snapshots = snapshotRecords(database).filter(({ store }) => store !== savedAs)
  const archives = archiveRecords(database).filter(({ store }) => store !== savedAs)
  for (const { id } of snapshots) deleteSnapshotRecord(database, id)
  for (const each of archives) deleteArchiveRecord(database, each)
  for (const store of new Set([...snapshots, ...archives].map((each) => each.store)))
    note(
      store === 'home'
        ? 'not restored: the snapshots that were in the lost home'
        : `not restored: the backups in the earlier store ${store}; borealis restore --from lists them`,
    )
}

// -------------------------------------------------------------- snapshots

/** Returns the owner of a snapshot that was taken after the save; undefined if the records lack that account. */
function ownerOfManifest(database: DatabaseSync, { account }: SnapshotManifest): Owned | undefined {
  if (account === accountId(database)) return {}
  return memberAccounts(database).some(({ id }) => id === account) ? ownedBy(account) : undefined
}

const isEnding = ({ state }: SnapshotRecord): boolean => /^(?:failed|deleting|removed)$/.test(state.is)

/** @returns the snapshots that can be restored @throws StoreError */
export async function adoptSnapshots({ records, repository, location, note }: BackupSources): Promise<Backup[]> {
  const { database } = records
  const stored = new Set(await repository.listManifests())
  const known = new Map(snapshotRecords(database).map((each) => [each.id, { ...each, store: location }]))
  for (const record of known.values()) {
    if (stored.has(record.id) || isEnding(record)) putSnapshotRecord(database, record)
    else {
      deleteSnapshotRecord(database, record.id)
      if (record.type === 'manual') note(`not restored: snapshot ${record.name}, which is not in the store`)
    }
  }
  const backups: Backup[] = []
  for (const id of stored) {
    const record = known.get(id)
    if (record !== undefined && isEnding(record)) continue
    const state = { is: 'available' } as const
    // A copy no longer needs the key of its source.
    const copyOf = record?.copyOf ? { id: record.copyOf.id, name: record.copyOf.name } : null
    const manifest = await orDamage(repository.readManifest(id).then(parseManifest))
    if (manifest instanceof StoreError) {
      if (record !== undefined) putSnapshotRecord(database, { ...record, copyOf, state, isDamaged: true })
      note(`warning: snapshot ${record?.name ?? id} cannot be read: ${manifest.message}`)
      continue
    }
    const { details, contents } = manifest
    const owner = record ?? ownerOfManifest(database, manifest)
    if (owner === undefined) {
      note(`not restored: snapshot ${details.name}, whose account is newer than the records`)
      continue
    }
    putSnapshotRecord(database, { ...details, volume: null, ...owner, id, store: location, copyOf, state })
    if (record?.isDamaged === true || !details.cluster.hasData) continue
    const source = { snapshot: details.name, id, store: location, foreign: null }
    const point = { volume: contents.volume, lsn: contents.lsn, timeMs: details.createdMs }
    backups.push({ ...point, source, cluster: details.cluster, isAfterRecords: false })
  }
  return backups
}

// -------------------------------------------------------------- continuous backups

/** Returns the record of an archive that began after the save; undefined if its cluster is unknown. */
async function describeNewArchive(
  { records, repository, location, note }: BackupSources,
  name: string,
  volume: VolumeId,
): Promise<ArchiveRecord | undefined> {
  const cluster = await orDamage(describeArchived(new VolumeArchive(repository, name)))
  const owner =
    cluster instanceof StoreError
      ? records.clusters().find((each) => each.volume === volume)
      : records.clusterById(cluster.resourceId)
  if (cluster instanceof StoreError)
    note(`warning: the continuous backup of ${owner?.name ?? name} cannot be read: ${cluster.message}`)
  else if (owner === undefined)
    note(`not restored: cluster ${cluster.name}, which the records lack: use borealis restore ${cluster.name} --from`)
  else return newArchiveRecord({ account: owner.account, volume, store: location, cluster })
  return undefined
}

/**
 * Ends all archives, as restored clusters have new volumes. They stay for their retention period, from now on.
 * @param keys the objects of the region's archives
 * @returns the archives that can be restored
 * @throws StoreError
 */
export async function adoptArchives(sources: BackupSources, keys: readonly ArchiveKey[]): Promise<Backup[]> {
  const { records, location, nowMs } = sources
  const { database } = records
  const known = new Map(archiveRecords(database).map((each) => [each.volume, each]))
  for (const each of known.values()) deleteArchiveRecord(database, each)
  const backups: Backup[] = []
  for (const [name, objects] of Map.groupBy(keys, ({ volume }) => volume)) {
    const volume = parseVolumeName(name)
    if (volume === undefined) continue
    const chains = findChains(objects.flatMap((each) => parseObjectName(each.name) ?? []))
    const [first, last] = [chains[0], chains.at(-1)]
    const record = known.get(volume) ?? (last && (await describeNewArchive(sources, name, volume)))
    if (record === undefined) continue
    const ended = { ...record, store: location, point: null, wantedBase: null, base: planRestore(chains)?.base ?? null }
    if (first === undefined || last === undefined || record.state.is === 'deleting') {
      putArchiveRecord(database, { ...ended, state: { is: 'deleting' } })
      continue
    }
    const { lsn, timeMs } = lastPoint(last)
    putArchiveRecord(database, {
      ...ended,
      state: record.state.is === 'ended' ? record.state : { is: 'ended', atMs: nowMs, isDeleted: false },
      earliestMs: Math.max(record.earliestMs ?? 0, firstPoint(first).timeMs),
      latestMs: timeMs,
    })
    const { cluster } = record
    const source = { snapshot: cluster.name, id: name, archive: { timeMs: null }, store: location, foreign: null }
    backups.push({ source, cluster, volume: name, lsn, timeMs, isAfterRecords: !known.has(volume) })
  }
  return backups
}

/** Lists the archives of a cluster that is not restored as retained backups. */
export function retainArchives(database: DatabaseSync, resourceIds: ReadonlySet<string>): void {
  for (const { state, ...record } of archiveRecords(database))
    if (state.is === 'ended' && resourceIds.has(record.cluster.resourceId))
      putArchiveRecord(database, { ...record, state: { ...state, isDeleted: true } })
}

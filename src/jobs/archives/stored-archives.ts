/** Reads the continuous backups in a store, without the region that has written them. */
import { type ArchiveObject, findChains, firstPoint, lastPoint } from '../../backup/archive/archive-objects.ts'
import { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import type { RecoveryKey } from '../../backup/repository/recovery-key.ts'
import { listArchiveKeys, Repository } from '../../backup/repository/repository.ts'
import type { ObjectStore } from '../../backup/stores/object-store.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import type { OnUnopened } from '../snapshots/foreign-snapshots.ts'
import type { SnapshotCluster } from '../snapshots/snapshot.ts'
import { parseSnapshotCluster } from '../snapshots/snapshot-manifest.ts'

export interface StoredArchive {
  /** The region that has written it. */
  readonly region: string
  /** `vol-0a1b2c3d` */
  readonly volume: string
  readonly cluster: SnapshotCluster
  /** The times that can be restored, the newest part last. */
  readonly ranges: readonly { readonly fromMs: number; readonly toMs: number }[]
}

/** @returns what the cluster was at a time @param timeMs undefined: the newest one @throws StoreError */
export async function describeArchived(archive: VolumeArchive, timeMs?: number): Promise<SnapshotCluster> {
  return describeFrom(archive, await archive.list(), timeMs)
}

async function describeFrom(
  archive: VolumeArchive,
  objects: readonly ArchiveObject[],
  timeMs = Number.POSITIVE_INFINITY,
): Promise<SnapshotCluster> {
  const all = objects.filter(({ kind }) => kind === 'cluster').sort((a, b) => a.point.timeMs - b.point.timeMs)
  const object = all.findLast(({ point }) => point.timeMs <= timeMs) ?? all[0]
  if (object === undefined)
    throw new StoreError('NotFound', `the backup of ${archive.volume} does not describe its cluster`)
  return parseSnapshotCluster((await archive.readJson(object)).cluster, 'cluster')
}

/** Lists the archives that the key opens. @throws StoreError */
export async function listStoredArchives(
  store: ObjectStore,
  key: RecoveryKey,
  onUnopened?: OnUnopened,
): Promise<StoredArchive[]> {
  const volumes = new Set((await listArchiveKeys(store)).map(({ region, volume }) => `${region}/${volume}`))
  const archives: StoredArchive[] = []
  for (const each of volumes) {
    const [region = '', volume = ''] = each.split('/')
    const archive = new VolumeArchive(new Repository(store, region, key), volume)
    try {
      const objects = await archive.list()
      const ranges = findChains(objects).map((chain) => ({
        fromMs: firstPoint(chain).timeMs,
        toMs: lastPoint(chain).timeMs,
      }))
      if (ranges.length > 0) archives.push({ region, volume, cluster: await describeFrom(archive, objects), ranges })
    } catch (error) {
      // It was encrypted with the key of another region, or deleted meanwhile.
      if (!(error instanceof StoreError) || (error.code !== 'Corrupt' && error.code !== 'NotFound')) throw error
      if (error.code === 'Corrupt') onUnopened?.(region, error)
    }
  }
  return archives.sort((a, b) => (a.ranges.at(-1)?.toMs ?? 0) - (b.ranges.at(-1)?.toMs ?? 0))
}

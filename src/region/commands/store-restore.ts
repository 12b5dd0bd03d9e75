/** Restores a cluster from a backup of any region, with nothing but the backup store and its recovery key. */
import { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import type { Repository } from '../../backup/repository/repository.ts'
import { engineNamed } from '../../engine/engines.ts'
import { describeArchived } from '../../jobs/archives/stored-archives.ts'
import { restoreSettings } from '../../jobs/snapshots/restored-settings.ts'
import type { SnapshotCluster } from '../../jobs/snapshots/snapshot.ts'
import { parseManifest } from '../../jobs/snapshots/snapshot-manifest.ts'
import { arnOf } from '../../records/names/arn.ts'
import { replaceTags } from '../../records/resources/tags.ts'
import { defaultInstanceSettings } from '../../records/settings/defaults.ts'
import type { Region } from '../region.ts'

export interface StoreRestore {
  /** The name of the new cluster. */
  readonly name: string
  /** The location of the backup store. */
  readonly store: string
  /** The region that has created the backup. */
  readonly region: string
  /** The snapshot; for a continuous backup, the volume, such as `vol-0a1b2c3d`. */
  readonly id: string
  /** The time to restore from a continuous backup; null for the newest state. */
  readonly archive?: { readonly timeMs: number | null }
  /** The recovery key of that region. */
  readonly key: string
}

async function describeBackup(
  repository: Repository,
  { id, archive }: StoreRestore,
): Promise<{ readonly backup: string; readonly cluster: SnapshotCluster }> {
  if (archive === undefined) {
    const { details } = parseManifest(await repository.readManifest(id))
    return { backup: details.name, cluster: details.cluster }
  }
  const cluster = await describeArchived(new VolumeArchive(repository, id), archive.timeMs ?? undefined)
  return { backup: cluster.name, cluster }
}

/** Creates the cluster with one instance. Its data is copied before that starts. @throws StoreError, ControlPlaneError */
export async function startStoreRestore(region: Region, restore: StoreRestore): Promise<void> {
  const { control, hosts, store, backups } = region
  const { name, key, id, archive } = restore
  const repository = await backups.readable(restore.store, restore.region, key)
  const { backup, cluster } = await describeBackup(repository, restore)
  const { engine, engineVersion, masterUser, masterPassword, databaseName, hasData, settings, tags } = cluster
  // Refuses a version that this region does not have, before anything is copied.
  engineNamed(engine).versions.select(engineVersion)
  const port = await hosts.local().request('allocateEnginePort', { port: settings.port, taken: [...store.addresses()] })
  // The KMS of this region may not have the key that the cluster had.
  const storageKey = cluster.kmsKey === undefined ? null : await control.security.storageKeys.generate(null)
  const { plane } = control.accounts.of(undefined)
  control.transaction(() => {
    const restored = restoreSettings(plane, cluster, port)
    const user = { masterUser, masterPassword, databaseName, zones: null, storageKey }
    control.createClusterFrom({ name, engine, engineVersion, ...user, settings: restored }, null, {
      ...{ snapshot: backup, id, store: restore.store, foreign: { region: restore.region, key } },
      ...(archive === undefined ? {} : { archive }),
      hasData,
    })
    replaceTags(plane.database, arnOf(plane, 'cluster', name), tags)
    const instance = defaultInstanceSettings({ engine, engineVersion })
    control.createInstance({ name: `${name}-1`, cluster: name, zone: null, settings: instance })
  })
}

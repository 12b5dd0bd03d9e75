/** Snapshots of other regions in a backup store. */

import { listSnapshotKeys, Repository } from '../../backup/repository/repository.ts'
import type { ObjectStore } from '../../backup/stores/object-store.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { arnOf } from '../../records/names/arn.ts'
import { DEFAULT_REGION } from '../../records/names/region-name.ts'
import type { BackupStores } from './backup-stores.ts'
import type { SnapshotDetails } from './snapshot.ts'
import { parseManifest, type SnapshotManifest } from './snapshot-manifest.ts'
import type { ForeignPlace } from './snapshot-records.ts'

export interface StoredSnapshot extends SnapshotManifest {
  /** The unique part of its region's endpoint names. */
  readonly region: string
  readonly id: string
}

/** Called for an object that is damaged, or was encrypted with another key. @param region the one that has written it */
export type OnUnopened = (region: string, error: StoreError) => void

/** Oldest first. @returns those that the key opens, and how many there are */
export async function readStoredSnapshots(
  store: ObjectStore,
  key: string,
  onUnopened?: OnUnopened,
): Promise<{ readonly snapshots: readonly StoredSnapshot[]; readonly count: number }> {
  const snapshots: StoredSnapshot[] = []
  const keys = await listSnapshotKeys(store)
  for (const { region, id } of keys) {
    try {
      const manifest = parseManifest(await new Repository(store, region, key).readManifest(id))
      snapshots.push({ region, id, ...manifest })
    } catch (error) {
      // It was encrypted with the key of another region, or deleted meanwhile.
      if (!(error instanceof StoreError) || (error.code !== 'Corrupt' && error.code !== 'NotFound')) throw error
      if (error.code === 'Corrupt') onUnopened?.(region, error)
    }
  }
  return { snapshots: snapshots.sort((a, b) => a.details.createdMs - b.details.createdMs), count: keys.length }
}

export interface ForeignSnapshot extends ForeignPlace {
  readonly id: string
  readonly arn: string
  readonly details: SnapshotDetails
}

export const storedArn = ({ account = '', regionName = DEFAULT_REGION, details }: SnapshotManifest): string =>
  arnOf({ region: regionName, account }, 'cluster-snapshot', details.name)

/**
 * Looks for a snapshot in the configured store. Regions can share a recovery key, or this one knows that of the other.
 * @returns undefined: it does not exist, or has another key
 */
export async function findForeignSnapshot(
  stores: BackupStores,
  arn: string,
  env: NodeJS.ProcessEnv = process.env,
): Promise<ForeignSnapshot | undefined> {
  const store = await stores.open(stores.current)
  const { BOREALIS_RECOVERY_KEY: given = '' } = env
  for (const key of [given.trim(), stores.keyOf(undefined)].filter((each) => each !== '')) {
    const { snapshots } = await readStoredSnapshots(store, key)
    const found = snapshots.findLast((each) => storedArn(each) === arn)
    if (found !== undefined)
      return { store: stores.current, region: found.region, key, id: found.id, arn, details: found.details }
  }
  return undefined
}

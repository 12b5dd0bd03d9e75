/** Tries each kind of request that backups need. */
import type { ObjectStore } from '../../backup/stores/object-store.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { STORE_REGIONS_MAX } from '../interface/backup-operations.ts'

const CONTENT = Buffer.from('Borealis checks whether it can use this backup store.\n')

/**
 * @param id names the object, so that a store which refuses deletions keeps only one for each caller
 * @returns the regions that have claimed the store @throws StoreError
 */
export async function probeStore(store: ObjectStore, id: string): Promise<string[]> {
  const claims = await Array.fromAsync(store.list('owners/'))
  const regions = [...new Set(claims.flatMap((key) => /^owners\/([a-z0-9]+)\//.exec(key)?.[1] ?? []))]
  // It may be the mount point of a missing disk, which is recognised by being empty.
  if (regions.length === 0) return []
  const key = `checks/${id}`
  await store.create(key, CONTENT)
  const content = await store.read(key)
  await store.delete([key])
  if (!CONTENT.equals(content))
    throw new StoreError('Corrupt', `backup store ${store.location} returns other content than was written`)
  return regions.slice(0, STORE_REGIONS_MAX)
}

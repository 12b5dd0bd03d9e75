/** The number of copies that a region keeps of its data. */
import type { CopyCount } from '../../protocol/group.ts'
import { readCopyCount, writeCopyCount } from '../../volume/fleet/copy-count.ts'
import { listNodes } from '../../volume/records/fleet-nodes.ts'
import type { Registry } from '../../volume/registry/registry.ts'

/**
 * The number that a region starts with.
 * @param wanted for a new home; undefined: the default
 */
export async function chooseCopies(registry: Registry, wanted: CopyCount | undefined): Promise<CopyCount> {
  const current = await readCopyCount(registry)
  if (wanted === undefined || wanted === current || (await listNodes(registry)).length > 0) return current
  await writeCopyCount(registry, wanted)
  return wanted
}

/** Returns the warning for `up` and `status`; null when the region survives the loss of a disk. */
export const copiesWarning = (copies: CopyCount): string | null =>
  copies === 1
    ? 'storage keeps one copy of all data: damage is detected, but cannot be repaired, and a lost disk loses all databases (docs/operate/storage.md#number-of-copies)'
    : null

/** The warning for a region whose databases have their data in ordinary folders (`host/data-place.ts`). */
export const FOLDER_WARNING =
  'databases have their data in ordinary directories, as file systems could not be mounted: there are no copies, readers, clones, snapshots and backups (docs/use/containers.md)'

/** One copy is for development and tests, where memory matters more than the last half second of a failover. */
export const keepsSpare = (copies: CopyCount): boolean => copies > 1

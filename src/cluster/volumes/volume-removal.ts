/** Deletes volumes. Branches of a volume become independent of it first. */
import { setTimeout as pause } from 'node:timers/promises'
import { VolumeError } from '../../protocol/errors.ts'
import { parseVolumeName, type VolumeId, volumeName } from '../../protocol/lsn.ts'
import type { Volumes } from '../../volume/volumes.ts'

const ATTEMPTS_MAX = 20
const PAUSE_MS = 250

/** Copies the blocks that each branch still reads from the volume, while its engine runs. Branches of branches come first. */
async function detachBranches(volumes: Volumes, id: VolumeId): Promise<void> {
  for (const { kind, id: name } of (await volumes.get(id)).pins) {
    const branch = kind === 'branch' ? parseVolumeName(name) : undefined
    if (branch === undefined) continue
    await detachVolume(volumes, branch)
  }
}

/**
 * Makes a volume independent of those that it started from.
 * @throws VolumeError when too few nodes answer, or when it was branched meanwhile: call it again
 */
export async function detachVolume(volumes: Volumes, id: VolumeId): Promise<void> {
  await detachBranches(volumes, id)
  await volumes.detach(id)
}

/**
 * Does nothing when the volume does not exist.
 * @throws VolumeError when too few nodes answer, or when a branch has its pin but no volume yet, as it is just being created
 */
export async function removeVolume(volumes: Volumes, id: VolumeId): Promise<void> {
  for (let attempts = 1; (await volumes.list()).includes(id); attempts++) {
    try {
      await detachBranches(volumes, id)
      return await volumes.delete(id)
    } catch (error) {
      if (!(error instanceof VolumeError)) throw error
      // `NotFound`: a branch does not exist yet, or the volume no longer exists.
      const canRetry = error.retryable || error.code === 'NotFound'
      if (!canRetry || attempts === ATTEMPTS_MAX) throw error
      await pause(PAUSE_MS)
    }
  }
}

/**
 * Finds volumes in the registry that belong to no cluster. The record of a cluster exists before its volume and until that is
 * deleted, so there should be none, unless a deletion was incomplete, or the control plane's database does not belong to the
 * registry. Interrupted deletions are completed. All other volumes are kept, as users may need their data.
 * @param isKnown whether the volume belongs to a cluster
 * @returns messages for users
 */
export async function removeOrphanedVolumes(
  volumes: Volumes,
  isKnown: (id: VolumeId) => boolean,
): Promise<readonly string[]> {
  const messages: string[] = []
  for (const id of await volumes.list()) {
    if (isKnown(id)) continue
    const name = volumeName(id)
    const { stage } = await volumes.get(id)
    if (stage !== 'deleting') {
      messages.push(
        `volume ${name} belongs to no cluster and is kept: borealis volume mount ${name} DIRECTORY shows its files`,
      )
      continue
    }
    try {
      await removeVolume(volumes, id)
      messages.push(`volume ${name}, whose deletion had been interrupted, was deleted`)
    } catch (error) {
      if (!(error instanceof VolumeError)) throw error
      messages.push(`volume ${name} cannot be deleted yet: ${error.message}`)
    }
  }
  return messages
}

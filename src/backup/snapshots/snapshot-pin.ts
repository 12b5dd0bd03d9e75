/** Pins that keep the data of a snapshot in its volume until it is stored. */
import { VolumeError } from '../../protocol/errors.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { Volumes } from '../../volume/volumes.ts'

/** Does nothing when the pin, or the volume, does not exist. */
export async function removeSnapshotPin(volumes: Volumes, volume: VolumeId, name: string): Promise<void> {
  try {
    await volumes.unpin(volume, name)
  } catch (error) {
    if (!(error instanceof VolumeError) || error.code !== 'NotFound') throw error
  }
}

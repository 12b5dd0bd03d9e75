/** Finds the volume of a cluster. */
import type { HistorySource } from '../../cluster/volumes/history-point.ts'
import type { Home } from '../../host/home/home.ts'
import { parseVolumeName, type VolumeId } from '../../protocol/lsn.ts'
import { UserError } from '../../system/user-error.ts'
import { readRecords } from './control-database.ts'

/** @param name of a cluster or a volume @throws UserError when there is no such cluster */
export async function findHistory(home: Home, name: string): Promise<HistorySource> {
  const given = parseVolumeName(name)
  if (given !== undefined) return { name, volume: given }
  const history = await readRecords(home, 'history', name)
  if (history == null) throw new UserError(`there is no cluster ${name}: see borealis cluster list`)
  return history
}

/** @see findHistory */
export const findVolume = async (home: Home, name: string): Promise<VolumeId> => (await findHistory(home, name)).volume

/** Finds the volume of a cluster, also while the region is not running. */
import { existsSync } from 'node:fs'
import type { HistorySource } from '../cluster/volumes/history-point.ts'
import type { Home } from '../host/home/home.ts'
import { parseVolumeName, type VolumeId } from '../protocol/lsn.ts'
import { ControlStore } from '../records/clusters/control-store.ts'
import { UserError } from '../system/user-error.ts'

/** @param name of a cluster or a volume @throws UserError when there is no such cluster */
export function findHistory(home: Home, name: string): HistorySource {
  const given = parseVolumeName(name)
  if (given !== undefined) return { name, volume: given }
  const store = existsSync(home.control) ? ControlStore.open(home.control) : undefined
  try {
    const cluster = store?.cluster(name)
    if (cluster === undefined) throw new UserError(`there is no cluster ${name}: see borealis cluster list`)
    return cluster
  } finally {
    store?.close()
  }
}

/** @see findHistory */
export const findVolume = (home: Home, name: string): VolumeId => findHistory(home, name).volume

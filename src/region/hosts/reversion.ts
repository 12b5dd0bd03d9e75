/**
 * Turns the last host of a region into a single machine again, which needs neither etcd nor a fixed address. It keeps its name.
 * The reversion is decided when its marker is written, and every later start of the host continues it.
 */
import { existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { moveRegistryToFile } from '../../host/etcd/registry-place.ts'
import type { Home } from '../../host/home/home.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { machineList } from '../../records/machines/machine-records.ts'
import { writeDurably } from '../../system/files/secret-file.ts'

const markerOf = ({ peers }: Home): string => join(peers, 'reverting')

export const isReverting = (home: Home): boolean => existsSync(markerOf(home))

/** Call it when this host's manager was the active one and has ended. Decides nothing if a machine has joined meanwhile. */
export function decideReversion(home: Home): void {
  const store = ControlStore.open(home.control)
  const count = machineList(store.database)?.machines.length
  store.close()
  if (count === 1) writeDurably(markerOf(home), '', 0o600)
}

/** @param stopHost stops all processes of the host, etcd included */
export async function completeReversion(home: Home, stopHost: () => Promise<void>): Promise<void> {
  await moveRegistryToFile(home)
  await stopHost()
  // The membership and the marker must disappear together.
  const former = `${home.peers}.former`
  rmSync(former, { recursive: true, force: true })
  renameSync(home.peers, former)
  rmSync(former, { recursive: true })
}

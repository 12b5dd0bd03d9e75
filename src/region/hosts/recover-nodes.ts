/** Opens the storage nodes of a stopped host in this process, without a network, so that a forced recovery can read their logs. */
import { join } from 'node:path'
import type { Home } from '../../host/home/home.ts'
import { readInventory } from '../../host/storage-inventory.ts'
import { VolumeError } from '../../protocol/errors.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { KeyError } from '../../records/sealing/key-error.ts'
import { RegionDataKeys } from '../../services/keys/data-keys.ts'
import { KeyService } from '../../services/keys/key-service.ts'
import { StorageKeys } from '../../services/keys/storage-keys.ts'
import { DEFAULT_NODE_OPTIONS } from '../../storage/context/node-options.ts'
import { RealDisk } from '../../storage/disk/real-disk.ts'
import { StorageNode } from '../../storage/node/storage-node.ts'
import { KeyBoard } from '../../storage/zone/key-board.ts'
import type { FleetNode } from '../../volume/records/fleet-nodes.ts'
import type { RegionSecrets } from '../region-secrets.ts'

type Say = (line: string) => void

/** Decrypts the data keys of all clusters. Volumes whose key is missing stay locked. */
export async function unlockDataKeys(
  { store, region, account }: { readonly store: ControlStore; readonly region: string; readonly account: string },
  { rootKey, externalKey }: Pick<RegionSecrets, 'rootKey' | 'externalKey'>,
  say: Say,
): Promise<KeyBoard> {
  const keysOf = (owner: string) => new KeyService({ scope: { region, account: owner }, store, rootKey })
  const keys = new Map<string, Buffer>()
  for (const { name, resourceId, storageKey, account: member } of store.clusters()) {
    if (storageKey === undefined || keys.has(storageKey.id)) continue
    const dataKeys = new RegionDataKeys(keysOf(member ?? account), { external: externalKey, keysOf })
    try {
      keys.set(storageKey.id, await new StorageKeys(dataKeys).decrypt({ resourceId, storageKey }))
    } catch (error) {
      if (!(error instanceof KeyError)) throw error
      say(`${name}: its data key cannot be decrypted: ${error.message}`)
    }
  }
  const board = new KeyBoard()
  board.set([...keys.values()])
  for (const key of keys.values()) key.fill(0)
  return board
}

/**
 * Starts the nodes as their zone would, but gives them no time for background work. Omits those whose disk is missing or damaged.
 * @param closing shuts them down
 */
export function openNodes(
  home: Home,
  registered: readonly FleetNode[],
  volumeKeys: KeyBoard,
  closing: DisposableStack,
  say: Say,
): StorageNode[] {
  const { disks } = readInventory(home)
  const clocks = { now: () => performance.now(), wallClock: Date.now, random: Math.random }
  const dependencies = { ...clocks, volumeKeys, reply: () => {}, sendTo: () => {} }
  return registered.flatMap(({ node, zone, address, incarnation }) => {
    if (!disks.includes(incarnation)) return []
    const disk = closing.adopt(RealDisk.open(join(home.zones, zone, node)), (each) => each.close())
    try {
      const opened = new StorageNode(dependencies, disk, { node, zone, address }, DEFAULT_NODE_OPTIONS)
      return closing.adopt(opened, (each) => each.close())
    } catch (error) {
      if (!(error instanceof VolumeError) || error.code !== 'Corrupt') throw error
      say(`storage node ${node} cannot be used: ${error.message}`)
      return []
    }
  })
}

/** Deleted volumes whose segments are still on nodes that were away. These nodes drop them when they return. */
import { VolumeError } from '../../protocol/errors.ts'
import { parseVolumeName, volumeName } from '../../protocol/lsn.ts'
import { fields, list, text } from '../../system/text/json-fields.ts'
import type { VolumeDependencies } from '../reading/volume-dependencies.ts'
import { listNodes } from '../records/fleet-nodes.ts'
import { parseRecord } from '../records/record-fields.ts'
import type { VolumeRecord } from '../records/volume-record.ts'
import { type Registry, update, volumeKey } from '../registry/registry.ts'

const PREFIX = 'drop/'
const FORMAT = 1

interface PendingDrop {
  readonly addresses: readonly string[]
  /** Nodes accept the request only when it is signed with the volume's key. */
  readonly orderKey?: string
}

const parse = (json: string): PendingDrop =>
  parseRecord(json, 'drop', FORMAT, (document) => {
    const raw = fields(document, 'drop', ['format', 'addresses'], ['orderKey'])
    const addresses = list(raw.addresses, 'drop.addresses', text)
    return { addresses, ...(raw.orderKey !== undefined && { orderKey: text(raw.orderKey, 'drop.orderKey') }) }
  })

/** Call it before the record of the volume is deleted. */
export async function recordPendingDrop(
  registry: Registry,
  { id, orderKey }: VolumeRecord,
  addresses: readonly string[],
): Promise<void> {
  await update(registry, PREFIX + volumeName(id), () => JSON.stringify({ format: FORMAT, addresses, orderKey }))
}

/** Lets the nodes that have returned drop their segments, and forgets nodes that were removed. Call it regularly. */
export async function completePendingDrops({ registry, client }: VolumeDependencies): Promise<void> {
  const keys = await registry.list(PREFIX)
  if (keys.length === 0) return
  const registered = new Set((await listNodes(registry)).map(({ address }) => address))
  const unreachable = new Set([...registered].filter((address) => client.isAway(address)))
  for (const key of keys) {
    const volume = parseVolumeName(key.slice(PREFIX.length))
    const cell = await registry.get(key)
    if (volume === undefined || cell === undefined) continue
    const drop = parse(cell.value)
    const remaining = new Set(drop.addresses.filter((address) => registered.has(address)))
    for (const address of remaining) {
      // With a record, the deletion has not ended yet, or another volume has this ID.
      if (unreachable.has(address) || (await registry.get(volumeKey(volume))) !== undefined) continue
      try {
        await client.signedCall(address, drop, 'drop', { volume })
        remaining.delete(address)
      } catch (error) {
        if (!(error instanceof VolumeError)) throw error
        if (error.code === 'Unreachable' || error.code === 'TimedOut') unreachable.add(address)
      }
    }
    if (remaining.size === drop.addresses.length) continue
    const next = JSON.stringify({ format: FORMAT, ...drop, addresses: [...remaining] })
    await registry.cas(key, cell.version, remaining.size === 0 ? null : next)
  }
}

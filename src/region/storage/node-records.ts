/**
 * The storage nodes of a region in the registry, through their whole life:
 *
 *     planned -> ready -> draining -> discarded
 *
 * Volumes know only ready and draining nodes (`fleet-nodes.ts`). The others are in a cell of their own, so that a node has its
 * address and machine before its process starts, and its folder is deleted even if its machine is away for a long time.
 */
import type { ZoneNode, ZoneStatus } from '../../host/interface/host-agent.ts'
import { newNodeAddress } from '../../host/machine/addresses.ts'
import { FIRST_MACHINE } from '../../host/peers/machine.ts'
import { nodeId } from '../../protocol/lsn.ts'
import { fields, list, oneOf, text } from '../../system/text/json-fields.ts'
import { recordReplacedNode } from '../../volume/fleet/replaced-nodes.ts'
import { listNodes, registerNode, removeNode, setNodeState } from '../../volume/records/fleet-nodes.ts'
import { parseRecord } from '../../volume/records/record-fields.ts'
import { type Registry, update } from '../../volume/registry/registry.ts'
import { type KnownNode, machineOf, type StorageLayout } from './storage-layout.ts'

const KEY = 'unregistered-nodes'
const FORMAT = 1

/** A node keeps its address and its machine for life. */
export interface NodeLocation extends ZoneNode {
  readonly machine: string
}

export interface NodeRecord extends NodeLocation {
  readonly zone: string
  readonly state: KnownNode['state'] | 'discarded'
  /** Identifies the disk of a ready or draining node. */
  readonly incarnation?: string
}

function parseNode(value: unknown, path: string): NodeRecord {
  const raw = fields(value, path, ['node', 'zone', 'machine', 'address', 'state'])
  return {
    node: text(raw.node, `${path}.node`),
    zone: text(raw.zone, `${path}.zone`),
    machine: text(raw.machine, `${path}.machine`),
    address: text(raw.address, `${path}.address`),
    state: oneOf(raw.state, `${path}.state`, ['planned', 'discarded']),
  }
}

const parse = (json: string | undefined): readonly NodeRecord[] =>
  json === undefined
    ? []
    : parseRecord(json, KEY, FORMAT, (document) =>
        list(fields(document, KEY, ['format', 'nodes']).nodes, `${KEY}.nodes`, parseNode),
      )

async function changeUnregistered(
  registry: Registry,
  change: (nodes: readonly NodeRecord[]) => readonly NodeRecord[],
): Promise<void> {
  await update(registry, KEY, (json) => {
    const nodes = change(parse(json))
      .map(({ node, zone, machine, address, state }) => ({ node, zone, machine, address, state }))
      .sort((a, b) => (a.node < b.node ? -1 : 1))
    return nodes.length === 0 ? null : JSON.stringify({ format: FORMAT, nodes })
  })
}

/** @throws VolumeError `Corrupt`, `UnsupportedFormat` */
export async function readNodeRecords(registry: Registry): Promise<NodeRecord[]> {
  // In this order, as a planned node is registered before it is taken from the cell.
  const unregistered = parse((await registry.get(KEY))?.value)
  const registered = (await listNodes(registry)).map((each) => ({ ...each, machine: machineOf(each) }))
  return [...registered, ...unregistered.filter(({ node }) => !registered.some((each) => each.node === node))]
}

export const isKnown = (record: NodeRecord): record is NodeRecord & KnownNode => record.state !== 'discarded'

/** Notes that no later node may get the name of this one. */
export const retireName = (registry: Registry, { node, zone }: Pick<NodeRecord, 'node' | 'zone'>): Promise<void> =>
  recordReplacedNode(registry, zone, Number(node.slice(zone.length)))

/**
 * Changes the records as a layout says. It writes nothing when they are so already, and can be repeated after an interruption.
 * @param machines the names of the region's machines: no folder can be deleted on others
 * @returns all records afterwards
 */
export async function recordLayout(
  registry: Registry,
  layout: StorageLayout,
  machines: readonly string[],
): Promise<NodeRecord[]> {
  const before = await readNodeRecords(registry)
  const discarded = before.filter(({ node, state }) => state === 'discarded' || layout.discarded.includes(node))
  for (const each of discarded) if (each.state !== 'discarded') await retireName(registry, each)
  const after = discarded
    .filter(({ machine }) => machines.includes(machine))
    .map(({ incarnation: _, ...each }): NodeRecord => ({ ...each, state: 'discarded' }))
  for (const { machine, zone, nodes } of layout.zones) {
    for (const node of nodes) {
      const record = before.find((each) => each.node === node)
      const address = record?.address ?? newNodeAddress([...before, ...after].map((each) => each.address))
      const isLeaving = record?.state === 'ready' && !layout.ready.has(node)
      if (isLeaving) await setNodeState(registry, node, 'draining')
      after.push({ node, zone, machine, address, state: 'planned', ...record, ...(isLeaving && { state: 'draining' }) })
    }
  }
  await changeUnregistered(registry, () => after.filter(({ incarnation }) => incarnation === undefined))
  for (const node of layout.unused) await removeNode(registry, node)
  return after
}

/** The nodes that a machine reports with a disk that the records do not have yet: new nodes, and nodes that lost their disk. */
export function newDisks(
  records: readonly NodeRecord[],
  machine: string,
  { zone, state, nodes }: ZoneStatus,
): (NodeRecord & { readonly incarnation: string })[] {
  if (state !== 'running') return []
  return nodes.flatMap(({ node, address, incarnation }) => {
    const record = records.find((each) => each.node === node && each.machine === machine && each.zone === zone)
    if (record?.address !== address || record.state === 'discarded') return []
    return incarnation === null || incarnation === record.incarnation ? [] : [{ ...record, incarnation }]
  })
}

/** Makes a node known to volumes with its present disk. A draining node stays so. @returns its new record */
export async function registerDisk(
  registry: Registry,
  record: NodeRecord & { readonly incarnation: string },
): Promise<NodeRecord> {
  const { node, incarnation, zone, address, machine } = record
  const state = record.state === 'draining' ? 'draining' : 'ready'
  // Instances of a released version may still run on the first machine, and refuse fields that they do not know.
  const place = machine === FIRST_MACHINE ? {} : { machine }
  await registerNode(registry, { node: nodeId(node), incarnation, zone, address, state, ...place })
  await forgetUnregistered(registry, [node])
  return { ...record, state }
}

/** Call it for discarded nodes when their folders are deleted. */
export function forgetUnregistered(registry: Registry, nodes: readonly string[]): Promise<void> {
  return changeUnregistered(registry, (all) => all.filter(({ node }) => !nodes.includes(node)))
}

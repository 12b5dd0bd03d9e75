/** The registry's list of storage nodes. */
import { VolumeError } from '../../protocol/errors.ts'
import { type NodeId, nodeId } from '../../protocol/lsn.ts'
import { fields, oneOf, text } from '../../system/text/json-fields.ts'
import { nodeKey, type Registry, update } from '../registry/registry.ts'
import { parseRecord } from './record-fields.ts'

/** A storage node that segments may be placed on. */
export interface FleetNode {
  readonly node: NodeId
  readonly incarnation: string
  readonly zone: string
  /** `host:port` */
  readonly address: string
  /** A `draining` node keeps its segments and gets no new ones. */
  readonly state: 'ready' | 'draining'
  /** Missing: the first machine of the region. */
  readonly machine?: string
}

const FORMAT = 1

export const parseNodeRecord = (json: string): FleetNode => parseRecord(json, 'node', FORMAT, parseNode)

function parseNode(document: unknown): FleetNode {
  const raw = fields(document, 'node', ['format', 'node', 'incarnation', 'zone', 'address', 'state'], ['machine'])
  return {
    node: nodeId(text(raw.node, 'node.node')),
    incarnation: text(raw.incarnation, 'node.incarnation'),
    zone: text(raw.zone, 'node.zone'),
    address: text(raw.address, 'node.address'),
    state: oneOf(raw.state, 'node.state', ['ready', 'draining']),
    ...(raw.machine !== undefined && { machine: text(raw.machine, 'node.machine') }),
  }
}

/** Registers a node, or updates its incarnation or address. */
export async function registerNode(registry: Registry, node: FleetNode): Promise<void> {
  await update(registry, nodeKey(node.node), () => JSON.stringify({ format: FORMAT, ...node }))
}

export async function listNodes(registry: Registry): Promise<FleetNode[]> {
  const nodes: FleetNode[] = []
  for (const key of await registry.list('node/')) {
    const cell = await registry.get(key)
    if (cell !== undefined) nodes.push(parseNodeRecord(cell.value))
  }
  return nodes
}

/** Removes a node from the list. Its segments, if there are any, are lost. */
export async function removeNode(registry: Registry, node: string): Promise<void> {
  await update(registry, nodeKey(node), () => null)
}

/** @throws VolumeError `NotFound` */
export async function setNodeState(registry: Registry, node: string, state: FleetNode['state']): Promise<void> {
  await update(registry, nodeKey(node), (value) => {
    if (value === undefined) throw new VolumeError('NotFound', `no node ${node}`)
    return JSON.stringify({ format: FORMAT, ...parseNodeRecord(value), state })
  })
}

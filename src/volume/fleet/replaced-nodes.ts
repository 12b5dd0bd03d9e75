/**
 * The highest number of a storage node that was replaced, by zone. Later nodes get higher ones: the folder of a lost node may
 * still exist, with data that must not be used.
 */
import { fields, integer, record } from '../../system/text/json-fields.ts'
import { parseRecord } from '../records/record-fields.ts'
import { type Registry, update } from '../registry/registry.ts'

const KEY = 'replaced-nodes'
const FORMAT = 1

export type ReplacedNodes = ReadonlyMap<string, number>

const parse = (json: string): ReplacedNodes =>
  parseRecord(json, 'replaced', FORMAT, (document) => {
    const { numbers } = fields(document, 'replaced', ['format', 'numbers'])
    const entries = Object.entries(record(numbers, 'replaced.numbers'))
    return new Map(entries.map(([zone, number]) => [zone, integer(number, `replaced.numbers.${zone}`, 1)]))
  })

/** Reads the replaced nodes; none if there is no record. @throws VolumeError `Corrupt`, `UnsupportedFormat` */
export async function readReplacedNodes(registry: Registry): Promise<ReplacedNodes> {
  const cell = await registry.get(KEY)
  return cell === undefined ? new Map() : parse(cell.value)
}

/** @param number of the node `b3`: 3 */
export async function recordReplacedNode(registry: Registry, zone: string, number: number): Promise<void> {
  await update(registry, KEY, (value) => {
    const before = value === undefined ? new Map<string, number>() : parse(value)
    const numbers = new Map([...before, [zone, Math.max(number, before.get(zone) ?? 0)]])
    return JSON.stringify({ format: FORMAT, numbers: Object.fromEntries(numbers) })
  })
}

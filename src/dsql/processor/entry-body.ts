/** The body of a commit's entry: what other servers need to repeat the transaction. It is JSON. */
import { hash } from 'node:crypto'
import { type DecodedChange, type DecodedTable, tableKey } from '../interface/catalog-hooks.ts'
import type { Keys } from '../interface/entry.ts'
import type { TextRow } from '../interface/transaction.ts'
import type { TableKey } from './table-keys.ts'

export type RowChange =
  | readonly [kind: 'insert', row: TextRow]
  | readonly [kind: 'update', key: TextRow, columns: readonly number[], values: TextRow]
  | readonly [kind: 'delete', key: TextRow]
  /** Deletes rows of a table without a key: the JSON of each whole row with the number of its copies, and values that all have. */
  | readonly [kind: 'remove', copies: Readonly<Record<string, number>>, columns: readonly number[], values: TextRow]

/** The changes of one table, in their order. Tables are independent, because appliers do not check foreign keys. */
export interface TableChanges {
  readonly schema: string
  readonly name: string
  readonly columns: readonly string[]
  readonly key: readonly number[]
  readonly changes: readonly RowChange[]
}

export interface EntryBody {
  readonly action?: { readonly payload: unknown }
  readonly tables: readonly TableChanges[]
}

/** Returns the write key of a row, from the columns of its primary key in the table's order. */
export const rowKey = (schema: string, name: string, values: TextRow): string =>
  `r${JSON.stringify([schema, name, ...values])}`

/** The length of a hash of 132 bits. A collision would only cause a needless conflict. */
const KEY_LENGTH_MAX = 22

/** Removes duplicates, and hashes long keys, so that each costs the adjudicator the same small memory. */
export function compactKeys(parts: readonly Partial<Keys>[]): Keys {
  const compact = (key: string): string =>
    key.length <= KEY_LENGTH_MAX ? key : hash('sha256', key, 'base64').slice(0, KEY_LENGTH_MAX)
  const written = new Set(parts.flatMap((part) => part.writeKeys ?? []))
  const shared = new Set(parts.flatMap((part) => part.sharedKeys ?? [])).difference(written)
  return { writeKeys: Array.from(written, compact), sharedKeys: Array.from(shared, compact) }
}

const pick = (row: TextRow, columns: readonly number[]): TextRow => columns.map((column) => row[column] ?? null)

function keyedChanges({ before, after }: DecodedChange, { key, identities }: TableKey): RowChange[] {
  if (before === undefined) return [['insert', after as TextRow]]
  const oldKey = pick(before, key)
  if (after === undefined) return [['delete', oldKey]]
  const changed = [...after.keys()].filter((column) => after[column] !== before[column])
  if (changed.some((column) => identities.includes(column)))
    return [
      ['delete', oldKey],
      ['insert', after],
    ]
  return changed.length === 0 ? [] : [['update', oldKey, changed, pick(after, changed)]]
}

/** The types bool, int8, int2, int4, text, varchar, date, timestamp, timestamptz, numeric and uuid, which `=` compares cheaply. */
const COMPARABLE_TYPES = new Set([16, 20, 21, 23, 25, 1043, 1082, 1114, 1184, 1700, 2950])
/** A scan with comparisons is about this many times faster than one that prints every row, and may use an index. */
const SINGLE_REMOVALS_MAX = 10

function removals(
  { columns }: DecodedTable,
  removed: readonly (readonly [image: string, copies: number])[],
): RowChange[] {
  if (removed.length > SINGLE_REMOVALS_MAX) return [['remove', Object.fromEntries(removed), [], []]]
  return removed.map(([image, copies]) => {
    const row: TextRow = JSON.parse(image)
    const compared = columns.flatMap(({ typeOid }, i) => (COMPARABLE_TYPES.has(typeOid) && row[i] !== null ? i : []))
    return ['remove', { [image]: copies }, compared, pick(row, compared)]
  })
}

/** Returns the net effect on a table without a key, so that an applier need not scan it for each row. */
function netChanges(table: DecodedTable, changes: readonly DecodedChange[]): RowChange[] {
  const counts = new Map<string, number>()
  const count = (row: TextRow | undefined, added: number): void => {
    if (row === undefined) return
    const image = JSON.stringify(row)
    counts.set(image, (counts.get(image) ?? 0) + added)
  }
  for (const { before, after } of changes) {
    count(before, -1)
    count(after, 1)
  }
  const removed = [...counts].filter(([, added]) => added < 0).map(([image, added]) => [image, -added] as const)
  const net = removals(table, removed)
  for (const [image, added] of counts) for (let i = 0; i < added; i++) net.push(['insert', JSON.parse(image)])
  return net
}

/** Returns what the entry says about the changes of one table, and their keys. */
export function describeChanges(
  table: DecodedTable,
  tableKeyColumns: TableKey,
  decoded: readonly DecodedChange[],
): Keys & { readonly table: TableChanges } {
  const { schema, name, columns } = table
  const { key } = tableKeyColumns
  const hasKey = key.length > 0
  const changes = hasKey
    ? decoded.flatMap((change) => keyedChanges(change, tableKeyColumns))
    : netChanges(table, decoded)
  // Equal rows may be inserted into a table without a key by any number of transactions.
  const rows = decoded.flatMap(({ before, after }) => (hasKey ? [before, after] : [before]))
  return {
    table: { schema, name, columns: columns.map((column) => column.name), key, changes },
    writeKeys: rows.flatMap((row) => (row === undefined ? [] : rowKey(schema, name, hasKey ? pick(row, key) : row))),
    sharedKeys: [tableKey(schema, name)],
  }
}

export const encodeBody = (body: EntryBody): Uint8Array => Buffer.from(JSON.stringify(body))

export const decodeBody = (bytes: Uint8Array): EntryBody =>
  JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString())

const ACTION_START = Buffer.from('{"action"')

/** Tells whether a body has an action, without parsing its rows. The action must be the first field. */
export const hasAction = (bytes: Uint8Array): boolean => ACTION_START.equals(bytes.subarray(0, ACTION_START.length))

/**
 * The registry's keys in etcd.
 *
 *     registry/state        {"format":1,"phase":"open","offset":17}
 *     registry/cell/KEY     the id of the change that wrote it, a space, the value
 *
 * The version of a cell is the revision of its last change plus the offset. The offset is at least the highest version
 * from before the cells were loaded, so every earlier version is lower than all present ones, and matches no cell.
 */
import { VolumeError } from '../../protocol/errors.ts'
import type { EtcdEntry, Operation } from '../../system/etcd/etcd-client.ts'
import type { KeyedCell } from './registry.ts'

export const STATE_KEY = 'registry/state'
export const CELL_PREFIX = 'registry/cell/'

/** Cells that are loaded in one transaction share a version. A page of changes must be able to hold all of them. */
export const LOADED_AT_ONCE = 50
const LOADED_BYTES = 512 << 10

const FORMAT = 1

export interface RegistryState {
  /** Cells are read and changed only while it is `open`. `closed`: they have moved to a file. */
  readonly phase: 'loading' | 'open' | 'closed'
  readonly offset: number
}

export const formatState = ({ phase, offset }: RegistryState): string =>
  JSON.stringify({ format: FORMAT, phase, offset })

/** @throws VolumeError `UnsupportedFormat` */
export function parseState({ value }: Pick<EtcdEntry, 'value'>): RegistryState {
  const { format, phase, offset } = JSON.parse(value.toString()) as RegistryState & { readonly format: number }
  if (format === FORMAT) return { phase, offset }
  throw new VolumeError('UnsupportedFormat', `the registry in etcd has format ${format}; this version reads ${FORMAT}`)
}

export const putCell = (key: string, value: string, changeId: string) => ({
  put: CELL_PREFIX + key,
  value: `${changeId} ${value}`,
})

export const changeIdOf = ({ value }: EtcdEntry): string => value.toString('utf8', 0, value.indexOf(' '))

export const parseCell = (
  { key, value, modRevision }: Pick<EtcdEntry, 'key' | 'value' | 'modRevision'>,
  offset: number,
): KeyedCell => ({
  key: key.slice(CELL_PREFIX.length),
  value: value.toString('utf8', value.indexOf(' ') + 1),
  version: modRevision + offset,
})

/** Divides writes into transactions, in their order. */
export function inBatches<T extends Extract<Operation, { put: string }>>(puts: readonly T[]): T[][] {
  const batches: T[][] = []
  let bytes = 0
  for (const put of puts) {
    const batch = batches.at(-1)
    bytes += put.value.length
    if (batch !== undefined && batch.length < LOADED_AT_ONCE && bytes <= LOADED_BYTES) batch.push(put)
    else {
      batches.push([put])
      bytes = put.value.length
    }
  }
  return batches
}

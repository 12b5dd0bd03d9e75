/**
 * The registry holds the records of volumes, placements and nodes in cells that are changed by compare-and-set.
 * `sqlite-registry.ts` implements it for one machine, `real-etcd-registry.ts` for several, `test/support/fakes/memory-registry.ts` for tests.
 *
 * Every change of a cell gets a version that is higher than all versions in the registry before, also when a deleted
 * cell is created again. A call that throws may have taken effect.
 */
import { VolumeError } from '../../protocol/errors.ts'
import { type GroupIndex, type VolumeId, volumeName } from '../../protocol/lsn.ts'

export interface Cell {
  readonly value: string
  readonly version: number
}

export interface KeyedCell extends Cell {
  readonly key: string
}

export interface CellChanges {
  /** The cells with the oldest changes, ordered by version. */
  readonly cells: readonly KeyedCell[]
  readonly hasMore: boolean
  /** The number of all cells with the prefix at the same moment. Deletions show only in this number. */
  readonly count: number
}

export interface Registry {
  /** The folder of the nodes' sockets; undefined for the user's default folder. */
  readonly sockets?: string | undefined
  /** Whether processes of several hosts use it. Their clocks differ then, and it can be away while they run. */
  readonly spansHosts?: boolean | undefined
  get(key: string): Promise<Cell | undefined>
  /**
   * Sets or, with `null`, deletes a cell if its version is `expected`. A cell that does not exist has version 0.
   * @returns false, without a change, when the cell has another version
   */
  cas(key: string, expected: number, value: string | null): Promise<boolean>
  /** The keys that begin with `prefix`, sorted. */
  list(prefix: string): Promise<string[]>
  /** One page of the cells whose key begins with `prefix` and whose version is above `after`. `cell-cache.ts` uses it. */
  changes(prefix: string, after: number): Promise<CellChanges>
}

/** The cells are no longer in this place, or not yet. The call has had no effect. */
export class RegistryMoved extends VolumeError {
  constructor(message: string) {
    super('Unreachable', message)
  }
}

/** Parsing this much takes a few milliseconds. */
const PAGE_CHARS = 64 << 10

/** Takes one page for `Registry.changes`. @param changed ordered by version */
export function pageOfChanges(changed: Iterable<KeyedCell>, count: number, pageChars = PAGE_CHARS): CellChanges {
  const cells: KeyedCell[] = []
  let chars = 0
  for (const cell of changed) {
    if (chars >= pageChars) return { cells, hasMore: true, count }
    cells.push(cell)
    chars += cell.key.length + cell.value.length
  }
  return { cells, hasMore: false, count }
}

export const volumeKey = (id: VolumeId): string => `volume/${volumeName(id)}`
/** Branches share memberships with the volume that they come from, so that their segments are on the same nodes. */
export const groupKey = (placement: VolumeId, group: GroupIndex): string => `group/${volumeName(placement)}/${group}`
/** Exists while a volume is being restored (`backup/restoring-volume.ts`). */
export const restoreKey = (id: VolumeId): string => `restore/${volumeName(id)}`
export const nodeKey = (node: string): string => `node/${node}`

/** Each conflict means that another process has changed the cell, so more than this are not expected. */
export const UPDATE_TRIES_MAX = 64

/**
 * Changes a cell, and retries after conflicts. An unchanged value is not written.
 * @param change gets the value, or undefined if the cell does not exist, and returns the new value, or null to delete
 *   the cell. It may be called several times.
 * @returns a version that is higher than those of all earlier values, and not higher than those of later ones. Use it
 *   to find the newer of two values, not for `cas`.
 * @throws VolumeError `Conflict` after too many conflicts, and errors of `change`
 */
export async function update(
  registry: Registry,
  key: string,
  change: (value: string | undefined) => string | null,
): Promise<number> {
  for (let tries = 0; tries < UPDATE_TRIES_MAX; tries++) {
    const cell = await registry.get(key)
    const version = cell?.version ?? 0
    const next = change(cell?.value)
    if (next === (cell?.value ?? null)) return version
    if (await registry.cas(key, version, next)) return version + 1
  }
  throw new VolumeError('Conflict', `other processes changed ${key} ${UPDATE_TRIES_MAX} times in a row`)
}

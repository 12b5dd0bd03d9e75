/** A registry in memory, for tests. */
import {
  type Cell,
  type CellChanges,
  type KeyedCell,
  pageOfChanges,
  type Registry,
} from '../../../src/volume/registry/registry.ts'

/** Implements `Registry.changes` for cells in a map. */
export function changesIn(
  cells: ReadonlyMap<string, Cell>,
  prefix: string,
  after: number,
  pageChars?: number,
): CellChanges {
  const changed: KeyedCell[] = []
  let count = 0
  for (const [key, cell] of cells) {
    if (!key.startsWith(prefix)) continue
    count++
    if (cell.version > after) changed.push({ key, ...cell })
  }
  changed.sort((a, b) => a.version - b.version)
  return pageOfChanges(changed, count, pageChars)
}

export class MemoryRegistry implements Registry {
  readonly #cells = new Map<string, Cell>()
  #version = 0

  get(key: string): Promise<Cell | undefined> {
    return Promise.resolve(this.#cells.get(key))
  }

  cas(key: string, expected: number, value: string | null): Promise<boolean> {
    return Promise.resolve(this.#cas(key, expected, value))
  }

  #cas(key: string, expected: number, value: string | null): boolean {
    if ((this.#cells.get(key)?.version ?? 0) !== expected) return false
    if (value === null) this.#cells.delete(key)
    else this.#cells.set(key, { value, version: ++this.#version })
    return true
  }

  list(prefix: string): Promise<string[]> {
    return Promise.resolve([...this.#cells.keys()].filter((key) => key.startsWith(prefix)).sort())
  }

  changes(prefix: string, after: number): Promise<CellChanges> {
    return Promise.resolve(changesIn(this.#cells, prefix, after))
  }
}

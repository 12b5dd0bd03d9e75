/** A model of PostgreSQL: rows with versions, snapshots, and locks that nobody but the applier waits for. */
import type { Entry } from '../../src/dsql/interface/entry.ts'

export type List = readonly number[]
/** The new content of lists, as decoding shows it. */
export type Rows = readonly (readonly [key: number, list: List])[]

export const encodeRows = (rows: Rows): Uint8Array => Buffer.from(JSON.stringify(rows))

const decoded = new WeakMap<Entry, Rows>()

export function rowsOf(entry: Entry): Rows {
  if (entry.failures !== undefined) return []
  const rows = decoded.get(entry) ?? (JSON.parse(String(entry.body)) as Rows)
  decoded.set(entry, rows)
  return rows
}

export class ModelPostgres {
  readonly #versions = new Map<number, { readonly commit: number; readonly list: List }[]>()
  /** The entries in the order of their commits. Their number is a snapshot. */
  readonly committed: Entry[] = []
  /** The transaction that holds the lock of each row. */
  readonly locks = new Map<number, string>()

  /** @param entries the content of the base from which this server is branched */
  constructor(entries: readonly Entry[]) {
    for (const entry of entries) this.commit(entry)
  }

  commit(entry: Entry): void {
    const commit = this.committed.push(entry)
    for (const [key, list] of rowsOf(entry)) {
      const versions = this.#versions.get(key)
      if (versions === undefined) this.#versions.set(key, [{ commit, list }])
      else versions.push({ commit, list })
    }
  }

  read(key: number, snapshot: number): List {
    return this.#versions.get(key)?.findLast(({ commit }) => commit <= snapshot)?.list ?? []
  }

  /** @returns false if another transaction holds the row, or has changed it since the snapshot */
  lock(key: number, id: string, snapshot: number): boolean {
    const isChanged = (this.#versions.get(key)?.at(-1)?.commit ?? 0) > snapshot
    if (isChanged || (this.locks.get(key) ?? id) !== id) return false
    this.locks.set(key, id)
    return true
  }

  unlock(id: string): void {
    for (const [key, holder] of this.locks) if (holder === id) this.locks.delete(key)
  }

  lists(): Map<number, List> {
    return new Map([...this.#versions.keys()].map((key) => [key, this.read(key, this.committed.length)]))
  }
}

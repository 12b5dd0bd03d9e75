/** The records of one table in memory: by name, in the order of their names, and grouped by a second key. */

interface Named {
  readonly name: string
}

/** @returns the index of the first record whose name is not less than `name` */
function lowerBound(sorted: readonly Named[], name: string): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((sorted[middle] as Named).name < name) low = middle + 1
    else high = middle
  }
  return low
}

/** @param record undefined: removes the record with the name */
function withRecord<R extends Named>(sorted: readonly R[], name: string, record: R | undefined): readonly R[] {
  const at = lowerBound(sorted, name)
  return sorted.toSpliced(at, sorted[at]?.name === name ? 1 : 0, ...(record === undefined ? [] : [record]))
}

/** Iterates over records that are sorted by name, from the first one whose name is not less than `name`. */
export function* recordsFrom<R extends Named>(sorted: readonly R[], name: string): Generator<R> {
  for (let at = lowerBound(sorted, name); at < sorted.length; at++) yield sorted[at] as R
}

/** A change replaces the lists, so callers can keep iterating over one while records change. */
export class RecordTable<R extends Named> {
  readonly #byName: Map<string, R>
  readonly #groups: Map<string, readonly R[]>
  readonly #groupOf: (record: R) => string
  #sorted: readonly R[]

  constructor(records: readonly R[], groupOf: (record: R) => string) {
    this.#sorted = records.toSorted((a, b) => (a.name < b.name ? -1 : 1))
    this.#byName = new Map(records.map((record) => [record.name, record]))
    this.#groups = Map.groupBy(this.#sorted, groupOf)
    this.#groupOf = groupOf
  }

  all(): readonly R[] {
    return this.#sorted
  }

  get(name: string): R | undefined {
    return this.#byName.get(name)
  }

  group(key: string): readonly R[] {
    return this.#groups.get(key) ?? []
  }

  /** @param record undefined: removes the record with the name */
  set(name: string, record: R | undefined): void {
    const before = this.#byName.get(name)
    if (before !== undefined) this.#setInGroup(this.#groupOf(before), name, undefined)
    if (record === undefined) this.#byName.delete(name)
    else {
      this.#byName.set(name, record)
      this.#setInGroup(this.#groupOf(record), name, record)
    }
    this.#sorted = withRecord(this.#sorted, name, record)
  }

  #setInGroup(key: string, name: string, record: R | undefined): void {
    const group = withRecord(this.group(key), name, record)
    if (group.length === 0) this.#groups.delete(key)
    else this.#groups.set(key, group)
  }
}

/**
 * A directory in memory: its entries by name and in the order of creation. About 200 bytes per entry, with its name.
 *
 * Each entry has a sequence number, which is stored with it and is the cookie of `readdir`: it stays the same when the
 * directory changes and after a restart.
 */
import type { Transaction } from './transaction.ts'

export interface Entry {
  readonly name: string
  child: number
  readonly sequence: number
  /** The position of its record in the name table. */
  readonly at: number
  isRemoved: boolean
}

/** 1 and 2 are the cookies of `.` and `..`. */
const FIRST_SEQUENCE = 3
/** Removed entries are cleaned up when there are at least this many. */
const REMOVED_MIN = 32

export class Directory {
  /** The inode number of the parent directory; the root is its own parent. */
  parent: number
  /** Also contains removed entries until `#compact` runs. */
  #byName = new Map<string, Entry>()
  #inOrder: Entry[] = []
  #size = 0
  #nextSequence = FIRST_SEQUENCE

  constructor(parent: number) {
    this.parent = parent
  }

  get size(): number {
    return this.#size
  }

  get nextSequence(): number {
    return this.#nextSequence
  }

  get(name: string): Entry | undefined {
    const entry = this.#byName.get(name)
    return entry?.isRemoved ? undefined : entry
  }

  *entries(): Iterable<Entry> {
    for (const entry of this.#inOrder) if (!entry.isRemoved) yield entry
  }

  /** Adds an entry while the file system is being attached. Call `sort` after the last one. */
  load(entry: Entry): void {
    this.#byName.set(entry.name, entry)
    this.#inOrder.push(entry)
    this.#size++
  }

  sort(): void {
    this.#inOrder.sort((a, b) => a.sequence - b.sequence)
    this.#nextSequence = (this.#inOrder.at(-1)?.sequence ?? FIRST_SEQUENCE - 1) + 1
  }

  add(transaction: Transaction, entry: Entry): void {
    const before = this.#byName.get(entry.name)
    const sequence = this.#nextSequence
    this.#byName.set(entry.name, entry)
    this.#inOrder.push(entry)
    this.#size++
    this.#nextSequence = entry.sequence + 1
    transaction.onRollback(() => {
      if (before === undefined) this.#byName.delete(entry.name)
      else this.#byName.set(entry.name, before)
      this.#inOrder.pop()
      this.#size--
      this.#nextSequence = sequence
    })
  }

  remove(transaction: Transaction, entry: Entry): void {
    entry.isRemoved = true
    this.#size--
    transaction.onRollback(() => {
      entry.isRemoved = false
      this.#size++
    })
    transaction.onCommit(() => this.#compact())
  }

  /**
   * Cleans up removed entries when they are half of all. They are not deleted one by one, because deleting and setting the
   * same key of a large Map builds a chain that every access to the key walks.
   */
  #compact(): void {
    const removed = this.#inOrder.length - this.#size
    if (removed < REMOVED_MIN || removed * 2 < this.#inOrder.length) return
    this.#inOrder = this.#inOrder.filter(({ isRemoved: isGone }) => !isGone)
    this.#byName = new Map(this.#inOrder.map((entry) => [entry.name, entry]))
  }

  /** Returns up to `count` entries with higher sequence numbers. */
  entriesAfter(sequence: number, count: number): Entry[] {
    const entries: Entry[] = []
    let low = 0
    let high = this.#inOrder.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#inOrder[middle] as Entry).sequence <= sequence) low = middle + 1
      else high = middle
    }
    for (let i = low; i < this.#inOrder.length && entries.length < count; i++) {
      const entry = this.#inOrder[i] as Entry
      if (!entry.isRemoved) entries.push(entry)
    }
    return entries
  }
}

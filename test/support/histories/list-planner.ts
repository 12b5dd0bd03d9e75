/** Chooses the operations of list-append transactions. */
import type { Random } from '../../../sim/random.ts'

/** Full lists are replaced by new ones, which keeps reads short and makes transactions race to insert the row. */
const LIST_LENGTH = 24
const OPERATIONS_MAX = 4
/** Long forks only show in transactions that read several lists. */
const READ_ALL_CHANCE = 0.25

/** An append, or a read if it has no value. */
export interface PlannedOperation {
  readonly key: number
  readonly value?: number
}

export class ListPlanner {
  readonly #lists: { key: number; next: number }[]
  #nextKey: number

  /** @param lists the number in use at a time. Few lists make transactions conflict */
  constructor(lists = 6) {
    this.#lists = Array.from({ length: lists }, (_, key) => ({ key, next: 1 }))
    this.#nextKey = lists
  }

  /** The lists that are in use. */
  get keys(): number[] {
    return this.#lists.map(({ key }) => key)
  }

  next(random: Random): PlannedOperation[] {
    if (random.chance(READ_ALL_CHANCE)) return random.shuffled(this.keys).map((key) => ({ key }))
    return Array.from({ length: random.between(1, OPERATIONS_MAX) }, () => {
      const at = random.below(this.#lists.length)
      const list = this.#lists[at]!
      const read = { key: list.key }
      if (random.chance(0.5)) return [read]
      if (list.next === LIST_LENGTH) this.#lists[at] = { key: this.#nextKey++, next: 1 }
      const append = { key: list.key, value: list.next++ }
      // A lost update only shows as such if both transactions have read the list.
      return random.chance(0.5) ? [read, append] : [append]
    }).flat()
  }
}

/** Counts units of work for each turn of the event loop, so that tests of long tasks do not depend on the machine's speed. */
export class WorkByTurn {
  total = 0
  /** The most units in one turn. */
  most = 0
  #inTurn = 0

  add(units = 1): void {
    this.total += units
    this.#inTurn += units
    this.most = Math.max(this.most, this.#inTurn)
  }

  /** Counts from zero while `work` runs. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    this.total = this.most = this.#inTurn = 0
    const endTurn = (): void => {
      this.#inTurn = 0
      next = setImmediate(endTurn)
    }
    let next = setImmediate(endTurn)
    try {
      return await work()
    } finally {
      clearImmediate(next)
    }
  }
}

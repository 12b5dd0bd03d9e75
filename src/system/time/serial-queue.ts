/** Runs asynchronous tasks one after the other, in the order of the calls. A task that fails does not affect later ones. */
export class SerialQueue {
  /** Resolves when the tasks that are queued now have ended. */
  settled: Promise<unknown> = Promise.resolve()
  #waiting: Promise<void> | undefined

  run<T>(task: () => T | Promise<T>): Promise<T> {
    const done = this.settled.then(task)
    this.settled = done.catch(() => {})
    return done
  }

  /** Runs a task that always does the same. Calls share a run that has not begun. */
  refresh(task: () => Promise<void>): Promise<void> {
    this.#waiting ??= this.run(() => {
      this.#waiting = undefined
      return task()
    })
    return this.#waiting
  }
}

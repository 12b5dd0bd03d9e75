/**
 * Results that may be there already. Nearly all file operations are answered from memory: those take no promise, and so
 * no further turn of the event loop.
 */

/** The result, or a promise of it when something has to be waited for. */
export type Eventual<T> = T | Promise<T>

/** Continues with the result: at once when it is there. */
export function andThen<T, U>(value: Eventual<T>, next: (value: T) => Eventual<U>): Eventual<U> {
  return value instanceof Promise ? value.then(next) : next(value)
}

/** Runs `operation`; when it throws or rejects, the result is that of `recover`. */
export function orElse<T>(operation: () => Eventual<T>, recover: (error: unknown) => Eventual<T>): Eventual<T> {
  try {
    const value = operation()
    return value instanceof Promise ? value.catch(recover) : value
  } catch (error) {
    return recover(error)
  }
}

/** Repeats `step` until it returns true. */
export function untilDone(step: () => Eventual<boolean>): Eventual<void> {
  for (;;) {
    const isLast = step()
    if (isLast instanceof Promise) return isLast.then((last) => (last ? undefined : untilDone(step)))
    if (isLast === true) return undefined
  }
}

/** Waits like `Promise.all`, but rejects only when all promises are settled: nothing writes to the caller's buffer afterwards. */
export function whenSettled(waits: readonly Promise<void>[]): Eventual<void> {
  const [first] = waits
  if (waits.length <= 1) return first
  return Promise.allSettled(waits).then((outcomes) => {
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  })
}

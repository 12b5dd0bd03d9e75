/**
 * Divides long work into slices, between which the event loop serves sockets and timers. All work of the process shares one
 * queue, so a turn of the event loop has one slice, however many tasks are due at once.
 */
import { nextTick } from 'node:process'
import { setImmediate } from 'node:timers'

/** A turn also has the callbacks of sockets and timers, and the garbage collector; together they should stay below 50 ms. */
const SLICE_MS = 5

let waiting: (() => void)[] = []
let isScheduled = false

async function runSlice(): Promise<void> {
  const endMs = performance.now() + SLICE_MS
  const due = waiting
  waiting = []
  let done = 0
  do {
    due[done++]?.()
    // Resumes when no promise reaction is left, so that the slice includes all that the task does before it waits.
    await Promise.resolve().then(() => new Promise((resolve) => nextTick(resolve)))
  } while (done < due.length && performance.now() < endMs)
  waiting = due.slice(done).concat(waiting)
  isScheduled = waiting.length > 0
  if (isScheduled) setImmediate(runSlice)
}

/** Resolves in a later turn of the event loop that has time left. Callers continue in the order of their calls. */
export function nextSlice(): Promise<void> {
  if (!isScheduled) setImmediate(runSlice)
  isScheduled = true
  return new Promise((resolve) => waiting.push(resolve))
}

/**
 * Calls `work` for one item after the other. Starts at once, and continues in later slices if it takes long. Awaiting a promise
 * that is already resolved does not let the event loop turn, so loops over asynchronous work need this as well.
 */
export async function forEachInSlices<T>(items: Iterable<T>, work: (item: T) => Promise<void> | void): Promise<void> {
  let endMs: number | undefined
  for (const item of items) {
    if (endMs !== undefined && performance.now() > endMs) {
      await nextSlice()
      endMs = undefined
    }
    endMs ??= performance.now() + SLICE_MS
    const working = work(item)
    if (working !== undefined) await working
  }
}

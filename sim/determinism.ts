/**
 * Makes sure that two runs of a seed are equal: real clocks, timers and random numbers throw inside a run.
 * `test/rules/modules.test.ts` checks our sources for them; this also catches libraries.
 */
import { performance } from 'node:perf_hooks'

/** Saved before it is replaced. */
const realSetImmediate = setImmediate
/**
 * Node runs all promise callbacks and reports unhandled rejections between any two immediates. Scheduling many at once saves
 * a turn of the event loop, with its system call, for each.
 */
const IMMEDIATES_PER_TURN = 64

const waiting: (() => void)[] = []
let spareImmediates = 0

function resumeNext(): void {
  const resume = waiting.shift()
  if (resume === undefined) spareImmediates--
  else resume()
}

/** Runs all pending promise callbacks. */
export const drainPromises = (): Promise<void> =>
  new Promise((resolve) => {
    for (let i = spareImmediates === 0 ? IMMEDIATES_PER_TURN : 0; i > 0; i--) {
      realSetImmediate(resumeNext)
      spareImmediates++
    }
    spareImmediates--
    waiting.push(resolve)
  })

type Owner = Record<string, unknown>

const FORBIDDEN: readonly (readonly [Owner, string])[] = [
  [Math as unknown as Owner, 'random'],
  [Date as unknown as Owner, 'now'],
  [performance as unknown as Owner, 'now'],
  [globalThis as unknown as Owner, 'setTimeout'],
  [globalThis as unknown as Owner, 'setInterval'],
  [globalThis as unknown as Owner, 'setImmediate'],
  [crypto as unknown as Owner, 'randomUUID'],
  [crypto as unknown as Owner, 'getRandomValues'],
]

/** @returns a function that restores the originals */
export function forbidNondeterminism(): () => void {
  const kept = FORBIDDEN.map(([owner, name]) => ({
    owner,
    name,
    descriptor: Object.getOwnPropertyDescriptor(owner, name),
  }))
  for (const [owner, name] of FORBIDDEN) {
    const value = (): never => {
      throw new Error(`${name} was called inside the simulation`)
    }
    Object.defineProperty(owner, name, { value, configurable: true, writable: true })
  }
  return () => {
    for (const { owner, name, descriptor } of kept) {
      if (descriptor === undefined) Reflect.deleteProperty(owner, name)
      else Object.defineProperty(owner, name, descriptor)
    }
  }
}

import { setImmediate as nextTurn } from 'node:timers/promises'

/** Enough reads to keep the storage nodes busy. */
const AT_ONCE = 32

/** Runs work for many files or pages. Work that finds everything in caches would never let a commit through, so it yields. */
export async function forEachAtOnce<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const next = items.values()
  const run = async (): Promise<void> => {
    for (const item of next) {
      await work(item)
      await nextTurn()
    }
  }
  await Promise.all(Array.from({ length: Math.min(items.length, AT_ONCE) }, run))
}

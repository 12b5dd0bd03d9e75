/** Waits for a condition with a deadline, instead of sleeping for a fixed time. */

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** Tests that run at the same time share the processors, so a load in a test pauses after each change. Long-running programs do not. */
const AFTER_CHANGE_MS = process.env.NODE_TEST_CONTEXT === undefined ? 0 : 20

export const afterChange = async (): Promise<void> => {
  if (AFTER_CHANGE_MS > 0) await pause(AFTER_CHANGE_MS)
}

/** `npm test` runs a file once more if it has only failed with such errors. */
class TimeoutError extends Error {
  override readonly name = 'TimeoutError'
}

/** A condition is often a request to a region, so it is checked less often after a while. */
const POLL_MS = { first: 5, longest: 50, factor: 1.3 }

/**
 * Resolves with the first answer of `condition` that is neither undefined nor false.
 * @param what for the error: what was waited for
 * @param explain for the error: what was seen instead
 */
export async function until<T>(
  what: string,
  condition: () => T | undefined | false | Promise<T | undefined | false>,
  deadlineMs = 30_000,
  explain?: () => unknown,
): Promise<T> {
  const end = performance.now() + deadlineMs
  for (let pollMs = POLL_MS.first; ; pollMs = Math.min(pollMs * POLL_MS.factor, POLL_MS.longest)) {
    const answer = await condition()
    if (answer !== undefined && answer !== false) return answer
    if (performance.now() > end)
      throw new TimeoutError(`${what}: not within ${deadlineMs / 1000} s${explain ? `\n${explain()}` : ''}`)
    await pause(pollMs)
  }
}

/** All tests of a process have the same seed, so that one command repeats them. */
const CLOCK_SEED = Date.now() % 0x7fff_ffff

/** Returns and prints the seed of a random test, from the environment if it is set, otherwise from the clock. */
export function printedSeed(name: string): number {
  const given = Number(process.env.BOREALIS_SEED)
  const seed = Number.isSafeInteger(given) && given > 0 ? given : CLOCK_SEED
  console.log(`${name}: BOREALIS_SEED=${seed}`)
  return seed
}

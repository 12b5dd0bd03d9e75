/**
 * `npm test -- --all` tests each version of PostgreSQL, each kind of damage and each process that can be killed. Otherwise, a few
 * cases stand for the others, so that the checks of a commit stay short.
 */
export const TESTS_ALL = process.env.BOREALIS_TEST_ALL === '1'

/** @returns all cases; without `--all` only `count` of them, from the first to the last */
export function someOf<T>(all: readonly T[], count = 2): readonly T[] {
  if (TESTS_ALL || count >= all.length) return all
  const last = Math.max(count - 1, 1)
  return Array.from({ length: count }, (_, i) => all[Math.round((i * (all.length - 1)) / last)] as T)
}

/** @returns the number of runs of a slow property; without `--all`, a fifth */
export const someRuns = (all: number): number => (TESTS_ALL ? all : Math.ceil(all / 5))

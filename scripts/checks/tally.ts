/** The result of a stage: the numbers of tests or seeds. A tool such as the type checker counts as one test. */
export interface Tally {
  readonly passed: number
  readonly failed: number
  readonly skipped: number
}

export const NOTHING: Tally = { passed: 0, failed: 0, skipped: 0 }
export const ONE_PASSED: Tally = { passed: 1, failed: 0, skipped: 0 }
export const ONE_FAILED: Tally = { passed: 0, failed: 1, skipped: 0 }
export const ONE_SKIPPED: Tally = { passed: 0, failed: 0, skipped: 1 }

export const addTallies = (a: Tally, b: Tally): Tally => ({
  passed: a.passed + b.passed,
  failed: a.failed + b.failed,
  skipped: a.skipped + b.skipped,
})

export interface Failure {
  readonly name: string
  /** Repeats it, with its seed. */
  readonly command: string
}

export interface Outcome {
  readonly tally: Tally
  /** Errors and flaky files, to repeat them at the end of a long output. */
  readonly notes: readonly string[]
  readonly failures: readonly Failure[]
}

export const passedOutcome = (tally: Tally): Outcome => ({ tally, notes: [], failures: [] })

export const joinOutcomes = (outcomes: readonly Outcome[]): Outcome => ({
  tally: outcomes.reduce((sum, { tally }) => addTallies(sum, tally), NOTHING),
  notes: outcomes.flatMap(({ notes }) => notes),
  failures: outcomes.flatMap(({ failures }) => failures),
})

/** `N passed, N failed[, N skipped]`, the format that other programs parse. */
export const tallyLine = ({ passed, failed, skipped }: Tally): string =>
  `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`

/** Parses the output of `tallyLine`; undefined for other lines. */
export function parseTallyLine(line: string): Tally | undefined {
  const match = /^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/.exec(line.trim())
  if (match === null) return undefined
  return { passed: Number(match[1]), failed: Number(match[2]), skipped: Number(match[3] ?? 0) }
}

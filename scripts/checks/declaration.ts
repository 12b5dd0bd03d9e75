/** The first line of an end-to-end test file declares when it runs: `// e2e: always, alone`. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { areaOf } from './areas.ts'
import { NO_RESULT, type Result, readResults } from './results.ts'

/** `always`: in every CI run. `if-time`: in CI until its deadline. `release`: only in a release, or on request. */
export const TIERS = ['always', 'if-time', 'release'] as const
export type Tier = (typeof TIERS)[number]

export interface Declaration {
  readonly tier: Tier
  /** Whether it needs the machine alone, as it checks durations. */
  readonly isAlone: boolean
}

export interface E2eFile extends Declaration, Result {
  readonly path: string
  readonly area: string
}

export const E2E_FILES = 'test/{e2e,external,robustness/scenarios}/**/*.test.ts'
export const DECLARATION_FORMAT = `// e2e: ${TIERS.join('|')}[, alone]`
export const DECLARATION = /^\/\/ e2e: ([a-z-]+)(, alone)?$/m

export function parseDeclaration(text: string): Declaration | undefined {
  const [, word, alone] = DECLARATION.exec(text) ?? []
  const tier = TIERS.find((each) => each === word)
  return tier === undefined ? undefined : { tier, isAlone: alone !== undefined }
}

/** A file without a valid declaration still runs. `test/rules/test-layout.test.ts` reports it. */
const UNDECLARED: Declaration = { tier: 'always', isAlone: false }

export function readE2eFiles(root: string): E2eFile[] {
  const results = readResults(root)
  return globSync(E2E_FILES, { cwd: root })
    .sort()
    .map((path) => ({
      path,
      area: areaOf(path),
      ...(parseDeclaration(readFileSync(join(root, path), 'utf8')) ?? UNDECLARED),
      ...(results.get(path) ?? NO_RESULT),
    }))
}

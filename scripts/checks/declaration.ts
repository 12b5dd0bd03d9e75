/** The first line of an end-to-end test file declares when it runs: `// e2e: 90 s, always, alone`. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** `always`: in every CI run. `if-time`: in CI until its deadline. `release`: only in a release, or on request. */
export const TIERS = ['always', 'if-time', 'release'] as const
export type Tier = (typeof TIERS)[number]

export interface Declaration {
  /** The duration with all cases on 2 cores: beside two other files, unless it runs alone. */
  readonly seconds: number
  readonly tier: Tier
  /** Whether it needs the machine alone, as it checks durations. */
  readonly isAlone: boolean
}

export interface E2eFile extends Declaration {
  readonly path: string
  readonly area: string
}

export const E2E_FILES = 'test/{e2e,external}/**/*.test.ts'
export const DECLARATION_FORMAT = `// e2e: SECONDS s, ${TIERS.join('|')}[, alone]`
export const DECLARATION = /^\/\/ e2e: ([1-9]\d*) s, ([a-z-]+)(, alone)?$/m

export function parseDeclaration(text: string): Declaration | undefined {
  const [, seconds, word, alone] = DECLARATION.exec(text) ?? []
  const tier = TIERS.find((each) => each === word)
  return tier === undefined ? undefined : { seconds: Number(seconds), tier, isAlone: alone !== undefined }
}

/** @returns the directory below `test/e2e`, or `external` */
export const areaOf = (path: string): string => /^test\/e2e\/([^/]+)\//.exec(path)?.[1] ?? 'external'

/** A file without a valid declaration still runs. `test/rules/test-layout.test.ts` reports it. */
const UNDECLARED: Declaration = { seconds: 120, tier: 'always', isAlone: false }

export const readE2eFiles = (root: string): E2eFile[] =>
  globSync(E2E_FILES, { cwd: root })
    .sort()
    .map((path) => ({
      path,
      area: areaOf(path),
      ...(parseDeclaration(readFileSync(join(root, path), 'utf8')) ?? UNDECLARED),
    }))

/** Hashes the files that a result can depend on, so that `Progress` keeps it while they stay the same. */
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { isTest, parseSource, type SourceFile } from '../../test/rules/source-file.ts'
import { DECLARATION } from './declaration.ts'
import { allUsedBy, findUses, type Uses } from './dependents.ts'
import { RESULTS_FILE } from './results.ts'
import type { Tally } from './tally.ts'

/** The passes of an unfinished release. Once they are committed, any checkout can continue it. */
export const RELEASE_PROGRESS = 'scripts/release/progress.jsonl'
/** The files that runs write, which no result depends on. */
export const RECORDS = [RESULTS_FILE, RELEASE_PROGRESS]

const FIXTURES = 'test/fixtures/'
const ALLOWED_SKIPS = 'scripts/checks/allowed-skips.ts'
const SIMULATOR_RESULTS = ['sim', 'sim/mutants.test.ts']

/**
 * Whether a file only counts for the programs that import or name it. All others count for every program: the product, the
 * packages, the test runner, and files of unknown use.
 */
function countsOnlyIfUsed(path: string): boolean {
  if (path.endsWith('.md') || path.startsWith(FIXTURES) || path === ALLOWED_SKIPS) return true
  return path.endsWith('.ts') && (isTest(path) || !/^(src|scripts\/checks)\//.test(path))
}

function listFiles(root: string): string[] {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  return execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 64 * 2 ** 20 })
    .split('\0')
    .filter((path) => !RECORDS.includes(path) && statSync(join(root, path), { throwIfNoEntry: false })?.isFile())
    .sort()
}

const modifiedAt = (file: string): number | undefined => statSync(file, { throwIfNoEntry: false })?.mtimeMs

/** The files of a checkout at one moment, with uncommitted changes. */
export class Inputs {
  readonly #root: string
  readonly #paths: readonly string[]
  readonly #times = new Map<string, number | undefined>()
  /** The hash of each file, without the declaration of an end-to-end test. */
  readonly #hashes = new Map<string, string>()
  readonly #everything: string
  readonly #uses: Uses

  constructor(root: string) {
    this.#root = root
    this.#paths = listFiles(root)
    const sources: SourceFile[] = []
    const exact: string[] = []
    for (const path of this.#paths) {
      this.#times.set(path, modifiedAt(join(root, path)))
      const content = readFileSync(join(root, path))
      const text = path.endsWith('.ts') && countsOnlyIfUsed(path) ? content.toString() : undefined
      exact.push(path, hash('sha1', content))
      this.#hashes.set(path, hash('sha1', text?.replace(DECLARATION, '') ?? content))
      if (text !== undefined) sources.push(parseSource(path, text))
    }
    this.#everything = hash('sha1', exact.join('\n'))
    const uses = new Map(findUses(sources, this.#paths))
    // The names of fixtures are often computed, so code that names their directory uses all of them.
    const fixtures = this.#paths.filter((path) => path.startsWith(FIXTURES))
    for (const { path, code } of sources)
      if (code.includes('fixtures')) uses.set(path, new Set([...(uses.get(path) ?? []), ...fixtures]))
    this.#uses = uses
  }

  /** Returns the files that these programs can depend on. */
  filesOf(programs: readonly string[]): string[] {
    const used = allUsedBy(this.#uses, programs)
    return this.#paths.filter((path) => used.has(path) || !countsOnlyIfUsed(path))
  }

  hashOf(programs: readonly string[]): string {
    const lines = this.filesOf(programs).map((path) => `${path} ${this.#hashes.get(path)}`)
    return hash('sha1', lines.join('\n'))
  }

  /** @param name a stage, or the test files of a process */
  hashOfResult(name: string, tally: Tally): string {
    const programs = this.#programsOf(name, tally)
    return programs ? this.hashOf(programs) : this.#everything
  }

  /** Returns those of these files that were written or deleted since they were hashed, even if the edit was undone. */
  edited(paths = this.#paths): string[] {
    return paths.filter((path) => modifiedAt(join(this.#root, path)) !== this.#times.get(path))
  }

  /** Returns the edited files that a result can depend on. */
  editedFor(name: string, tally: Tally): string[] {
    const programs = this.#programsOf(name, tally)
    return this.edited(programs && this.filesOf(programs))
  }

  /** @returns undefined if the result depends on all files */
  #programsOf(name: string, { skipped }: Tally): string[] | undefined {
    const skips = skipped > 0 ? [ALLOWED_SKIPS] : []
    // The simulator loads its scenarios by computed names.
    if (SIMULATOR_RESULTS.includes(name)) return [...this.#paths.filter((path) => /^sim\/.*\.ts$/.test(path)), ...skips]
    // The other stages are short, and some of their tests read the whole repository.
    return /^test\/(e2e|external|robustness\/scenarios)\//.test(name) ? [...name.split(' '), ...skips] : undefined
  }
}

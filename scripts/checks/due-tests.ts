/** Remembers between runs which test files have not passed since a change that can affect them. */
import { hash } from 'node:crypto'
import { existsSync, globSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseSource } from '../../test/rules/source-file.ts'
import { findDependents, findUses, type Uses } from './dependents.ts'

/** `npm ci` deletes it, so new packages begin like a fresh clone. */
const STATE_FILE = 'node_modules/.cache/due-tests.json'
const FILES = ['{bench,bin,docs,scripts,sim,src,test}/**/*', 'package*.json']

interface State {
  /** The hash of each file at the last run. */
  readonly files: Readonly<Record<string, string>>
  /** The steps from each due test file to the nearest change. Those that have waited longest come first. */
  readonly due: Readonly<Record<string, number>>
}

export class DueTests {
  readonly #file: string
  readonly #files: State['files']
  readonly #due: Map<string, number>
  /** The files that each source file uses. */
  readonly uses: Uses

  /** @param isDueAtFirst selects the test files that are due in a fresh clone */
  constructor(root: string, isDueAtFirst: (path: string) => boolean) {
    this.#file = join(root, STATE_FILE)
    const contents = new Map(
      globSync(FILES, { cwd: root, exclude: ['**/node_modules'] })
        .filter((path) => statSync(join(root, path)).isFile())
        .map((path) => [path, readFileSync(join(root, path))]),
    )
    this.#files = Object.fromEntries([...contents].map(([path, content]) => [path, hash('sha1', content)]))
    const tests = [...contents.keys()].filter((path) => path.endsWith('.test.ts')).sort()
    const last: State = existsSync(this.#file)
      ? JSON.parse(readFileSync(this.#file, 'utf8'))
      : { files: this.#files, due: Object.fromEntries(tests.filter(isDueAtFirst).map((path) => [path, 0])) }
    const paths = Object.keys({ ...last.files, ...this.#files })
    const sources = [...contents]
      .filter(([path]) => /\.(ts|mjs)$/.test(path))
      .map(([path, content]) => parseSource(path, content.toString()))
    const changed = paths.filter((path) => last.files[path] !== this.#files[path])
    this.uses = findUses(sources, paths)
    const affected = findDependents(this.uses, changed)
    this.#due = new Map(Object.entries(last.due).filter(([path]) => contents.has(path)))
    for (const path of tests) {
      const steps = affected.get(path)
      if (steps !== undefined) this.#due.set(path, Math.min(steps, this.#due.get(path) ?? steps))
    }
    this.#save()
  }

  /** @returns those of the files that are due and at most this many steps from a change, the nearest first */
  among(paths: readonly string[], stepsMax = Number.POSITIVE_INFINITY): string[] {
    return [...this.#due]
      .filter(([path, steps]) => steps <= stepsMax && paths.includes(path))
      .sort(([, a], [, b]) => a - b)
      .map(([path]) => path)
  }

  /** A file that has failed is due until it passes. */
  noteResult(paths: readonly string[], hasPassed: boolean): void {
    for (const path of paths) {
      if (hasPassed) this.#due.delete(path)
      else this.#due.set(path, 0)
    }
    this.#save()
  }

  #save(): void {
    const state: State = { files: this.#files, due: Object.fromEntries(this.#due) }
    mkdirSync(dirname(this.#file), { recursive: true })
    writeFileSync(this.#file, JSON.stringify(state))
  }
}

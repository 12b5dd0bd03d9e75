/** Records what has passed, so that a later run only repeats what has failed, or what changed files can affect. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Inputs } from './inputs.ts'
import type { Tally } from './tally.ts'

interface Passed {
  readonly tally: Tally
  /** The hash of the files that the result depends on. */
  readonly inputs: string
  readonly mode?: string | undefined
}

interface Storage {
  readonly file: string
  /** A pass counts only for runs with the same cases and the same allowed skips. */
  readonly mode?: string
  readonly inputs: Pick<Inputs, 'hashOfResult'>
}

export class Progress {
  readonly #storage: Storage | undefined
  readonly #passed: Map<string, Passed>

  /** @param storage without one, nothing is recorded */
  constructor(storage?: Storage) {
    this.#storage = storage
    this.#passed = new Map(storage && existsSync(storage.file) ? JSON.parse(readFileSync(storage.file, 'utf8')) : [])
  }

  /** @param name a stage, or the test files of a process @returns its result, if it has passed with the present files */
  passed(name: string): Tally | undefined {
    const { tally, inputs, mode } = this.#passed.get(name) ?? {}
    if (mode !== this.#storage?.mode) return undefined
    return tally && inputs === this.#storage?.inputs.hashOfResult(name, tally) ? tally : undefined
  }

  note(name: string, tally: Tally): void {
    if (this.#storage === undefined || tally.failed > 0 || tally.passed === 0) return
    const { file, inputs, mode } = this.#storage
    this.#passed.set(name, { tally, mode, inputs: inputs.hashOfResult(name, tally) })
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(`${file}.tmp`, JSON.stringify([...this.#passed]))
    renameSync(`${file}.tmp`, file)
  }
}

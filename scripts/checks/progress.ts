/** Records what has passed, so that a later run only repeats what has failed, or what changed files can affect. */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Inputs } from './inputs.ts'
import type { Tally } from './tally.ts'

interface Passed {
  readonly name: string
  readonly tally: Tally
  /** The hash of the files that the result depends on. */
  readonly inputs: string
  readonly mode?: string | undefined
}

interface Storage {
  /** Has a line of JSON for each pass. Lines are only appended, so several runs can share it. */
  readonly file: string
  /** A pass counts only for runs with the same cases and the same allowed skips. */
  readonly mode?: string
  readonly inputs: Pick<Inputs, 'hashOfResult' | 'editedFor'>
}

function readPasses(file: string): Passed[] {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split(/\r?\n/) : []
  return lines.filter(Boolean).map((line) => {
    try {
      return JSON.parse(line)
    } catch {
      throw new Error(`${file} has an invalid line: ${line}`)
    }
  })
}

export class Progress {
  readonly #storage: Storage | undefined
  readonly #passed: Passed[]

  /** @param storage without one, nothing is recorded */
  constructor(storage?: Storage) {
    this.#storage = storage
    this.#passed = storage ? readPasses(storage.file) : []
  }

  /** @param name a stage, or the test files of a process @returns its result, if it has passed with the present files */
  passed(name: string): Tally | undefined {
    const { inputs, mode } = this.#storage ?? {}
    return this.#passed.findLast(
      (pass) => pass.name === name && pass.mode === mode && pass.inputs === inputs?.hashOfResult(name, pass.tally),
    )?.tally
  }

  note(name: string, tally: Tally): void {
    if (this.#storage === undefined || tally.failed > 0 || tally.passed === 0 || this.passed(name)) return
    const { file, inputs, mode } = this.#storage
    const [edited] = inputs.editedFor(name, tally)
    if (edited !== undefined) {
      console.log(`this pass does not count for later runs, as ${edited} was edited meanwhile`)
      return
    }
    const pass = { name, mode, inputs: inputs.hashOfResult(name, tally), tally }
    this.#passed.push(pass)
    mkdirSync(dirname(file), { recursive: true })
    appendFileSync(file, `${JSON.stringify(pass)}\n`)
  }
}

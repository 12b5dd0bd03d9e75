/** Records what has passed, so that an interrupted run can continue. The caller must use another file for other code. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Tally } from './tally.ts'

export class Progress {
  readonly #file: string | undefined
  readonly #passed: Map<string, Tally>

  /** @param file without one, nothing is stored */
  constructor(file?: string) {
    this.#file = file
    const stored: [string, Tally][] = file && existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : []
    this.#passed = new Map(stored)
  }

  /** @param name a stage, or the test files of a process @returns its result, if it has passed */
  passed(name: string): Tally | undefined {
    return this.#passed.get(name)
  }

  note(name: string, tally: Tally): void {
    if (tally.failed > 0 || tally.passed === 0) return
    this.#passed.set(name, tally)
    this.#save()
  }

  /** Makes the test files whose path contains a text run again. */
  forget(part: string): void {
    for (const name of this.#passed.keys()) if (name.includes(part)) this.#passed.delete(name)
    this.#save()
  }

  #save(): void {
    if (this.#file === undefined) return
    mkdirSync(dirname(this.#file), { recursive: true })
    writeFileSync(`${this.#file}.tmp`, JSON.stringify([...this.#passed]))
    renameSync(`${this.#file}.tmp`, this.#file)
  }
}

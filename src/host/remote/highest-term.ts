/** The highest term of a manager that has connected to this host. A file keeps it across restarts of the agent. */
import { existsSync, readFileSync } from 'node:fs'
import { writeDurably } from '../../system/files/secret-file.ts'
import { logWithTime } from '../../system/log-line.ts'
import { messageOf, UserError } from '../../system/user-error.ts'

export class HighestTerm {
  readonly #path: string
  #value: number

  /** @throws UserError when the file is damaged */
  constructor(path: string) {
    this.#path = path
    this.#value = existsSync(path) ? Number(readFileSync(path, 'utf8')) : 0
    if (!Number.isSafeInteger(this.#value)) throw new UserError(`${path} is damaged: delete it`)
  }

  get value(): number {
    return this.#value
  }

  raiseTo(term: number): void {
    if (term <= this.#value) return
    this.#value = term
    try {
      writeDurably(this.#path, `${term}\n`, 0o600)
    } catch (error) {
      // A host with a full disk needs its manager more than others.
      logWithTime(`term ${term} is kept only in memory: ${messageOf(error)}`)
    }
  }
}

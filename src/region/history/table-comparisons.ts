/** Finds the tables that changed for the API. `borealis diff` does the work in its own process, because it reads many blocks. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import type { TableChange } from '../../engine/interface/table-changes.ts'
import type { Home } from '../../host/home/home.ts'
import { UserError } from '../../system/user-error.ts'

const PROGRAM = join(import.meta.dirname, '..', '..', 'cli', 'main.ts')
/** Each may start two temporary servers, of which a region has 16. */
const RUNNING_MAX = 3
const COMPARISON_MS_MAX = 120_000
/** Enough for some 100,000 tables. */
const OUTPUT_BYTES_MAX = 16 << 20

export class TableComparisons {
  readonly #home: Home
  readonly #stopped: AbortSignal
  #running = 0

  /** @param stopped ends all comparisons */
  constructor(home: Home, stopped: AbortSignal) {
    this.#home = home
    this.#stopped = stopped
  }

  /** @param toMs undefined: now @throws UserError */
  async compare(cluster: string, fromMs: number, toMs: number | undefined): Promise<readonly TableChange[]> {
    if (this.#running >= RUNNING_MAX)
      throw new UserError(`${RUNNING_MAX} comparisons are running already: try again in a moment`)
    const time = (option: string, ms: number | undefined) =>
      ms === undefined ? [] : [option, new Date(ms).toISOString()]
    this.#running++
    try {
      return JSON.parse(await this.#run(['diff', cluster, '--json', ...time('--from', fromMs), ...time('--to', toMs)]))
    } finally {
      this.#running--
    }
  }

  #run(args: readonly string[]): Promise<string> {
    const env = { ...process.env, BOREALIS_HOME: this.#home.root, BOREALIS_DEBUG: '' }
    const limits = { signal: this.#stopped, timeout: COMPARISON_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX }
    return new Promise((resolve, reject) => {
      execFile(process.execPath, [PROGRAM, ...args], { env, ...limits }, (cause, output, errors) => {
        if (cause === null) return resolve(output)
        const late = `it takes more than ${COMPARISON_MS_MAX / 1000} s: choose a later time, or use borealis diff`
        const reason = this.#stopped.aborted ? 'the region is stopping' : cause.killed ? late : undefined
        const message = reason ?? /^borealis: (.*)/m.exec(errors)?.[1]
        reject(message === undefined ? cause : new UserError(message, { cause }))
      })
    })
  }
}

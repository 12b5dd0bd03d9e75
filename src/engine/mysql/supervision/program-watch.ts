/** Publishes the effects of stored programs in a global variable, for pools whose users cannot read the definitions. */
import { randomUUID } from 'node:crypto'
import { pauseUnlessAborted, repeatCheck } from '../../supervision/repeat.ts'
import { isNotAccepting, KeptSession, literal, MysqlError, type Row } from '../sql/session.ts'
import {
  DDL_COUNTERS,
  readDefinition,
  SUMMARY_VARIABLE,
  selectDefinitions,
  showCounters,
} from '../stored-programs/definitions.ts'
import { ProgramCatalog } from '../stored-programs/program-catalog.ts'

/** Pools can miss a new trigger for this long. Without commits, a check only reads one variable. */
const CHECK_MS = 1000
/** Reading a large catalog pauses the checks for this multiple of its duration, which limits their share of the CPU time. */
const PAUSE_FACTOR = 4
const QUERY_MS_MAX = 60_000
/** A server without our plugin lacks the variable. */
const UNKNOWN_SYSTEM_VARIABLE = 1193

export class ProgramWatch {
  readonly #session: KeptSession
  readonly #end = new AbortController()
  #position: string | null | undefined
  #counters = ''
  /** The sessions whose DDL was counted, but may not have committed when the definitions were read. */
  #unfinished = ''
  /** Whether the next commit leads to another reading, in case the process list has not shown such a session. */
  #isProvisional = false
  #pausedUntilMs = 0

  constructor(runFolder: string, onError: (what: string, error: unknown) => void) {
    this.#session = new KeptSession(runFolder, { cutsRows: true })
    const { signal } = this.#end
    const report = (error: unknown): void => {
      if (error instanceof MysqlError && error.number === UNKNOWN_SYSTEM_VARIABLE) this.stop()
      else if (!isNotAccepting(error)) onError('publishing the effects of stored programs', error)
    }
    void repeatCheck(
      signal,
      () => pauseUnlessAborted(Math.max(CHECK_MS, this.#pausedUntilMs - performance.now()), signal),
      () => this.#check(),
      report,
    )
  }

  stop(): void {
    this.#end.abort()
    this.#session.close()
  }

  #query(statement: string): Promise<readonly Row[]> {
    this.#end.signal.throwIfAborted()
    return this.#session.query(statement, QUERY_MS_MAX)
  }

  async #check(): Promise<void> {
    const [{ position } = {}] = await this.#query('SELECT @@GLOBAL.gtid_executed AS position')
    if (position === this.#position && this.#unfinished === '') return
    const counters = JSON.stringify(await this.#query(showCounters(DDL_COUNTERS)))
    const isDue = counters !== this.#counters || this.#isProvisional
    if (isDue || this.#unfinished !== '') {
      const sessions = await this.#query('SHOW FULL PROCESSLIST')
      const unfinished = sessions
        .flatMap(({ Id, Info }) => (/(?:create|alter|drop|rename)[\s*]/i.test(Info?.slice(0, 1000) ?? '') ? Id : []))
        .join()
      if (isDue || unfinished !== this.#unfinished) await this.#publish()
      this.#isProvisional = counters !== this.#counters || unfinished !== this.#unfinished
      this.#counters = counters
      this.#unfinished = unfinished
    }
    this.#position = position
  }

  async #publish(): Promise<void> {
    const startMs = performance.now()
    const rows = await this.#query(selectDefinitions(false))
    const { summary } = await ProgramCatalog.of(rows.map((row) => readDefinition(Object.values(row))))
    // The new id tells pools to read the definitions again, even if the flags have not changed.
    await this.#query(`SET GLOBAL ${SUMMARY_VARIABLE} = ${literal(`${randomUUID()} ${summary}`)}`)
    this.#pausedUntilMs = performance.now() + PAUSE_FACTOR * (performance.now() - startMs)
  }
}

/** Publishes the effects of stored programs in a global variable. Pools wait for it after DDL, and need it for hidden definitions. */
import { hash, randomUUID } from 'node:crypto'
import { pauseUnlessAborted, repeatCheck } from '../../supervision/repeat.ts'
import { literal } from '../sql/quoting.ts'
import { isNotAccepting, KeptSession, MysqlError, type Row } from '../sql/session.ts'
import { DDL_COUNTERS, readDefinition, selectDefinitions, showCounters } from '../stored-programs/definitions.ts'
import { ProgramCatalog } from '../stored-programs/program-catalog.ts'
import { ddlCount, encodeHeader, SUMMARY_VARIABLES } from '../stored-programs/publication.ts'
import { codeOf } from '../stored-programs/references.ts'
import { DEFAULT_QUOTING } from '../wire/lexer.ts'

/** A check costs the server 0.5 ms. DDL comes in series, and a pooled migration waits for a check after each statement. */
const CHECK_MS = { usual: 250, afterDdl: 20 }
const SERIES_MS = 5000
const QUERY_MS_MAX = 60_000
const UNKNOWN_SYSTEM_VARIABLE = 1193
/** Enough for any comment and the clauses of an `ALTER TABLE`. */
const STATEMENT_CHARACTERS_MAX = 1 << 16
/** The statements that may be behind `DDL_COUNTERS`, without the long-running kinds of `ALTER TABLE` that change no program. */
const CHANGES_PROGRAMS =
  /^[^a-z]*(?:rename\b|(?:create|alter|drop)\b(?![^a-z]*(?:temporary|table|index|unique|fulltext|spatial)\b)|alter\b.*\b(?:rename\b(?!\s+(?:column|index|key)\b)|engine\W+(?:memory|heap|federated)\b))/is

function changesPrograms({ Info }: Row): boolean {
  const sql = Info?.slice(0, STATEMENT_CHARACTERS_MAX) ?? ''
  return /create|alter|drop|rename/i.test(sql) && CHANGES_PROGRAMS.test(codeOf(sql, DEFAULT_QUOTING))
}

export class ProgramWatch {
  readonly #session: KeptSession
  readonly #end = new AbortController()
  /** The `Header.ddlCount` that was published last. */
  #published = -1
  #count: number | undefined
  #countedAtMs = Number.NEGATIVE_INFINITY
  #analyzed = { digest: '', id: '', summary: '' }

  constructor(runFolder: string, onError: (what: string, error: unknown) => void) {
    this.#session = new KeptSession(runFolder, { cutsRows: true })
    const { signal } = this.#end
    const pauseMs = (): number =>
      performance.now() - this.#countedAtMs < SERIES_MS ? CHECK_MS.afterDdl : CHECK_MS.usual
    const report = (error: unknown): void => {
      if (!isNotAccepting(error)) onError('publishing the effects of stored programs', error)
    }
    void repeatCheck(
      signal,
      () => pauseUnlessAborted(pauseMs(), signal),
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
    const published = this.#published
    // After an error, the server may have restarted.
    this.#published = -1
    const count = ddlCount((await this.#query(showCounters(DDL_COUNTERS))).map((row) => Object.values(row)))
    if (count !== (this.#count ?? count)) this.#countedAtMs = performance.now()
    this.#count = count
    this.#published = count === published ? count : await this.#publish(count)
  }

  /** @returns the `Header.ddlCount` */
  async #publish(count: number): Promise<number> {
    // A statement is counted when it begins, and may then wait for locks for any time.
    const isFinal = !(await this.#query('SHOW FULL PROCESSLIST')).some(changesPrograms)
    const rows = (await this.#query(selectDefinitions(false))).map((row) => Object.values(row))
    const digest = hash('sha256', rows.join(';'))
    if (digest !== this.#analyzed.digest) {
      const { summary } = await ProgramCatalog.of(rows.map(readDefinition))
      this.#analyzed = { digest, id: randomUUID(), summary }
    }
    const header = { id: this.#analyzed.id, ddlCount: isFinal ? count : -1, reading: randomUUID() }
    await this.#assign(literal(`${encodeHeader(header)} ${this.#analyzed.summary}`))
    return header.ddlCount
  }

  async #assign(value: string): Promise<void> {
    for (const variable of SUMMARY_VARIABLES)
      try {
        return void (await this.#query(`SET GLOBAL ${variable} = ${value}`))
      } catch (error) {
        const isMissing = error instanceof MysqlError && error.number === UNKNOWN_SYSTEM_VARIABLE
        if (!isMissing || variable === SUMMARY_VARIABLES.at(-1)) throw error
      }
  }
}

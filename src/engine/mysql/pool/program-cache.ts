/** Keeps a `ProgramCatalog` for each instance and set of privileges, and reads it again after DDL. */
import type { ServerTarget } from '../../interface/pool-protocol.ts'
import { FACT_AGE_MS_MAX } from '../../pooling/catalog-cache.ts'
import {
  DDL_COUNTERS,
  readDefinition,
  SUMMARY_VARIABLE,
  selectDefinitionBytes,
  selectDefinitions,
  showCounters,
} from '../stored-programs/definitions.ts'
import { ProgramCatalog } from '../stored-programs/program-catalog.ts'
import { COMMAND, commandPacket, STATUS } from '../wire/messages.ts'
import { clientError } from './client-errors.ts'
import { type MysqlConnection, type OwnResponse, selectBytes } from './server-connection.ts'
import type { SessionState } from './session-state.ts'

/** DDL that bypasses the pool is noticed after this time. A check costs the server about a millisecond. */
const CHECK_MS = 1000
/** The counters can miss DDL that was running during a check, so a catalog without a summary expires. */
const RELOAD_MS = 10_000
/** A session waits while its user's definitions are analyzed: about 0.5 s for this size. Above it, the pool relies on the summary. */
const DEFINITION_BYTES_MAX = 1 << 20
/** The limit for the definitions and summaries behind all catalogs, and the allowance for an entry itself. */
const BYTES = { max: 64 << 20, entry: 4096 }
const SUMMARY = `@@GLOBAL.${SUMMARY_VARIABLE}`

interface Entry {
  catalog?: ProgramCatalog
  /** The server's DDL counters and the id of its summary, from before the catalog was read. */
  stamp?: string
  checkedAtMs: number
  checking?: Promise<void> | undefined
}

type Run = (...queries: readonly string[]) => Promise<OwnResponse[]>

/** Catalog queries begin a transaction without autocommit, and use up `SET TRANSACTION`. The trackers report their hints with the next OK. */
function runnerFor(state: SessionState, server: MysqlConnection): Run {
  const leavesTrace = (state.status & STATUS.autocommit) === 0 || state.characteristics !== ''
  const undo = leavesTrace
    ? ['ROLLBACK AND NO CHAIN NO RELEASE', ...state.characteristicStatements]
    : [commandPacket(COMMAND.ping)]
  return (...queries) => server.run([...queries, ...undo])
}

/** Returns a part of the summary; empty if the server lacks our plugin. */
const summaryIn = (response: OwnResponse): string =>
  response.error?.is('UnknownVariable') ? '' : (response.rows()[0]![0] ?? '')

export class ProgramCache {
  /** The names before parentheses that have caused a check, in lower case. */
  readonly seenCalls = new Set<string>()
  /** The entries by instance and privileges. */
  readonly #entries = new Map<ServerTarget, Map<string, Entry>>()
  #bytes = 0
  #changedAtMs = Number.NEGATIVE_INFINITY

  /** Called after DDL. */
  forget(): void {
    this.#changedAtMs = performance.now()
  }

  #entry({ target }: MysqlConnection, privileges: string): Entry {
    const known = this.#entries.get(target)?.get(privileges)
    if (known !== undefined) return known
    this.#bytes += BYTES.entry
    if (this.#bytes > BYTES.max) {
      this.#entries.clear()
      this.#bytes = 0
    }
    const entry = { checkedAtMs: Number.NEGATIVE_INFINITY }
    this.#entries.set(target, (this.#entries.get(target) ?? new Map()).set(privileges, entry))
    return entry
  }

  /** Returns the time after which a check must have begun. A reader applies DDL some time after the writer. */
  #dueAtMs({ target }: MysqlConnection, sinceMs: number): number {
    const nowMs = performance.now()
    const changedAtMs = Math.min(nowMs, this.#changedAtMs + (target.role === 'reader' ? FACT_AGE_MS_MAX : 0))
    return Math.max(sinceMs, nowMs - CHECK_MS, changedAtMs)
  }

  /** Returns the catalog, however old it is. */
  latest(server: MysqlConnection, privileges: string): ProgramCatalog | undefined {
    return this.#entry(server, privileges).catalog
  }

  /** @returns undefined unless the catalog was checked recently, and after `sinceMs` */
  current(server: MysqlConnection, privileges: string, sinceMs: number): ProgramCatalog | undefined {
    const { catalog, checkedAtMs } = this.#entry(server, privileges)
    return checkedAtMs >= this.#dueAtMs(server, sinceMs) ? catalog : undefined
  }

  /**
   * Returns a current catalog. Sessions share their checks.
   * @param server has the state, and no transaction, whose snapshot would show earlier definitions
   * @throws ClientError @throws ServerLost
   */
  async read(
    state: SessionState,
    server: MysqlConnection,
    privileges: string,
    sinceMs: number,
  ): Promise<ProgramCatalog> {
    const entry = this.#entry(server, privileges)
    const dueAtMs = this.#dueAtMs(server, sinceMs)
    while (entry.checkedAtMs < dueAtMs) {
      if (entry.checking === undefined) {
        entry.checking = this.#check(entry, runnerFor(state, server), server.target.role === 'reader').finally(() => {
          entry.checking = undefined
        })
        await entry.checking
      } else await entry.checking.catch(() => {})
    }
    return entry.catalog!
  }

  async #check(entry: Entry, run: Run, isReader: boolean): Promise<void> {
    const startMs = performance.now()
    const names = [...DDL_COUNTERS, 'Com_grant', ...(isReader ? ['Com_create_table'] : [])]
    const [counted, published] = await run(showCounters(names), selectBytes(`SUBSTRING_INDEX(${SUMMARY}, ' ', 1)`))
    const counters = counted!.rows()
    // The session's `sql_select_limit` can cut the list.
    const stamp = `${counters.length < names.length ? startMs : counters} ${summaryIn(published!) || Math.floor(startMs / RELOAD_MS)}`
    if (stamp !== entry.stamp) entry.catalog = await this.#load(run, isReader)
    entry.stamp = stamp
    entry.checkedAtMs = startMs
  }

  async #load(run: Run, isReader: boolean): Promise<ProgramCatalog> {
    const [measured, published] = await run(selectDefinitionBytes(isReader), selectBytes(SUMMARY))
    const [bytes, summary] = [Number(measured!.rows()[0]![0]), summaryIn(published!)]
    const fits = bytes <= DEFINITION_BYTES_MAX
    if (!fits && summary === '') throw clientError('TooLarge', 'The proxy cannot analyze so many stored programs')
    const rows = fits && bytes > 0 ? (await run(selectDefinitions(isReader)))[0]!.rows() : []
    this.#bytes += summary.length + (fits ? bytes : 0)
    return ProgramCatalog.of(rows.map(readDefinition), summary)
  }
}

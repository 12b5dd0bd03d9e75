/** Keeps a `ProgramCatalog` for each instance and set of privileges, and reads it again after DDL. */

import { setTimeout as pause } from 'node:timers/promises'
import type { ServerTarget } from '../../interface/pool-protocol.ts'
import { FACT_AGE_MS_MAX } from '../../pooling/catalog-cache.ts'
import {
  DDL_COUNTERS,
  readDefinition,
  selectDefinitionBytes,
  selectDefinitions,
  showCounters,
} from '../stored-programs/definitions.ts'
import { ProgramCatalog } from '../stored-programs/program-catalog.ts'
import { ddlCount, type Header, readHeader, SUMMARY_VARIABLES } from '../stored-programs/publication.ts'
import { type Counters, DROP_COUNTERS, hasCreations, type Snapshot } from '../stored-programs/transient-programs.ts'
import { COMMAND, commandPacket, STATUS } from '../wire/messages.ts'
import { clientError } from './client-errors.ts'
import { type MysqlConnection, type OwnResponse, selectBytes } from './server-connection.ts'
import { type SessionState, settingTarget } from './session-state.ts'

/** A session does not release its connection on the word of an older check. A check costs the server 0.5 ms. */
const CHECK_MS = 1000
/** A check precedes the first query after such a pause, so that the DDL of the pause is not taken for concurrent. */
const PAUSE_MS = 5000
/** The polling for a summary after DDL. The analysis of a large catalog takes seconds. */
const SUMMARY_WAIT_MS = { step: 10, max: 30_000 }
/** A session waits while its user's definitions are analyzed: about 0.5 s for this size. Above it, the pool relies on the summary. */
const DEFINITION_BYTES_MAX = 1 << 20
/** The limit for the definitions and summaries behind all catalogs, and the allowance for an entry itself. */
const BYTES = { max: 64 << 20, entry: 4096 }

/** A check that has not begun. It gets its snapshot when it ends, unless it fails. */
export interface NextCheck {
  snapshot?: Snapshot
}

interface Entry {
  snapshot?: Snapshot
  /** The id of the summary, and the counters of the other statements that the catalog depends on. */
  stamp?: string
  checkedAtMs: number
  checking?: Promise<void> | undefined
  next: NextCheck
  /** The `Header.reading` for whose successor a check has waited in vain. */
  stuckAt?: string
  /** The index of the server's variable in `SUMMARY_VARIABLES`. */
  variable: number
}

type Run = (...queries: readonly string[]) => Promise<OwnResponse[]>

/** Catalog queries begin a transaction without autocommit, and use up `SET TRANSACTION`. The trackers report their hints with the next OK. */
function runnerFor(state: SessionState, server: MysqlConnection): Run {
  const leavesTrace = (state.status & STATUS.autocommit) === 0 || state.characteristics !== ''
  const undo = leavesTrace
    ? ['ROLLBACK AND NO CHAIN NO RELEASE', ...state.characteristicStatements]
    : [commandPacket(COMMAND.ping)]
  // These settings would cut or recode the list of counters.
  const altered = Object.entries({ sql_select_limit: '18446744073709551615', character_set_results: 'NULL' }).flatMap(
    ([name, neutral]) => {
      const { text, literal } = state.values.get(settingTarget(name)) ?? {}
      const isHarmless = text === undefined || /^(?:\d{3,}|(?!ucs2|utf16|utf32)[a-z].*)$/.test(text ?? 'none')
      return isHarmless ? [] : [{ target: settingTarget(name), neutral, literal }]
    },
  )
  if (altered.length === 0) return (...queries) => server.run([...queries, ...undo])
  const [before, after] = [
    `SET ${altered.map(({ target, neutral }) => `${target} = ${neutral}`)}`,
    `SET ${altered.map(({ target, literal }) => `${target} = ${literal}`)}`,
  ]
  return async (...queries) => (await server.run([before, ...queries, after, ...undo])).slice(1)
}

/** Runs a query together with one for the published text, or a part of it. */
async function withPublished(
  entry: Entry,
  run: Run,
  query: string,
  partOf = (text: string): string => text,
): Promise<readonly [OwnResponse, string]> {
  for (let tries = 1; ; tries++) {
    const [response, published] = await run(query, selectBytes(partOf(`@@GLOBAL.${SUMMARY_VARIABLES[entry.variable]}`)))
    const isMissing = published!.error?.is('UnknownVariable') === true && tries <= SUMMARY_VARIABLES.length
    const text = isMissing ? undefined : (published!.rows()[0]![0] ?? '')
    // The server may have restarted with the first variable.
    if (text !== undefined && (text !== '' || entry.variable === 0 || tries > 1)) return [response!, text]
    entry.variable = (entry.variable + 1) % SUMMARY_VARIABLES.length
  }
}

const countersOf = (response: OwnResponse): Counters =>
  Object.fromEntries(response.rows().map(([name, value]) => [name, Number(value)]))

const headerPart = (text: string): string => `SUBSTRING_INDEX(${text}, ' ', 1)`

/**
 * Waits for a summary that has all DDL which had committed when the wait began.
 * @param first the header at that time, with the server's `ddlCount`
 * @throws ClientError
 */
async function awaitSummary(entry: Entry, run: Run, first: Header | undefined, firstCount: number): Promise<Header> {
  const endMs = performance.now() + SUMMARY_WAIT_MS.max
  const readings = new Set([first?.reading])
  let [header, count] = [first, firstCount]
  // While DDL is running, the second further reading is the first that is sure to have begun after the wait.
  while (header === undefined || (header.ddlCount < count && readings.size < 3)) {
    if (performance.now() > endMs) entry.stuckAt = header?.reading ?? ''
    if (entry.stuckAt === (header?.reading ?? ''))
      throw clientError('Aborted', 'The instance has not told the proxy the effects of its stored programs')
    await pause(SUMMARY_WAIT_MS.step)
    const [counted, published] = await withPublished(entry, run, showCounters(DDL_COUNTERS), headerPart)
    header = readHeader(published)
    // The counters are sums over sessions, and the supervisor would never reach one that has counted an ending session twice.
    count = Math.min(count, ddlCount(counted.rows()))
    readings.add(header?.reading)
  }
  return header
}

export class ProgramCache {
  /** The names before parentheses that have caused a check, in lower case. */
  readonly seenCalls = new Set<string>()
  /** The entries by instance and privileges. */
  readonly #entries = new Map<ServerTarget, Map<string, Entry>>()
  #bytes = 0
  #changedAtMs = Number.NEGATIVE_INFINITY
  readonly #onChange: () => void

  /** @param onChange is called when a check has found DDL */
  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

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
    const entry = { checkedAtMs: Number.NEGATIVE_INFINITY, next: {}, variable: 0 }
    this.#entries.set(target, (this.#entries.get(target) ?? new Map()).set(privileges, entry))
    return entry
  }

  /** Returns the time after which a check must have begun. A reader applies DDL some time after the writer. */
  #dueAtMs({ target }: MysqlConnection, sinceMs: number): number {
    const nowMs = performance.now()
    const changedAtMs = Math.min(nowMs, this.#changedAtMs + (target.role === 'reader' ? FACT_AGE_MS_MAX : 0))
    return Math.max(sinceMs, nowMs - CHECK_MS, changedAtMs)
  }

  /** Returns the snapshot, however old it is. */
  latest(server: MysqlConnection, privileges: string): Snapshot | undefined {
    return this.#entry(server, privileges).snapshot
  }

  nextCheck(server: MysqlConnection, privileges: string): NextCheck {
    return this.#entry(server, privileges).next
  }

  /** Whether a check has begun after `sinceMs`, and after the latest DDL that has passed through the pool. */
  isChecked(server: MysqlConnection, privileges: string, sinceMs: number): boolean {
    return (
      this.#entry(server, privileges).checkedAtMs >= Math.max(sinceMs, this.#changedAtMs, performance.now() - PAUSE_MS)
    )
  }

  /** @returns undefined unless the catalog was checked recently, and after `sinceMs` */
  current(server: MysqlConnection, privileges: string, sinceMs: number): ProgramCatalog | undefined {
    const { snapshot, checkedAtMs } = this.#entry(server, privileges)
    return checkedAtMs >= this.#dueAtMs(server, sinceMs) ? snapshot?.catalog : undefined
  }

  /**
   * Returns a current snapshot. Sessions share their checks.
   * @param server has the state, and no transaction, whose snapshot would show earlier definitions
   * @throws ClientError @throws ServerLost
   */
  async read(state: SessionState, server: MysqlConnection, privileges: string, sinceMs: number): Promise<Snapshot> {
    const entry = this.#entry(server, privileges)
    const dueAtMs = this.#dueAtMs(server, sinceMs)
    while (entry.checkedAtMs < dueAtMs) {
      if (entry.checking === undefined) {
        entry.checking = this.#check(entry, runnerFor(state, server), server.target).finally(() => {
          entry.checking = undefined
        })
        await entry.checking
      } else await entry.checking.catch(() => {})
    }
    return entry.snapshot!
  }

  async #check(entry: Entry, run: Run, target: ServerTarget): Promise<void> {
    const isReader = target.role === 'reader'
    const startMs = performance.now()
    const { next, snapshot: previous } = entry
    entry.next = {}
    const others = ['Com_grant', ...(isReader ? ['Com_create_table', 'Com_alter_table'] : [])]
    const names = [...new Set([...DDL_COUNTERS, ...DROP_COUNTERS, ...others])]
    const [counted, published] = await withPublished(entry, run, showCounters(names), headerPart)
    const [counters, first] = [counted.rows(), readHeader(published)]
    if (counters.length < names.length) throw clientError('Aborted', 'The proxy cannot read the status of the instance')
    // The supervisor of an earlier release publishes nothing, and its server lacks the first variable.
    const isSilent = first === undefined && entry.variable > 0
    const header = isSilent ? undefined : await awaitSummary(entry, run, first, ddlCount(counters))
    const stamp = `${header?.id} ${counters.filter(([name]) => others.includes(name!))}`
    const known = isSilent ? ProgramCatalog.UNKNOWN : stamp === entry.stamp ? previous?.catalog : undefined
    const catalog = known ?? (await this.#load(entry, run, isReader))
    const atStart = countersOf(counted)
    const isQuiet = previous === undefined || (known !== undefined && !hasCreations(previous.ended, atStart))
    const begun = isQuiet ? atStart : countersOf((await run(showCounters(names)))[0]!)
    const ended = header?.ddlCount === -1 ? (previous?.ended ?? atStart) : atStart
    entry.snapshot = { instance: target.name, catalog, ended, begun }
    if (stamp !== (entry.stamp ?? stamp)) this.#onChange()
    entry.stamp = stamp
    entry.checkedAtMs = startMs
    next.snapshot = entry.snapshot
  }

  async #load(entry: Entry, run: Run, isReader: boolean): Promise<ProgramCatalog> {
    const [measured, summary] = await withPublished(entry, run, selectDefinitionBytes(isReader))
    const bytes = Number(measured.rows()[0]![0])
    const fits = bytes <= DEFINITION_BYTES_MAX
    const rows = fits && bytes > 0 ? (await run(selectDefinitions(isReader)))[0]!.rows() : []
    this.#bytes += summary.length + (fits ? bytes : 0)
    return ProgramCatalog.of(rows.map(readDefinition), summary)
  }
}

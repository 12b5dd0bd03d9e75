/** The stateful names of one database on one instance. All its connections share them, and take turns to keep them current. */
import type { CatalogQuery } from '../../pooling/catalog-cache.ts'
import { type CatalogScan, missingRoutines, NO_SCAN, routineNames, scanCatalog } from './catalog-scan.ts'
import { inTransaction } from './state-queries.ts'
import type { StatefulNames } from './stateful-names.ts'

/** Sessions keep the texts of their transactions until the next check. */
const CHECK_MS = 1000
/** A check on another session's connection may hang with that connection. */
const WAIT_MS_MAX = 5000
const CATALOGS_MAX = 1000
const CALLS_MAX = 10_000

/** The session's settings must affect neither the result, which other users rely on, nor the duration. */
const OWN_SETTINGS = ['statement_timeout = 0', 'lock_timeout = 0', 'search_path = pg_catalog, pg_temp', 'jit = off']
  .map((setting) => `SET LOCAL ${setting}; `)
  .join('')

export const withOwnSettings =
  (query: CatalogQuery): CatalogQuery =>
  (sql) =>
    query(inTransaction(OWN_SETTINGS + sql))

const CATALOGS = new Map<string, DatabaseCatalog>()

export class DatabaseCatalog {
  #scan = NO_SCAN
  #checkedAtMs = Number.NEGATIVE_INFINITY
  /** Resolves when the running check has ended, or is overdue. */
  #running: Promise<void> | undefined
  /** The names before parentheses in statements that a check has followed. Any other may be a new function, which may be dropped before the next. */
  readonly #calls = new Set<string>()

  /** @param key identifies the instance and the database */
  static of(key: string): DatabaseCatalog {
    const catalog = CATALOGS.get(key) ?? new DatabaseCatalog()
    CATALOGS.delete(key)
    if (CATALOGS.set(key, catalog).size > CATALOGS_MAX) CATALOGS.delete(CATALOGS.keys().next().value!)
    return catalog
  }

  get scan(): CatalogScan {
    return this.#scan
  }

  /** The start of the latest check that has succeeded. */
  get checkedAtMs(): number {
    return this.#checkedAtMs
  }

  get isDue(): boolean {
    return this.#running === undefined && performance.now() - this.#checkedAtMs > CHECK_MS
  }

  get names(): StatefulNames {
    return this.#scan.names
  }

  knowsCall(name: string): boolean {
    return this.#calls.has(name)
  }

  addCalls(names: Iterable<string>): void {
    if (this.#calls.size > CALLS_MAX) this.#calls.clear()
    // A substring would keep its whole statement alive.
    for (const name of names) this.#calls.add(structuredClone(name))
  }

  #forgetCalls(names: ReadonlySet<string>): void {
    for (const call of this.#calls) if (names.has(call) || names.has(call.toLowerCase())) this.#calls.delete(call)
  }

  /** Returns the called names for which the latest check has found no routine. */
  missing(calls: Set<string>, query: CatalogQuery): Promise<Set<string>> {
    return missingRoutines(this.#scan, calls, withOwnSettings(query))
  }

  /**
   * Resolves when `names` has all DDL from before `sinceMs`. The callers that arrive during one check share the next.
   * @param query runs on a connection that is outside of a transaction
   */
  async check(sinceMs: number, query: CatalogQuery): Promise<void> {
    while (this.#checkedAtMs < sinceMs) await (this.#running ?? this.#start(query))
  }

  async #start(query: CatalogQuery): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const end = (): void => {
      if (this.#running === promise) this.#running = undefined
      resolve()
    }
    const late = setTimeout(end, WAIT_MS_MAX).unref()
    this.#running = promise
    try {
      const startMs = performance.now()
      const scan = await scanCatalog(this.#scan, withOwnSettings(query))
      if (startMs < this.#checkedAtMs) return
      if (scan.routines !== this.#scan.routines)
        this.#forgetCalls(routineNames(this.#scan).difference(routineNames(scan)))
      this.#scan = scan
      this.#checkedAtMs = startMs
    } finally {
      clearTimeout(late)
      end()
    }
  }
}

/** The stateful names of one database on one instance. All its connections share them, and take turns to keep them current. */
import { setTimeout as pause } from 'node:timers/promises'
import { type CatalogQuery, FACT_AGE_MS_MAX } from '../../pooling/catalog-cache.ts'
import { NO_SCAN, scanCatalog } from './catalog-scan.ts'
import { inTransaction } from './state-queries.ts'
import type { StatefulNames } from './stateful-names.ts'

/** One session checks the names before they expire, so that the others need not wait. */
const CHECK_MS = FACT_AGE_MS_MAX / 2
/** A new session checks too, as it often follows a migration. Such checks take at most this share of the time. */
const LOGIN_CHECK_SHARE = 0.1
/** A check on another session's connection may hang with that connection. */
const WAIT_MS_MAX = 5000
const CATALOGS_MAX = 1000
const CALLS_MAX = 10_000

/** The session's settings must affect neither the result, which other users rely on, nor the duration. */
const OWN_SETTINGS = ['statement_timeout = 0', 'lock_timeout = 0', 'search_path = pg_catalog, pg_temp', 'jit = off']
  .map((setting) => `SET LOCAL ${setting}; `)
  .join('')

const CATALOGS = new Map<string, DatabaseCatalog>()

export class DatabaseCatalog {
  #scan = NO_SCAN
  /** The start of the latest check that has succeeded. */
  #checkedAtMs = Number.NEGATIVE_INFINITY
  #shortestCheckMs: number | undefined
  #running: Promise<void> | undefined
  /** The names before parentheses in statements that a check has followed. Any other may be a new function. */
  readonly #calls = new Set<string>()

  /** @param key identifies the instance and the database */
  static of(key: string): DatabaseCatalog {
    const catalog = CATALOGS.get(key) ?? new DatabaseCatalog()
    CATALOGS.delete(key)
    if (CATALOGS.set(key, catalog).size > CATALOGS_MAX) CATALOGS.delete(CATALOGS.keys().next().value!)
    return catalog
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

  /** Returns the time since which a session needs a check; undefined if there has been one. */
  dueSince(loginMs: number): number | undefined {
    const sinceMs = Math.max(
      performance.now() - (this.#running === undefined ? CHECK_MS : FACT_AGE_MS_MAX),
      loginMs - (this.#shortestCheckMs ?? 0) / LOGIN_CHECK_SHARE,
    )
    return this.#checkedAtMs < sinceMs ? sinceMs : undefined
  }

  /** Resolves when `names` has all DDL from before `sinceMs`. @param query runs on a connection that is outside of a transaction */
  async check(sinceMs: number, query: CatalogQuery): Promise<void> {
    for (let awaited: unknown; this.#checkedAtMs < sinceMs; ) {
      const running = this.#running
      if (running === undefined || running === awaited) return this.#start(query)
      awaited = running
      await Promise.race([running.catch(() => {}), pause(WAIT_MS_MAX, undefined, { ref: false })])
    }
  }

  #start(query: CatalogQuery): Promise<void> {
    const running = this.#update(query).finally(() => {
      if (this.#running === running) this.#running = undefined
    })
    this.#running = running
    return running
  }

  async #update(query: CatalogQuery): Promise<void> {
    const startMs = performance.now()
    const scan = await scanCatalog(this.#scan, (sql) => query(inTransaction(OWN_SETTINGS + sql)))
    if (startMs < this.#checkedAtMs) return
    if (scan === this.#scan)
      this.#shortestCheckMs = Math.min(this.#shortestCheckMs ?? CHECK_MS, performance.now() - startMs)
    this.#scan = scan
    this.#checkedAtMs = startMs
  }
}

/** A ledger that notes when each row was acknowledged, for recoveries that may lose the rows after an announced time. */
import assert from 'node:assert/strict'
import { pause, until } from '../harness/waiting.ts'
import { SETTLE_MS_MAX } from './hosts-region.ts'

/** Runs a statement on the cluster. @returns the column `id` */
export type Query = (statement: string) => Promise<number[]>

const PAUSE_MS = 100

export class TimedLedger {
  /** The time of each acknowledgement, by id. */
  readonly #acknowledged = new Map<number, number>()
  #query: Query
  #client: { readonly stopped: AbortController; readonly ended: Promise<void> } | undefined
  #next = 1

  private constructor(query: Query) {
    this.#query = query
  }

  static async create(query: Query): Promise<TimedLedger> {
    const ledger = new TimedLedger(query)
    await ledger.#retry('CREATE SCHEMA IF NOT EXISTS timed')
    await ledger.#retry('CREATE TABLE IF NOT EXISTS timed.ledger (id int PRIMARY KEY)')
    return ledger
  }

  async #retry(statement: string): Promise<number[]> {
    let last: unknown
    const attempt = () =>
      this.#query(statement).catch((error: unknown) => {
        last = error
        return undefined
      })
    return until(statement, attempt, SETTLE_MS_MAX).catch((error) => assert.fail(`${error.message}: ${last}`))
  }

  start(): void {
    const stopped = new AbortController()
    const insert = async (): Promise<void> => {
      for (; !stopped.signal.aborted; await pause(PAUSE_MS)) {
        const id = this.#next++
        await this.#query(`INSERT INTO timed.ledger VALUES (${id})`).then(
          () => this.#acknowledged.set(id, Date.now()),
          () => {},
        )
      }
    }
    this.#client = { stopped, ended: insert() }
  }

  /** Waits until rows have been acknowledged for this long. */
  async progress(ms = 0): Promise<void> {
    const [count, endMs] = [this.#acknowledged.size + 2, Date.now() + ms]
    const lastMs = (): number => [...this.#acknowledged.values()].at(-1) ?? 0
    await until('rows are inserted', () => this.#acknowledged.size >= count && lastMs() >= endMs, SETTLE_MS_MAX)
  }

  async stop(): Promise<void> {
    this.#client?.stopped.abort()
    await this.#client?.ended
  }

  async #missing(): Promise<number[]> {
    const present = new Set(await this.#retry('SELECT id FROM timed.ledger'))
    return [...this.#acknowledged.keys()].filter((id) => !present.has(id))
  }

  /**
   * Checks that only the last rows are missing, and none from before the announced time. Forgets those.
   * @param query replaces the earlier one @returns their number
   */
  async checkRecovered(query: Query, announcedMs: number): Promise<number> {
    this.#query = query
    const missing = await this.#missing()
    const early = missing.filter((id) => (this.#acknowledged.get(id) ?? 0) < announcedMs)
    assert.deepEqual(early, [], 'acknowledged before the announced time, but missing')
    assert.deepEqual(missing, [...this.#acknowledged.keys()].slice(this.#acknowledged.size - missing.length), 'a gap')
    for (const id of missing) this.#acknowledged.delete(id)
    return missing.length
  }

  async check(): Promise<void> {
    assert.deepEqual(await this.#missing(), [], 'acknowledged but missing')
  }
}

/** Returns the time that `host recover` has printed for a cluster. */
export function announcedMs(output: string, cluster: string): number {
  const label = `(?:${cluster}|\\w+ \\("${cluster}"\\))`
  const [, time] = new RegExp(`^${label}: complete up to (\\S+);`, 'm').exec(output) ?? assert.fail(output)
  return Date.parse(time ?? '')
}

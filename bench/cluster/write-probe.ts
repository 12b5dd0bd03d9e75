/**
 * Clients that write small rows, reconnect after errors and record acknowledgements, to measure the time without successful
 * writes and the number of lost rows.
 */
import { pause } from '../../test/support/harness/waiting.ts'

/** A connection with any database. */
export interface Probed {
  query(text: string, values?: unknown[]): Promise<{ readonly rows: readonly Readonly<Record<string, unknown>>[] }>
  drop(): void
}

export const PROBE_CLIENTS = 4
export const PROBE_SCHEMA = 'CREATE TABLE probe (client int, number int, PRIMARY KEY (client, number))'
/** The query timeout, which a client needs to detect a frozen server. */
export const PROBE_ANSWER_MS_MAX = 1000
/** The number of clients, and how long each waits after a write and after a failed connection. */
export interface ProbeLoad {
  readonly clients: number
  readonly pauseMs: number
  readonly reconnectMs: number
}
const MUCH: ProbeLoad = { clients: PROBE_CLIENTS, pauseMs: 5, reconnectMs: 20 }
/** A light load for an idle cluster, because readers replay each write, and a new writer accepts each connection. */
export const LITTLE: ProbeLoad = { clients: 1, pauseMs: 50, reconnectMs: 50 }

interface Prober {
  readonly acknowledged: number[]
  lastMs: number
  longestMs: number
  succeeded: number
}

export class WriteProbe {
  readonly #connect: () => Promise<Probed>
  readonly #load: ProbeLoad
  readonly #probers: readonly Prober[]
  #isStopped = false
  readonly #running: Promise<unknown>

  constructor(connect: () => Promise<Probed>, load: ProbeLoad = MUCH) {
    this.#connect = connect
    this.#load = load
    this.#probers = Array.from({ length: load.clients }, () => ({
      acknowledged: [],
      lastMs: performance.now(),
      longestMs: 0,
      succeeded: 0,
    }))
    this.#running = Promise.all(this.#probers.map((prober, client) => this.#probe(prober, client)))
  }

  async #probe(prober: Prober, client: number): Promise<void> {
    let number = 0
    while (!this.#isStopped) {
      const connection = await this.#connect().catch(() => undefined)
      if (connection === undefined) {
        await pause(this.#load.reconnectMs)
        continue
      }
      try {
        while (!this.#isStopped) {
          const mine = number++
          await connection.query('INSERT INTO probe VALUES ($1, $2)', [client, mine])
          const nowMs = performance.now()
          prober.longestMs = Math.max(prober.longestMs, nowMs - prober.lastMs)
          prober.lastMs = nowMs
          prober.succeeded++
          prober.acknowledged.push(mine)
          await pause(this.#load.pauseMs)
        }
      } catch {
        // The client reconnects after any error.
      }
      connection.drop()
    }
  }

  /**
   * Calls `cause`, and waits until every client has written several times afterwards.
   * @returns the longest time without a write of any client, in ms
   */
  async outage(cause: () => void | Promise<void>, deadlineMs: number): Promise<number> {
    for (const prober of this.#probers) prober.longestMs = 0
    const before = this.#probers.map(({ succeeded }) => succeeded)
    const startedMs = performance.now()
    await cause()
    const isOver = (): boolean =>
      this.#probers.every(({ succeeded, lastMs }, i) => succeeded > (before[i] ?? 0) + 3 && lastMs > startedMs + 200)
    while (!isOver() || this.#isStuck()) {
      if (performance.now() - startedMs > deadlineMs) throw new Error(`no write succeeded within ${deadlineMs} ms`)
      await pause(20)
    }
    return Math.max(...this.#probers.map(({ longestMs }) => longestMs))
  }

  /** Whether a client is still waiting: the outage may not have reached all clients yet. */
  #isStuck(): boolean {
    const nowMs = performance.now()
    return this.#probers.some(({ lastMs }) => nowMs - lastMs > 300)
  }

  /** The time of the last acknowledged write. */
  get lastMs(): number {
    return Math.max(...this.#probers.map(({ lastMs }) => lastMs))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  /** Must be called after `stop`. @returns the numbers of lost and of all acknowledged rows */
  async lost(client: Pick<Probed, 'query'>): Promise<{ readonly lost: number; readonly acknowledged: number }> {
    const { rows } = await client.query('SELECT client, number FROM probe')
    const there = new Set(rows.map(({ client: of, number }) => `${of} ${number}`))
    const all = this.#probers.flatMap(({ acknowledged }, of) => acknowledged.map((number) => `${of} ${number}`))
    return { lost: all.filter((each) => !there.has(each)).length, acknowledged: all.length }
  }
}

/** Clients that reconnect after any error, and remember which of their inserts were acknowledged. */
import assert from 'node:assert/strict'
import { pause, until } from '../harness/waiting.ts'
import { WAIT_MS_MAX } from '../pool/pooled-cluster.ts'
import type { DriverSession } from '../pool/pooled-drivers.ts'

/** A sequence that was not carried over causes a duplicate key. */
export const CREATE_ORDERS = 'CREATE TABLE orders (id serial PRIMARY KEY, entry int)'

type Session = Omit<DriverSession, 'execute'>

const THINK_MS = 30
const RETRY_MS = 100

export class ReconnectingLedger implements Disposable {
  static #nextEntry = 1
  /** The longest time between two acknowledgements. */
  longestGapMs = 0
  readonly #acknowledged: number[] = []
  readonly #conflicts: string[] = []
  #lastMs: number | undefined
  #isStopped = false

  constructor(...clients: readonly (() => Promise<Session>)[]) {
    for (const connect of clients) void this.#run(connect)
  }

  async #run(connect: () => Promise<Session>): Promise<void> {
    while (!this.#isStopped) {
      try {
        using session = await connect()
        while (!this.#isStopped) await this.#insert(session)
      } catch (error) {
        if (/duplicate/i.test(`${error}`)) this.#conflicts.push(`${error}`)
        await pause(RETRY_MS)
      }
    }
  }

  async #insert(session: Session): Promise<void> {
    const entry = ReconnectingLedger.#nextEntry++
    await session.query(`INSERT INTO orders (entry) VALUES (${entry})`)
    this.#acknowledged.push(entry)
    const nowMs = performance.now()
    this.longestGapMs = Math.max(this.longestGapMs, nowMs - (this.#lastMs ?? nowMs))
    this.#lastMs = nowMs
    await pause(THINK_MS)
  }

  /** Waits for more commits, and checks that each acknowledged entry exists exactly once. */
  async check(connect: () => Promise<Session>): Promise<void> {
    const count = this.#acknowledged.length + 5
    await until('commits continue', () => this.#acknowledged.length >= count, WAIT_MS_MAX)
    using session = await connect()
    const rows = Map.groupBy(await session.query('SELECT entry FROM orders'), ({ entry }) => entry)
    const wrong = this.#acknowledged.slice(0, count).filter((entry) => rows.get(entry)?.length !== 1)
    assert.deepEqual([...wrong, ...this.#conflicts], [])
  }

  [Symbol.dispose](): void {
    this.#isStopped = true
  }
}

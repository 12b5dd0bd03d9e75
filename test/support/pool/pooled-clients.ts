/** Clients that never reconnect or retry. Each has a setting and prepared statements, which every request depends on. */

import assert from 'node:assert/strict'
import { Ledger } from '../../robustness/ledger.ts'
import { pause } from '../harness/waiting.ts'
import type { Driver, DriverSession } from './pooled-drivers.ts'

/** The table has no unique key, so that a write that is sent twice shows. */
export const CREATE_ENTRIES = ['CREATE TABLE entries (id int, mark int)', 'CREATE INDEX by_id ON entries (id)']

/** `statements` and `transactions` write, and then read what they wrote. */
export type Work = 'statements' | 'transactions' | 'reads'

interface Client {
  readonly work: Work
  readonly mark: number
  readonly session: DriverSession
}

/** A transaction is open for half of the time, so nearly every restart meets one. */
const THINK_MS = 50

export class PooledClients implements Disposable {
  readonly ledger = new Ledger(async (name: string) => this.#clients.get(name)!.session, {
    table: 'entries',
    round: (name): Promise<void> => this.#round(name),
    pauseMs: THINK_MS,
    endsAtError: true,
  })
  readonly #driver: Driver
  readonly #clients = new Map<string, Client>()
  readonly #longestMs = { writes: 0, reads: 0 }

  constructor(driver: Driver) {
    this.#driver = driver
  }

  /** Starts one client for each kind of work. */
  async add(name: string, connect: () => Promise<DriverSession>, ...kinds: readonly Work[]): Promise<void> {
    for (const work of kinds) {
      const client = { work, mark: 100 + this.#clients.size, session: await connect() }
      const label = `${name}, ${work} (${client.mark})`
      this.#clients.set(label, client)
      await client.session.query(this.#driver.setMark(client.mark))
      this.ledger.runOn(label)
    }
  }

  async #round(name: string): Promise<void> {
    const client = this.#clients.get(name)!
    const kind = client.work === 'reads' ? 'reads' : 'writes'
    const startedMs = performance.now()
    await (kind === 'reads' ? this.#read(client) : this.#write(name, client))
    this.#longestMs[kind] = Math.max(this.#longestMs[kind], performance.now() - startedMs)
  }

  async #read({ session, mark }: Client): Promise<void> {
    await session.query('START TRANSACTION READ ONLY')
    const [row] = await session.execute(
      `SELECT ${this.#driver.mark} - ? AS other, ${this.#driver.isReader} AS reader`,
      mark,
    )
    assert.deepEqual({ ...row }, { other: 0, reader: 1 })
    await pause(THINK_MS)
    await session.query('COMMIT')
  }

  async #write(name: string, { session, mark, work }: Client): Promise<void> {
    const marks = async (id: number) =>
      (await session.execute('SELECT mark FROM entries WHERE id = ?', id)).map((row) => row.mark)
    const insert = (id: number) => session.execute(`INSERT INTO entries VALUES (?, ${this.#driver.mark})`, id)
    const transaction = async (id: number) => {
      await session.query('BEGIN')
      assert.deepEqual(await marks(id), [])
      await pause(THINK_MS / 2)
      await insert(id)
      await pause(THINK_MS / 2)
      await session.query('COMMIT')
    }
    assert.deepEqual(await marks(await this.ledger.record(name, work === 'statements' ? insert : transaction)), [mark])
  }

  /** Resolves when each client has done more work. @throws AssertionError if one has had an error */
  async progress(): Promise<void> {
    await this.ledger.progress(...this.#clients.keys())
    assert.deepEqual(this.ledger.errors, [])
  }

  /** Checks that no client notices a change. @returns the longest pauses, as a text */
  async across(change: () => Promise<unknown>): Promise<string> {
    await this.progress()
    Object.assign(this.#longestMs, { writes: 0, reads: 0 })
    await change()
    await this.progress()
    const { writes, reads } = this.#longestMs
    return `writes paused for ${Math.round(writes)} ms, reads for ${Math.round(reads)} ms`
  }

  async check(writer: DriverSession): Promise<void> {
    assert.notEqual(this.ledger.acknowledged.size, 0)
    await this.ledger.checkIn(writer.query)
  }

  [Symbol.dispose](): void {
    this.ledger[Symbol.dispose]()
  }
}

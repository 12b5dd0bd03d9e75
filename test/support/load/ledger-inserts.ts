/**
 * Inserts rows into a table one after another, each after the commit of the one before: a row that is missing after a
 * crash was lost.
 */
import assert from 'node:assert/strict'
import type pg from 'pg'
import { afterChange, until } from '../harness/waiting.ts'
import type { RegionHome } from '../region/region-home.ts'

export async function createLedger(home: RegionHome): Promise<void> {
  const client = await home.connect()
  await client.query('CREATE TABLE ledger (id int PRIMARY KEY, filling text)')
  await client.end()
}

export async function checkInserts(home: RegionHome, acknowledged: readonly number[]): Promise<void> {
  const client = await home.connect()
  const { rows } = await client.query('SELECT id FROM ledger')
  await client.end()
  const present = new Set(rows.map(({ id }) => id as number))
  assert.deepEqual(
    acknowledged.filter((id) => !present.has(id)),
    [],
    'acknowledged but missing',
  )
}

/** Several clients that insert rows and record what was acknowledged. */
export class Inserts {
  readonly acknowledged: number[] = []
  /** The duration of the slowest insert. */
  slowestMs = 0
  failures = 0
  readonly #clients: pg.Client[]
  readonly #done: Promise<unknown>
  #stopped = false
  static #next = 0

  constructor(clients: pg.Client[]) {
    this.#clients = clients
    this.#done = Promise.all(clients.map((client) => this.#insert(client)))
  }

  static async start(home: RegionHome, count: number): Promise<Inserts> {
    return new Inserts(await Promise.all(Array.from({ length: count }, () => home.connect())))
  }

  async #insert(client: pg.Client): Promise<void> {
    while (!this.#stopped) {
      const id = Inserts.#next++
      const startedMs = performance.now()
      try {
        await client.query('INSERT INTO ledger VALUES ($1, $2)', [id, 'x'.repeat(100)])
      } catch {
        this.failures++
        return
      }
      this.slowestMs = Math.max(this.slowestMs, performance.now() - startedMs)
      this.acknowledged.push(id)
      await afterChange()
    }
  }

  progress(count = 50): Promise<unknown> {
    const wanted = this.acknowledged.length + count
    return until(`${count} more inserts`, () => this.acknowledged.length >= wanted || this.failures > 0)
  }

  /** Resolves when all clients have ended, on request or because their server has. */
  async stop(): Promise<void> {
    this.#stopped = true
    await this.#done
    for (const client of this.#clients) await client.end().catch(() => {})
  }
}

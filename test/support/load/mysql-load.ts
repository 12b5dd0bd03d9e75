/** Writes to a MySQL cluster from several sessions, and notes what was acknowledged. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type Query, withSession } from '../../../src/engine/mysql/sql/session.ts'
import { afterChange, pause } from '../harness/waiting.ts'
import type { RegionHome } from '../region/region-home.ts'

const SESSIONS = 4
/** For recoveries on a busy machine. */
const STATEMENT_MS_MAX = 120_000
const RETRY_MS = 50

/** Uses a session of the administrator on an instance, the writer by default. */
export async function onServer<T>(home: RegionHome, use: (query: Query) => Promise<T>, instance?: string): Promise<T> {
  const name = instance ?? (await home.writer()).name
  return withSession(join(home.root, 'instances', name, 'run'), STATEMENT_MS_MAX, use)
}

/**
 * Each transaction inserts the next number of its session into one table, and adds it to the session's sum in another one: both or
 * neither must be there after a crash.
 */
export class MysqlLoad {
  readonly #home: RegionHome
  readonly #acknowledged: number[] = Array.from({ length: SESSIONS }, () => 0)
  #isWanted = false
  #done: Promise<unknown> = Promise.resolve()

  private constructor(home: RegionHome) {
    this.#home = home
  }

  /** Creates the tables. */
  static async create(home: RegionHome): Promise<MysqlLoad> {
    await onServer(home, async (query) => {
      await query('CREATE DATABASE bank')
      await query(
        'CREATE TABLE bank.entries (session int, number int, note varchar(500), PRIMARY KEY (session, number))',
      )
      await query('CREATE TABLE bank.sums (session int PRIMARY KEY, total bigint)')
      for (let session = 0; session < SESSIONS; session++) await query(`INSERT INTO bank.sums VALUES (${session}, 0)`)
    })
    return new MysqlLoad(home)
  }

  static async start(home: RegionHome): Promise<MysqlLoad> {
    const load = await MysqlLoad.create(home)
    load.start()
    return load
  }

  start(): void {
    this.#isWanted = true
    this.#done = Promise.all(this.#acknowledged.map((_, session) => this.#run(session)))
  }

  /** The last number of each session whose commit was acknowledged. */
  get acknowledged(): readonly number[] {
    return [...this.#acknowledged]
  }

  async #run(session: number): Promise<void> {
    while (this.#isWanted) {
      // The writer may be another instance by now. A transaction whose answer was lost may have been committed.
      await onServer(this.#home, async (query) => {
        const [row] = await query(
          `SELECT coalesce(max(number), 0) AS last FROM bank.entries WHERE session = ${session}`,
        )
        for (let number = Number(row?.last) + 1; this.#isWanted; number++) {
          await query('START TRANSACTION')
          await query(`INSERT INTO bank.entries VALUES (${session}, ${number}, repeat('x', ${number % 500}))`)
          await query(`UPDATE bank.sums SET total = total + ${number} WHERE session = ${session}`)
          await query('COMMIT')
          this.#acknowledged[session] = number
          await afterChange()
        }
      }).catch(() => pause(RETRY_MS))
    }
  }

  async stop(): Promise<void> {
    this.#isWanted = false
    await this.#done
  }
}

/** Throws unless all acknowledged transactions are there, each whole, and the tables are intact. */
export async function checkLoad(query: Query, acknowledged: readonly number[]): Promise<void> {
  const rows = await query(`
    SELECT s.session, s.total, coalesce(sum(e.number), 0) AS added, coalesce(max(e.number), 0) AS last, count(e.number) AS count
    FROM bank.sums s LEFT JOIN bank.entries e ON e.session = s.session GROUP BY s.session, s.total`)
  assert.equal(rows.length, SESSIONS)
  for (const { session, total, added, last, count } of rows) {
    assert.equal(total, added, `session ${session} has half a transaction`)
    assert.equal(last, count, `session ${session} has a gap`)
    const least = acknowledged[Number(session)] ?? 0
    assert(Number(last) >= least, `session ${session} ends at ${last}, and ${least} was acknowledged`)
  }
  for (const check of await query('CHECK TABLE bank.entries, bank.sums EXTENDED'))
    assert.equal(check.Msg_text, 'OK', JSON.stringify(check))
}

/** A region for tests of the console: the cluster `demo` with a reader, and a load whose names all contain HTML. */
import assert from 'node:assert/strict'
import pg from 'pg'
import { pause } from '../harness/waiting.ts'
import { RegionHome } from '../region/region-home.ts'
import type { OrdinaryUser } from '../security/ordinary-user.ts'

export const HOSTILE = {
  user: '<img src=x onerror=alert(1)>',
  database: '<marquee>shop</marquee>',
  application: '<script>alert(2)</script>',
  table: '<marquee>orders',
} as const

export const PASSWORD = 'a-password-1'
export const ORDERS = pg.escapeIdentifier(HOSTILE.table)

export class LoadedRegion implements AsyncDisposable {
  readonly home: RegionHome
  readonly #stopped = new AbortController()
  readonly #sessions: Promise<void>[] = []

  private constructor(home: RegionHome) {
    this.home = home
  }

  /** @param user the owner of the region; default: the current user */
  static async start(user?: OrdinaryUser): Promise<LoadedRegion> {
    const options = ['--readers', '1']
    const region = new LoadedRegion(await (user ? RegionHome.makeFor(user, options) : RegionHome.make(options)))
    try {
      await region.home.up()
      await region.#createData()
      return region
    } catch (error) {
      await region[Symbol.asyncDispose]()
      throw error
    }
  }

  async #createData(): Promise<void> {
    await this.home.api(async (rds) => {
      for (const DBInstanceIdentifier of ['demo-1', 'demo-2'])
        await rds.modifyDBInstance({ DBInstanceIdentifier, EnablePerformanceInsights: true })
    })
    const master = await this.home.connect()
    const [user, database] = [HOSTILE.user, HOSTILE.database].map((name) => pg.escapeIdentifier(name))
    await master.query(`CREATE ROLE ${user} LOGIN PASSWORD '${PASSWORD}'; GRANT ${user} TO postgres`)
    await master.query(`CREATE DATABASE ${database} OWNER ${user}`)
    await master.end()
    await this.query(`CREATE TABLE ${ORDERS} AS SELECT id, 0 AS total FROM generate_series(1, 500) id`)
  }

  #connect(cluster = 'demo'): Promise<pg.Client> {
    return this.home.connect(cluster, { user: HOSTILE.user, password: PASSWORD, database: HOSTILE.database })
  }

  /** Runs SQL in a new session of the load's user. @returns the rows of the last statement */
  async query(sql: string, cluster = 'demo'): Promise<unknown[][]> {
    const client = await this.#connect(cluster)
    try {
      return [await client.query({ text: sql, rowMode: 'array' })].flat().at(-1)?.rows ?? []
    } finally {
      await client.end()
    }
  }

  /** Repeats statements in a session, which connects again after errors. @param untilMs `performance.now()` at its end */
  addSession(statements: readonly string[], untilMs = Infinity): void {
    const isWanted = (): boolean => !this.#stopped.signal.aborted && performance.now() < untilMs
    const run = async (): Promise<void> => {
      while (isWanted()) {
        const client = await this.#connect().catch(() => undefined)
        try {
          await client?.query(`SET application_name = '${HOSTILE.application}'`)
          while (client !== undefined && isWanted()) for (const sql of statements) await client.query(sql)
        } catch {
          // Failovers and rewinds end sessions.
        }
        await client?.end()
        await pause(200)
      }
    }
    this.#sessions.push(run())
  }

  /** Adds sessions that wait for each other's lock, which needs hardly any processor time. */
  addLockWaits(sessions: number, untilMs?: number): void {
    const statements = [
      'BEGIN',
      `UPDATE ${ORDERS} SET total = total + 1 WHERE id = 1`,
      'SELECT pg_sleep(0.3)',
      'COMMIT',
    ]
    for (let i = 0; i < sessions; i++) this.addSession(statements, untilMs)
  }

  /** Runs `borealis console`. */
  async link(...options: readonly string[]): Promise<string> {
    const output = await this.home.succeeds('console', ...options)
    return /^http\S+/m.exec(output)?.[0] ?? assert.fail(output)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped.abort()
    await this.home[Symbol.asyncDispose]()
    await Promise.all(this.#sessions)
  }
}

/** Transactions in a cluster of any engine, with the times at which they were sent and acknowledged. */
import { join } from 'node:path'
import { withSession } from '../../../src/engine/mysql/sql/session.ts'
import { connectAsSuperuser } from '../engines/postgres-instance.ts'
import { pause } from '../harness/waiting.ts'
import type { RegionHome } from '../region/region-home.ts'

const SESSIONS = 6
const STATEMENT_MS_MAX = 120_000
const RETRY_MS = 50
/** Between copies of the table, which create and delete many blocks. */
const COPY_MS = 3000

export type EngineName = 'postgres' | 'mysql'
type Row = Readonly<Record<string, unknown>>
type Query = (statement: string) => Promise<readonly Row[]>

export async function withAdministrator<T>(
  home: RegionHome,
  engine: EngineName,
  use: (query: Query) => Promise<T>,
  instance?: string,
): Promise<T> {
  const writer = await home.writer()
  const folder = join(home.root, 'instances', instance ?? writer.name, 'run')
  if (engine === 'mysql') return withSession(folder, STATEMENT_MS_MAX, use)
  const client = await connectAsSuperuser(folder, writer.port)
  client.on('error', () => {})
  try {
    return await use(async (statement) => (await client.query<Row>(statement)).rows)
  } finally {
    await client.end().catch(() => {})
  }
}

interface Sent {
  readonly sentMs: number
  /** undefined: the answer did not arrive. */
  acknowledgedMs?: number
}

/**
 * Each transaction inserts the next number of its session into one table, and adds it to the session's sum in another one. The
 * statements are the same for all engines.
 */
export class TimedLoad {
  readonly #home: RegionHome
  readonly #engine: EngineName
  /** For each session, the transactions by their number. */
  readonly #sent: Map<number, Sent>[]
  #isWanted = true
  #done: Promise<unknown> = Promise.resolve()

  private constructor(home: RegionHome, engine: EngineName, lasts: readonly number[]) {
    this.#home = home
    this.#engine = engine
    this.#sent = lasts.map((last) => new Map([[last, { sentMs: 0, acknowledgedMs: 0 }]]))
  }

  /** Continues from what the cluster contains. */
  static async start(home: RegionHome, engine: EngineName): Promise<TimedLoad> {
    const lasts = await withAdministrator(home, engine, async (query) => {
      const [found] = await query("SELECT count(*) AS n FROM information_schema.tables WHERE table_schema = 'bank'")
      if (Number(found?.n) === 0) {
        await query('CREATE SCHEMA bank')
        await query(
          'CREATE TABLE bank.entries (session int, number int, note varchar(500), PRIMARY KEY (session, number))',
        )
        await query('CREATE TABLE bank.sums (session int PRIMARY KEY, total bigint)')
        for (let session = 0; session < SESSIONS; session++) await query(`INSERT INTO bank.sums VALUES (${session}, 0)`)
      }
      await query('DROP TABLE IF EXISTS bank.copies')
      return (await readSessions(query)).map(({ last }) => last)
    })
    const load = new TimedLoad(home, engine, lasts)
    load.#done = Promise.all([...lasts.map((last, session) => load.#run(session, last)), load.#copy()])
    return load
  }

  async #run(session: number, last: number): Promise<void> {
    const sent = this.#sent[session] as Map<number, Sent>
    let number = last + 1
    await withAdministrator(this.#home, this.#engine, async (query) => {
      for (; this.#isWanted; number++) {
        await query('START TRANSACTION')
        await query(`INSERT INTO bank.entries VALUES (${session}, ${number}, repeat('x', ${number % 500}))`)
        await query(`UPDATE bank.sums SET total = total + ${number} WHERE session = ${session}`)
        const each: Sent = { sentMs: Date.now() }
        sent.set(number, each)
        await query('COMMIT')
        each.acknowledgedMs = Date.now()
      }
      // The home was deleted.
    }).catch(() => {})
  }

  async #copy(): Promise<void> {
    await withAdministrator(this.#home, this.#engine, async (query) => {
      while (this.#isWanted) {
        await query('CREATE TABLE bank.copies AS SELECT * FROM bank.entries')
        await pause(COPY_MS)
        await query('DROP TABLE bank.copies')
      }
    }).catch(() => pause(RETRY_MS))
  }

  get acknowledged(): number {
    return this.#sent.reduce((sum, sent) => sum + sent.size, 0)
  }

  /** Resolves when all sessions have ended, also when their server was killed. */
  async stop(): Promise<void> {
    this.#isWanted = false
    await this.#done
  }

  /**
   * Compares a restored cluster with what was acknowledged.
   * @param sinceMs everything that was acknowledged before must exist
   * @param untilMs nothing that was sent later may exist
   * @param reader undefined: the writer, which also checks its tables
   * @returns problems
   */
  async check(home: RegionHome, sinceMs: number, untilMs: number, reader?: string): Promise<string[]> {
    const problems: string[] = []
    await withAdministrator(
      home,
      this.#engine,
      async (query) => {
        for (const [session, { last, count, added, total }] of (await readSessions(query)).entries()) {
          const sent = this.#sent[session] as Map<number, Sent>
          if (total !== added) problems.push(`session ${session} has half a transaction: ${total} and ${added}`)
          if (last !== count) problems.push(`session ${session} has ${count} entries up to ${last}`)
          const all = [...sent]
          const least = all.findLast(
            ([, { acknowledgedMs }]) => acknowledgedMs !== undefined && acknowledgedMs < sinceMs,
          )
          if (least !== undefined && last < least[0])
            problems.push(
              `session ${session} ends at ${last}; ${least[0]} was acknowledged ${sinceMs - (least[1].acknowledgedMs ?? 0)} ms before the limit`,
            )
          const lastSentMs = sent.get(last)?.sentMs ?? 0
          if (lastSentMs > untilMs)
            problems.push(`session ${session} has ${last}, which was sent ${lastSentMs - untilMs} ms after the time`)
        }
        if (reader !== undefined) return
        if (this.#engine === 'mysql')
          for (const { Msg_text: text } of await query('CHECK TABLE bank.entries, bank.sums EXTENDED'))
            if (text !== 'OK') problems.push(`a table is damaged: ${text}`)
        if (this.#engine === 'postgres') {
          await query('CREATE EXTENSION IF NOT EXISTS amcheck')
          await query(`SELECT bt_index_check(indexrelid, true) FROM pg_index JOIN pg_class ON oid = indexrelid
          WHERE relam = (SELECT oid FROM pg_am WHERE amname = 'btree') AND indisvalid AND relpersistence = 'p'`)
        }
      },
      reader,
    )
    return problems
  }
}

async function readSessions(query: Query) {
  const rows = await query(`
    SELECT s.session AS session, s.total AS total, coalesce(sum(e.number), 0) AS added,
      coalesce(max(e.number), 0) AS last, count(e.number) AS entries
    FROM bank.sums s LEFT JOIN bank.entries e ON e.session = s.session GROUP BY s.session, s.total ORDER BY s.session`)
  return rows.map(({ total, added, last, entries }) => ({
    total: Number(total),
    added: Number(added),
    last: Number(last),
    count: Number(entries),
  }))
}

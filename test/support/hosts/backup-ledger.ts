/** A ledger for restores from backups, which may lose the last rows: it knows when each was acknowledged. */
import assert from 'node:assert/strict'
import { pause, until } from '../harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX } from './hosts-region.ts'
import { eventually } from './outside-machine.ts'
import { type Session, WriterSessions } from './writer-sessions.ts'

const LIMITS = { connectMsMax: 10_000, answerMsMax: 10_000 }
const PAUSE_MS = 100
/** The log has the time once a second; on a busy machine, it may be late. */
const EXACT_MS = 2500

export class BackupLedger {
  /** Keeps the endpoint name, the password and the CA that the cluster had at the start. */
  readonly sessions: WriterSessions
  readonly cluster: string
  readonly #acknowledgedMs = new Map<number, number>()
  #next = 1
  #isWanted = false
  #client: Promise<void> | undefined

  private constructor(sessions: WriterSessions, cluster: string) {
    this.sessions = sessions
    this.cluster = cluster
  }

  static async create(host: RegionHost, cluster: string): Promise<BackupLedger> {
    const sessions = await WriterSessions.of(host, LIMITS, cluster)
    for (const each of [
      'CREATE SCHEMA IF NOT EXISTS hosts',
      'CREATE TABLE IF NOT EXISTS hosts.ledger (id int PRIMARY KEY)',
    ])
      await eventually(each, () => sessions.query(host, each))
    return new BackupLedger(sessions, cluster)
  }

  start(host: RegionHost): void {
    this.#isWanted = true
    this.#client = this.#insertRows(host)
  }

  async #insertRows(host: RegionHost): Promise<void> {
    let session: Session | undefined
    for (; this.#isWanted; await pause(PAUSE_MS)) {
      const id = this.#next++
      try {
        session ??= await this.sessions.open(host)
        await session.query(`INSERT INTO hosts.ledger VALUES (${id})`)
        this.#acknowledgedMs.set(id, Date.now())
      } catch {
        session?.close()
        session = undefined
      }
    }
    session?.close()
  }

  async stop(): Promise<void> {
    this.#isWanted = false
    await this.#client
  }

  /** Waits until the store has rows that are acknowledged from now on. @param skewMs how far the manager's clock may be ahead */
  async untilBackedUp(host: RegionHost, skewMs: number): Promise<void> {
    const count = this.#acknowledgedMs.size
    await until(`rows in ${this.cluster}`, () => this.#acknowledgedMs.size > count + 5, SETTLE_MS_MAX)
    const wantedMs = Date.now() + skewMs + EXACT_MS
    await host.statusWhen(`the backup of ${this.cluster} has rows`, ({ clusters }) =>
      clusters.some(({ name, backup }) => name === this.cluster && Date.parse(backup?.latest ?? '') > wantedMs),
    )
  }

  /**
   * Verifies that only rows after the time that `region restore` has printed are missing, and forgets those.
   * @returns that time by the test's clock
   */
  async check(host: RegionHost, output: string, skewMs: number): Promise<number> {
    const [, time = ''] = new RegExp(`^${this.cluster} +(\\S+Z)$`, 'm').exec(output) ?? assert.fail(output)
    const announcedMs = Date.parse(time) - skewMs
    const present = new Set(await this.sessions.query(host, 'SELECT id FROM hosts.ledger'))
    const due = [...this.#acknowledgedMs].filter(([, atMs]) => atMs < announcedMs - EXACT_MS).map(([id]) => id)
    assert.ok(due.length > 0, 'the backup has none of the rows')
    assert.deepEqual([...new Set(due).difference(present)], [], 'acknowledged before the announced time, but missing')
    assert.deepEqual(
      [...present].filter((id) => id >= this.#next),
      [],
      'rows that the ledger has not written',
    )
    const lost = [...this.#acknowledgedMs.keys()].filter((id) => !present.has(id))
    assert.deepEqual(
      lost.filter((id) => id < Math.max(...present)),
      [],
      'missing before a row that was restored',
    )
    for (const id of lost) this.#acknowledgedMs.delete(id)
    return announcedMs
  }
}

/**
 * The ledger test on several hosts. Clients on every host insert rows through the writer's endpoint, and read them there. Every
 * acknowledged row must exist in the end, and no session may see a state from before an acknowledged row.
 */
import assert from 'node:assert/strict'
import { pause, until } from '../harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX } from './hosts-region.ts'
import { type Session, WriterSessions } from './writer-sessions.ts'

/** A client gives up a session whose host is gone. Nothing tells it so. */
const LIMITS = { connectMsMax: 2000, answerMsMax: 3000 }
const PAUSE_MS = 20

export class HostsLedger {
  /** The longest time without an acknowledgement on any host, since it was reset to 0. */
  longestGapMs = 0
  /** Reads that have missed an acknowledged row, each with the time at which it was answered. */
  readonly staleReads: { readonly machine: string; readonly atMs: number }[] = []
  /** Messages of logins that a server has rejected, which pools do not retry. */
  readonly rejectedLogins = new Set<string>()
  readonly #sessions: WriterSessions
  readonly #acknowledged: number[] = []
  readonly #counts = new Map<RegionHost, number>()
  readonly #clients: Promise<void>[] = []
  #acknowledgedMs = performance.now()
  #next = 1
  #isWanted = true

  private constructor(sessions: WriterSessions) {
    this.#sessions = sessions
  }

  /** Creates the table, and starts clients on the first host. */
  static async start(first: RegionHost, cluster = 'demo'): Promise<HostsLedger> {
    return HostsLedger.through(await WriterSessions.of(first, LIMITS, cluster), first)
  }

  /** Starts a ledger whose clients use these sessions. */
  static async through(sessions: WriterSessions, first: RegionHost): Promise<HostsLedger> {
    const ledger = new HostsLedger(sessions)
    await ledger.#query(first, 'CREATE SCHEMA IF NOT EXISTS hosts')
    await ledger.#query(first, 'CREATE TABLE IF NOT EXISTS hosts.ledger (id int PRIMARY KEY)')
    ledger.runOn(first)
    await ledger.progress(first)
    ledger.longestGapMs = 0
    return ledger
  }

  #query(host: RegionHost, statement: string): Promise<number[]> {
    return until(statement, () => this.#sessions.query(host, statement).catch(() => undefined), SETTLE_MS_MAX)
  }

  runOn(...hosts: readonly RegionHost[]): void {
    for (const host of hosts) {
      this.#clients.push(this.#repeat(host, (session) => this.#insert(host, session)))
      this.#clients.push(this.#repeat(host, (session) => this.#read(host, session)))
    }
  }

  async #repeat(host: RegionHost, step: (session: Session) => Promise<void>): Promise<void> {
    let session: Session | undefined
    for (; this.#isWanted; await pause(PAUSE_MS)) {
      try {
        session ??= await this.#sessions.open(host)
        await step(session)
      } catch (error) {
        const { code, message } = error as Error & { readonly code?: string }
        if (code === '28000') this.rejectedLogins.add(message)
        session?.close()
        session = undefined
        await pause(5 * PAUSE_MS)
      }
    }
    session?.close()
  }

  async #insert(host: RegionHost, session: Session): Promise<void> {
    const id = this.#next++
    await session.query(`INSERT INTO hosts.ledger VALUES (${id})`)
    this.#acknowledged.push(id)
    this.#counts.set(host, (this.#counts.get(host) ?? 0) + 1)
    const nowMs = performance.now()
    this.longestGapMs = Math.max(this.longestGapMs, nowMs - this.#acknowledgedMs)
    this.#acknowledgedMs = nowMs
  }

  /** A session that only reads never notices by itself that its writer was replaced. */
  async #read({ machine }: RegionHost, session: Session): Promise<void> {
    const id = this.#acknowledged.at(-1)
    if (id === undefined) return
    const found = await session.query(`SELECT id FROM hosts.ledger WHERE id = ${id}`)
    if (found.length === 0) this.staleReads.push({ machine: machine.name, atMs: performance.now() })
  }

  /** Waits until the clients on each of these hosts have inserted more rows. */
  async progress(...hosts: readonly RegionHost[]): Promise<void> {
    const count = (host: RegionHost): number => this.#counts.get(host) ?? 0
    await Promise.all(
      hosts.map((host) => {
        const wanted = count(host) + 10
        return until(`inserts on ${host.machine.name}`, () => count(host) >= wanted, SETTLE_MS_MAX)
      }),
    )
  }

  async check(host: RegionHost): Promise<void> {
    const acknowledged = new Set(this.#acknowledged)
    const present = new Set(await this.#query(host, 'SELECT id FROM hosts.ledger'))
    assert.deepEqual([...acknowledged.difference(present)], [], 'acknowledged but missing')
    assert.deepEqual(this.staleReads, [], 'sessions that have seen an earlier state')
    assert.deepEqual([...this.rejectedLogins], [], 'logins that were rejected')
  }

  async stop(): Promise<void> {
    this.#isWanted = false
    await Promise.all(this.#clients)
  }
}

/** Clients of a cluster that record when each of their changes was acknowledged, on the clock of the recorded disk. */
import type pg from 'pg'
import { Random } from '../../../../sim/random.ts'
import { monotonicMs } from '../../../support/faults/disk-recording.ts'
import { pause, until } from '../../../support/harness/waiting.ts'
import { FAILED_ON_PURPOSE, transfer } from '../../../support/load/tpcb.ts'

export interface Acknowledged {
  /** Acknowledged transfers: client, number, time. */
  readonly transfers: [client: number, number: number, atMs: number][]
  /** The times of replication slots, which are never dropped, in the order of their numbers. */
  readonly slotsAtMs: number[]
}

const RECONNECT_MS = 50
const SLOT_EVERY_MS = 700
/** The number of slots: each retains WAL and uses one of `max_replication_slots`. */
const SLOTS_MAX = 5
const FAILS_SHARE = 0.05

export const slotName = (number: number): string => `acknowledged_${number}`

const hasCode = (error: unknown, code: string): boolean =>
  error instanceof Error && 'code' in error && error.code === code

export class TimedLoad {
  readonly acknowledged: Acknowledged = { transfers: [], slotsAtMs: [] }
  readonly #running: Promise<unknown>
  #stopped = false

  constructor(connect: () => Promise<pg.Client>, superuser: () => Promise<pg.Client>, clients: number, seed: number) {
    const random = new Random(seed)
    this.#running = Promise.all([
      this.#sessions(superuser, (client) => this.#makeSlot(client)),
      ...Array.from({ length: clients }, (_, client) => this.#transfers(connect, random.fork(`${client}`), client)),
    ])
  }

  progress(count: number): Promise<unknown> {
    const { transfers } = this.acknowledged
    const wanted = transfers.length + count
    return until(`${count} more transfers`, () => transfers.length >= wanted, 120_000)
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await this.#running
  }

  /** Repeats `work`, in a new session when one has ended. */
  async #sessions(connect: () => Promise<pg.Client>, work: (client: pg.Client) => Promise<void>): Promise<void> {
    while (!this.#stopped) {
      const client = await connect().catch(() => undefined)
      try {
        while (client !== undefined && !this.#stopped) await work(client)
      } catch {
        // The last change may have been made or not.
      } finally {
        await client?.end().catch(() => {})
      }
      await pause(RECONNECT_MS)
    }
  }

  #transfers(connect: () => Promise<pg.Client>, random: Random, client: number): Promise<void> {
    let number = 0
    return this.#sessions(connect, async (session) => {
      const fails = random.chance(FAILS_SHARE)
      number++
      try {
        await transfer(session, random, { client, number, fails })
        this.acknowledged.transfers.push([client, number, monotonicMs()])
      } catch (error) {
        if (!hasCode(error, FAILED_ON_PURPOSE) && !hasCode(error, '40P01')) throw error
      }
    })
  }

  async #makeSlot(session: pg.Client): Promise<void> {
    const { slotsAtMs } = this.acknowledged
    if (slotsAtMs.length < SLOTS_MAX) {
      const name = slotName(slotsAtMs.length)
      // The session ended during the creation, which was not acknowledged.
      await session.query(
        `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '${name}'`,
      )
      await session.query(`SELECT pg_create_physical_replication_slot('${name}')`)
      slotsAtMs.push(monotonicMs())
    }
    await pause(SLOT_EVERY_MS)
  }
}

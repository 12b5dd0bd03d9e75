/**
 * Clients that transfer money in a cluster. They record the outcome of each transfer and the durable LSN at that time.
 * From this follows, for every LSN, which transfers must exist, which must not, and in which order they were made.
 */
import assert from 'node:assert/strict'
import type pg from 'pg'
import { Random } from '../../../sim/random.ts'
import type { Lsn } from '../../../src/protocol/lsn.ts'
import { pause, until } from '../harness/waiting.ts'
import type { Bounds } from './durable-lsn-range.ts'
import { FAILED_ON_PURPOSE, transfer } from './tpcb.ts'

/** `unknown`: the server ended before it answered. */
type Outcome = 'asked' | 'acknowledged' | 'rolled back' | 'unknown'

interface Attempt {
  readonly client: number
  readonly number: number
  /** An LSN that was durable before the request. The transfer does not exist there. */
  readonly after: Lsn
  /** The transfer exists at and above this LSN; undefined until the nodes have been asked. */
  by: Lsn | undefined
  outcome: Outcome
}

export interface LoadDependencies {
  connect(): Promise<pg.Client>
  /** undefined if too few nodes respond. */
  bounds(): Promise<Bounds | undefined>
}

/** How often the nodes are asked for the durable LSN. All transfers acknowledged in between get the same bound. */
const BOUNDS_EVERY_MS = 25
const RECONNECT_MS = 50
const FAILS_SHARE = 0.05

const codeOf = (error: unknown): string | undefined =>
  error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined

/** It failed on purpose, or because of a deadlock with an index build. */
function isRolledBack(error: unknown): boolean {
  const code = codeOf(error)
  return code === FAILED_ON_PURPOSE || code?.startsWith('40') === true
}

/** The server ended: a shutdown, a crash, or an error because its files are gone. */
function isEndOfServer(error: unknown): boolean {
  const code = codeOf(error)
  return code === undefined || /^(57P|08|58|XX|E[A-Z]+$)/.test(code)
}

export class ClusterLoad {
  readonly #dependencies: LoadDependencies
  readonly #random: Random
  readonly #attempts: Attempt[][] = []
  /** Acknowledged since the nodes were last asked. */
  #unbounded: Attempt[] = []
  #durable: Lsn
  #running: Promise<unknown> = Promise.resolve()
  #isStopped = true
  #acknowledged = 0
  /** The duration of the slowest transfer. */
  slowestMs = 0
  readonly problems: string[] = []

  constructor(dependencies: LoadDependencies, seed: number, clients: number, durable: Lsn) {
    this.#dependencies = dependencies
    this.#random = new Random(seed)
    this.#durable = durable
    for (let client = 0; client < clients; client++) this.#attempts.push([])
  }

  get acknowledged(): number {
    return this.#acknowledged
  }

  /** An LSN that is known to be durable. */
  get durable(): Lsn {
    return this.#durable
  }

  start(): void {
    assert(this.#isStopped)
    this.#isStopped = false
    const clients = this.#attempts.map((attempts, client) => this.#client(client, attempts))
    this.#running = Promise.all([this.#updateBounds(), ...clients])
  }

  /** Resolves when all clients have ended and each acknowledged transfer has a bound. */
  async stop(): Promise<void> {
    this.#isStopped = true
    let isRunning = true
    void this.#running.then(() => {
      isRunning = false
    })
    await until('every client has an answer or has lost its connection', () => !isRunning, 120_000)
    await until('the bounds of the last transfers', () => this.#bound(), 60_000)
  }

  /** Resolves when `count` more transfers have been acknowledged. */
  progress(count: number): Promise<unknown> {
    const wanted = this.#acknowledged + count
    return until(`${count} more transfers`, () => this.#acknowledged >= wanted, 120_000)
  }

  async #updateBounds(): Promise<void> {
    while (!this.#isStopped) {
      await this.#bound()
      await pause(BOUNDS_EVERY_MS)
    }
  }

  async #bound(): Promise<boolean> {
    const asked = this.#unbounded
    this.#unbounded = []
    const bounds = await this.#dependencies.bounds()
    if (bounds === undefined) {
      this.#unbounded = [...asked, ...this.#unbounded]
      return false
    }
    if (bounds.durable > this.#durable) this.#durable = bounds.durable
    for (const attempt of asked) attempt.by = bounds.reached
    return true
  }

  async #client(client: number, attempts: Attempt[]): Promise<void> {
    const random = this.#random.fork(`client ${client}`)
    while (!this.#isStopped) {
      // Connecting fails while no server is running.
      const connection = await this.#dependencies.connect().catch(() => undefined)
      if (connection === undefined) {
        await pause(RECONNECT_MS)
        continue
      }
      try {
        while (!this.#isStopped) await this.#attempt(connection, random, client, attempts)
      } catch (error) {
        if (!isEndOfServer(error)) {
          this.problems.push(`client ${client}: ${error}`)
          return
        }
      } finally {
        connection.end().catch(() => {})
      }
    }
  }

  async #attempt(connection: pg.Client, random: Random, client: number, attempts: Attempt[]): Promise<void> {
    const fails = random.chance(FAILS_SHARE)
    const number = attempts.length
    const attempt: Attempt = { client, number, after: this.#durable, by: undefined, outcome: 'asked' }
    attempts.push(attempt)
    const startedMs = performance.now()
    try {
      await transfer(connection, random, { client, number, fails })
      attempt.outcome = 'acknowledged'
      this.#acknowledged++
      this.#unbounded.push(attempt)
      this.slowestMs = Math.max(this.slowestMs, performance.now() - startedMs)
    } catch (error) {
      attempt.outcome = isRolledBack(error) ? 'rolled back' : 'unknown'
      if (attempt.outcome === 'unknown') throw error
    }
  }

  // -------------------------------------------------------------- checks

  /**
   * Compares the existing transfers with the recorded outcomes.
   * @param at the LSN that was read; undefined for the head, where all acknowledged transfers must exist
   * @returns the problems
   */
  judge(present: ReadonlyMap<number, ReadonlySet<number>>, at?: Lsn): string[] {
    const problems: string[] = []
    for (const [client, attempts] of this.#attempts.entries()) {
      const there = present.get(client) ?? new Set()
      let missing: Attempt | undefined
      for (const attempt of attempts) {
        const { number, after, by, outcome } = attempt
        const name = `transfer ${number} of client ${client}`
        const exists = there.has(number)
        if (exists && outcome === 'rolled back') problems.push(`${name} was rolled back but exists`)
        if (exists && at !== undefined && after >= at) problems.push(`${name} was requested after ${after} but exists`)
        if (exists && missing !== undefined) problems.push(`${name} exists, but ${missing.number} before it does not`)
        if (exists || outcome !== 'acknowledged') continue
        missing ??= attempt
        const isDue = at === undefined || (by !== undefined && by <= at)
        if (isDue) problems.push(`${name} was acknowledged, durable at ${by}, but does not exist`)
      }
      for (const number of there)
        if (number >= attempts.length) problems.push(`client ${client} never requested ${number}`)
    }
    for (const client of present.keys())
      if (client >= this.#attempts.length) problems.push(`there is no client ${client}`)
    return problems
  }

  /** Determines the outcome of unknown transfers from the recovered database. */
  settle(present: ReadonlyMap<number, ReadonlySet<number>>): void {
    assert(this.#isStopped)
    for (const attempt of this.#attempts.flat()) {
      if (attempt.outcome !== 'unknown') continue
      const exists = present.get(attempt.client)?.has(attempt.number) === true
      attempt.outcome = exists ? 'acknowledged' : 'rolled back'
    }
  }
}

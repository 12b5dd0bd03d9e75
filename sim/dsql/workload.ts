/** Clients that append to lists, lock them and change the schema, and record what they were told. */
import { DsqlError } from '../../src/dsql/interface/dsql-error.ts'
import type { Request } from '../../src/dsql/interface/entry.ts'
import type { Operation, Transaction } from '../../test/support/histories/list-append.ts'
import { ListPlanner } from '../../test/support/histories/list-planner.ts'
import type { DsqlCluster } from './cluster.ts'
import { encodeRows, type List } from './model-postgres.ts'
import type { SimServer } from './server.ts'

type Outcome = Transaction['outcome']

const RECONNECT_MS = 100
const CHANCES = { lock: 0.15, schemaChange: 0.02 } as const

export interface SentCommit {
  /** The number of entries that the transaction really saw. */
  seen: number
  outcome: Outcome
}

export class Workload {
  readonly #cluster: DsqlCluster
  readonly #planner: ListPlanner
  #nextId = 0
  isStopped = false
  readonly transactions: Transaction[] = []
  readonly commits = new Map<string, SentCommit>()

  constructor(cluster: DsqlCluster) {
    this.#cluster = cluster
    this.#planner = new ListPlanner(cluster.timeline.random.pick([3, 6, 12]))
  }

  /** Runs one client of a processor until the workload is stopped. */
  async runClient(processor: number): Promise<void> {
    const { timeline, processors } = this.#cluster
    while (!this.isStopped) {
      const server = processors[processor]!
      if (!server.isUp) await new Promise<void>((resolve) => timeline.after(RECONNECT_MS, resolve))
      else await this.#transact(server)
    }
  }

  /** Reads all lists at once, as a transaction does whose snapshot comes late. Clients rarely hit a short wrong state. */
  observe({ postgres }: SimServer): void {
    const read = (key: number): Operation => ({
      kind: 'read',
      key,
      values: postgres.read(key, postgres.committed.length),
    })
    this.transactions.push({ id: this.#nextId++, outcome: 'committed', operations: this.#planner.keys.map(read) })
  }

  async #transact(server: SimServer): Promise<void> {
    const { timeline } = this.#cluster
    const number = this.#nextId++
    const id = `t${number}`
    const begin = timeline.nowMs
    const operations: Operation[] = []
    const sent: SentCommit = { seen: 0, outcome: 'failed' }
    try {
      const end = await server.client.end()
      await server.until(() => server.position >= end)
      server.snapshots.set(id, server.position)
      await server.work()
      sent.seen = server.postgres.committed.length
      const request = await this.#runStatements(server, id, sent.seen, operations)
      if (request === undefined) server.postgres.unlock(id)
      else if (request.writeKeys.length + request.sharedKeys.length === 0) sent.outcome = 'committed'
      else await this.#commit(server, request, sent)
    } catch (error) {
      if (!(error instanceof DsqlError)) throw error
    }
    server.step({ type: 'release', id })
    server.snapshots.delete(id)
    const { outcome } = sent
    this.transactions.push({ id: number, outcome, operations, time: { begin, end: timeline.nowMs } })
    timeline.trace.line(server.name, `${id} ${outcome}, snapshot ${sent.seen}`)
    timeline.count(`transaction ${outcome}`)
  }

  /** @returns undefined if the transaction fails on its processor */
  async #runStatements(server: SimServer, id: string, seen: number, operations: Operation[]) {
    const { random } = this.#cluster.timeline
    const { postgres } = server
    const written = new Map<number, List>()
    const sharedKeys: string[] = []
    for (const { key, value } of this.#planner.next(random)) {
      const values = written.get(key) ?? postgres.read(key, seen)
      if (value === undefined) {
        operations.push({ kind: 'read', key, values })
        if (!random.chance(CHANCES.lock)) continue
        if (!postgres.lock(key, id, seen)) return undefined
        // Some locks of PostgreSQL are not among the keys, and block the applier although nothing conflicts.
        if (random.chance(0.5)) sharedKeys.push(String(key))
      } else {
        operations.push({ kind: 'append', key, value })
        if (!postgres.lock(key, id, seen)) return undefined
        written.set(key, [...values, value])
      }
    }
    await server.work()
    if (server.doomed.has(id)) return undefined
    if (written.size + sharedKeys.length === 0) postgres.unlock(id)
    return {
      id,
      snapshot: server.snapshots.get(id)!,
      writeKeys: [...written.keys()].map(String),
      sharedKeys,
      changesSchema: random.chance(CHANCES.schemaChange),
      body: encodeRows([...written]),
    } satisfies Request
  }

  async #commit(server: SimServer, request: Request, sent: SentCommit): Promise<void> {
    const { id } = request
    this.commits.set(id, sent)
    server.step({ type: 'prepared', id })
    this.#cluster.reach('prepared', server)
    sent.outcome = 'unknown'
    const verdict = await server.client.request(request).catch((error: unknown) => {
      if (server.isUp && error instanceof DsqlError && ['Unavailable', 'ClusterFailed'].includes(error.code))
        sent.outcome = 'failed'
      throw error
    })
    this.#cluster.timeline.count(`verdict: ${verdict.outcome}`)
    if (verdict.outcome === 'committed') {
      await server.until(() => server.visible.has(id))
      this.#cluster.reach('committed', server)
    }
    server.checkUp()
    sent.outcome = verdict.outcome === 'committed' ? 'committed' : 'failed'
  }
}

/**
 * A processor or the base: the real client of the adjudicator and the real order of applying, on a model of PostgreSQL. This
 * file stands in for the code of `src/dsql/processor` that speaks SQL.
 */
import { AdjudicatorClient } from '../../src/dsql/adjudicator/adjudicator-client.ts'
import { DsqlError } from '../../src/dsql/interface/dsql-error.ts'
import type { Entry } from '../../src/dsql/interface/entry.ts'
import type { Position } from '../../src/dsql/interface/journal.ts'
import {
  type ApplyEvent,
  type ApplyOrder,
  type Batch,
  newApplyOrder,
  orderApply,
} from '../../src/dsql/processor/apply-order.ts'
import { Violation } from '../oracle.ts'
import type { DsqlCluster } from './cluster.ts'
import { ModelPostgres, rowsOf } from './model-postgres.ts'
import type { ModelSocket } from './model-socket.ts'

const KILLED = new DsqlError('Unavailable', 'the server was killed')

export class SimServer {
  readonly #cluster: DsqlCluster
  readonly #order: ApplyOrder<Uint8Array>
  /** The longest times of a statement and of a batch. Slow servers lag behind the journal. */
  readonly #workMsMax: number
  readonly #applyMsMax: number
  #waiters: { readonly isDone: () => boolean; readonly resume: () => void }[] = []
  readonly name: string
  readonly postgres: ModelPostgres
  readonly client: AdjudicatorClient
  /** The snapshots of open and prepared transactions. */
  readonly snapshots = new Map<string, Position>()
  /** Transactions that were ended because they blocked the applier. */
  readonly doomed = new Set<string>()
  readonly visible = new Set<string>()
  socket: ModelSocket | undefined
  isUp = true

  /** @param entries what its volume contains */
  constructor(cluster: DsqlCluster, name: string, entries: readonly Entry[]) {
    const { timeline, faults } = cluster
    const isBase = name === 'base'
    this.#cluster = cluster
    this.name = name
    this.#workMsMax = timeline.random.pick([1, 5, 30])
    this.#applyMsMax = timeline.random.pick([1, 30, 150])
    this.postgres = new ModelPostgres(entries)
    const share = timeline.random.pick([0, 0.3, 1])
    this.#order = newApplyOrder(entries.length, { ...faults, shareOf: () => share })
    this.client = new AdjudicatorClient({
      connect: async () => {
        this.socket = cluster.connect()
        return this.socket.stream
      },
      after: entries.length,
      ...(isBase ? { base: name } : {}),
      needed: () => (isBase ? cluster.durable.length : Math.min(this.position, ...this.snapshots.values())),
      onEntries: (after, received) => this.step({ type: 'entries', after, entries: received }),
      onRefused: ({ code, message }) => {
        if (isBase && code === 'Trimmed') timeline.fail(new Violation('the base finds its entries', message))
        timeline.count(`server refused: ${code}`)
        cluster.replace(this)
      },
      log: (line) => timeline.trace.line(name, line),
    })
  }

  get position(): Position {
    return this.#order.applied
  }

  kill(): void {
    this.isUp = false
    this.client.close()
    for (const { resume } of this.#waiters.splice(0)) resume()
  }

  /** @throws DsqlError when the server is dead */
  checkUp(): void {
    if (!this.isUp) throw KILLED
  }

  #later(action: () => void, msMax = this.#workMsMax): void {
    const { timeline } = this.#cluster
    timeline.after(timeline.random.fraction() * msMax, action)
  }

  /** Takes the time of a statement. @throws DsqlError when the server is killed */
  async work(): Promise<void> {
    await new Promise<void>((resolve) => this.#later(resolve))
    this.checkUp()
  }

  /** Waits for a condition that depends on the applier. @throws DsqlError when the server is killed */
  async until(isDone: () => boolean): Promise<void> {
    if (this.isUp && !isDone()) await new Promise<void>((resume) => this.#waiters.push({ isDone, resume }))
    this.checkUp()
  }

  step(event: ApplyEvent<Uint8Array>): void {
    if (!this.isUp) return
    for (const effect of orderApply(this.#order, event)) {
      if (effect.type === 'apply') this.#later(() => this.#apply(effect), this.#applyMsMax)
      else if (effect.type === 'commit-prepared') this.#commitPrepared(effect.entries)
      else if (effect.type === 'rollback-prepared') this.#later(() => this.postgres.unlock(effect.id))
      else {
        for (const { id } of effect.entries) this.visible.add(id)
        const waiters = this.#waiters.splice(0)
        for (const waiter of waiters) waiter.isDone() ? waiter.resume() : this.#waiters.push(waiter)
      }
    }
  }

  #apply(batch: Batch<Uint8Array>): void {
    if (!this.isUp) return
    const holders = batch.entries.flatMap(rowsOf).flatMap(([key]) => this.postgres.locks.get(key) ?? [])
    for (const id of holders) {
      const isPrepared = this.#order.prepared.has(id)
      this.#cluster.timeline.count(`applier blocked by ${isPrepared ? 'a prepared' : 'an open'} transaction`)
      if (isPrepared) this.step({ type: 'release', id })
      else {
        this.doomed.add(id)
        this.postgres.unlock(id)
      }
    }
    if (holders.length > 0) this.#later(() => this.#apply(batch))
    else {
      for (const entry of batch.entries) this.postgres.commit(entry)
      this.#cluster.onCommit(this)
      this.#later(() => this.step({ type: 'done' }))
    }
  }

  #commitPrepared([entry, ...rest]: readonly Entry[]): void {
    this.#later(() => {
      if (entry === undefined) return this.step({ type: 'done' })
      if (this.isUp) this.#cluster.reach('before commit', this)
      if (!this.isUp) return
      this.postgres.commit(entry)
      this.postgres.unlock(entry.id)
      this.#cluster.onCommit(this)
      this.#commitPrepared(rest)
    })
  }
}

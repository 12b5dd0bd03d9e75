/** One copy of a journal in the simulator: the real reducer, with a model of its disk and of its adjudicator. */
import {
  type Effect,
  type Membership,
  type Message,
  type Replication,
  type ReplicationEvent,
  replicate,
  startReplication,
  type Terms,
  TICK_MS,
} from '../../src/dsql/regions/replication.ts'
import { FIRST_HISTORY } from '../../src/dsql/regions/term-history.ts'
import { Violation } from '../oracle.ts'
import type { Random } from '../random.ts'

/** Each entry is a number that is used once. */
export type Entry = number

export interface SimCopyDependencies {
  readonly random: Random
  readonly nowMs: number
  readonly acknowledged: readonly Entry[]
  count(what: string): void
  after(ms: number, action: () => void): void
  /** The length of the next tick, as a factor. */
  clockRate(): number
  /** The time until the adjudicator's next append. */
  thinkMs(): number
  newEntries(): Entry[]
  send(from: string, to: string, message: Message<Entry>): void
  noteLeader(name: string, term: number): void
  acknowledge(leader: SimCopy, end: number): void
}

interface Process {
  state: Replication
  readonly queue: Effect<Entry>[]
  isWorking: boolean
  /** undefined unless it has an adjudicator. `acknowledged`: the end of the journal when the pending append began. */
  adjudicator: { acknowledged: number | null } | undefined
}

export class SimCopy {
  readonly name: string
  /** The entry at position p has the index p - 1. Trimmed ones stay, for the checks. */
  entries: Entry[] = []
  trimmed = 0
  /** The disk does nothing until then. */
  stalledUntilMs = 0
  /** The process does nothing until then. Its timers and messages wait, and then come in any order. */
  frozenUntilMs = 0
  #terms: Terms = { term: 0, votedFor: null, history: FIRST_HISTORY }
  #process: Process | undefined
  readonly #run: SimCopyDependencies
  readonly #membership: Membership

  constructor(run: SimCopyDependencies, membership: Membership) {
    this.name = membership.self
    this.#run = run
    this.#membership = membership
  }

  get state(): Replication | undefined {
    return this.#process?.state
  }

  start(): void {
    if (this.#process !== undefined) return
    const state = startReplication(this.#membership, this.#terms, this.trimmed, this.entries.length)
    const process: Process = { state, queue: [], isWorking: false, adjudicator: undefined }
    this.#process = process
    const tick = (): void => {
      this.#handle({ kind: 'tick' })
      this.#later(process, TICK_MS * this.#run.clockRate(), tick)
    }
    this.#later(process, this.#run.random.below(TICK_MS), tick)
  }

  crash(): void {
    const [pending] = this.#process?.queue ?? []
    if (pending?.do === 'store')
      this.entries.push(...pending.entries.slice(0, this.#run.random.between(0, pending.entries.length)))
    this.#process = undefined
  }

  #later(process: Process, ms: number, action: () => void): void {
    this.#run.after(ms, () => {
      if (this.#process !== process) return
      const frozenMs = this.frozenUntilMs - this.#run.nowMs
      if (frozenMs > 0) this.#later(process, frozenMs + this.#run.random.below(10), action)
      else action()
    })
  }

  receive(from: string, message: Message<Entry>): void {
    if (this.#process !== undefined)
      this.#later(this.#process, 0, () => this.#handle({ kind: 'message', from, message }))
  }

  #handle(event: ReplicationEvent<Entry>): void {
    const process = this.#process
    if (process === undefined) return
    const { role } = process.state
    const { state, effects } = replicate(process.state, event)
    process.state = state
    if (state.role.is === 'leader' && role.is !== 'leader') this.#run.noteLeader(this.name, state.term)
    for (const effect of effects) {
      if (effect.do === 'resign') process.adjudicator = undefined
      else if (effect.do === 'durable') this.#onDurable(process, effect.end)
      else process.queue.push(effect)
    }
    this.#work(process)
  }

  #work(process: Process): void {
    const { queue } = process
    while (queue[0]?.do === 'send') this.#carryOut(queue.shift() as Effect<Entry>)
    if (queue.length === 0 || process.isWorking) return
    process.isWorking = true
    this.#later(process, Math.max(this.stalledUntilMs - this.#run.nowMs, this.#run.random.magnitude(1, 20)), () => {
      this.#carryOut(queue.shift() as Effect<Entry>)
      process.isWorking = false
      this.#work(process)
    })
  }

  #carryOut(effect: Effect<Entry>): void {
    const run = this.#run
    if (effect.do === 'send') run.send(this.name, effect.to, effect.message)
    else if (effect.do === 'store') this.entries.push(...effect.entries)
    else if (effect.do === 'trim') this.trimmed = effect.upTo
    else if (effect.do === 'save') {
      if (effect.end < this.entries.length) run.count('entries of an earlier term deleted')
      if (effect.end < this.trimmed) throw new Violation('trimmed entries are final', `${this.name} at ${effect.end}`)
      this.#terms = effect.terms
      this.entries = this.entries.slice(0, effect.end)
    } else if (effect.do === 'resend') {
      const { after } = effect.shipment
      if (after < this.trimmed || after >= this.entries.length)
        throw new Violation('a copy has what another one lacks', `${this.name} is asked for ${after + 1}`)
      const entries = this.entries.slice(after, after + run.random.magnitude(1, 200))
      run.send(this.name, effect.to, { kind: 'entries', ...effect.shipment, entries })
    }
  }

  #onDurable(process: Process, end: number): void {
    const run = this.#run
    if (this.name === this.#membership.witness) throw new Violation('the witness has no adjudicator', 'it has one')
    const { acknowledged = 0 } = process.adjudicator ?? {}
    if (acknowledged === null) throw new Violation('each append is confirmed once', `${this.name} at ${end}`)
    if (end < acknowledged)
      throw new Violation('no answer is stale', `${this.name} confirms ${end} after ${acknowledged} was acknowledged`)
    run.acknowledge(this, end)
    const adjudicator = { acknowledged: null as number | null }
    process.adjudicator = adjudicator
    this.#later(process, run.thinkMs(), () => {
      if (process.adjudicator !== adjudicator) return
      if (run.random.chance(0.1)) this.#handle({ kind: 'release', upTo: run.random.between(0, end) })
      adjudicator.acknowledged = run.acknowledged.length
      this.#handle({ kind: 'append', entries: run.newEntries() })
    })
  }
}

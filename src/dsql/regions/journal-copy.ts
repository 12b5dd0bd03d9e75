/** Runs the reducer of replication on a store. While this copy leads, it offers the replicated journal to an adjudicator. */
import { DsqlError } from '../interface/dsql-error.ts'
import type { Journal, Position } from '../interface/journal.ts'
import type { CopyStore } from './copy-store.ts'
import {
  type Effect,
  type Membership,
  type Message,
  type Replication,
  type ReplicationEvent,
  replicate,
  startReplication,
} from './replication.ts'

export interface JournalCopyDependencies {
  readonly membership: Membership
  readonly store: CopyStore
  /** The message may be lost. */
  send(to: string, message: Message<Uint8Array>): void
  /** Called when this copy leads, and all its entries are durable in two regions. @param signal aborts when it no longer leads */
  onLead(journal: Journal, signal: AbortSignal): void
  /** Called after each event. */
  onStep(state: Replication): void
  /** The store has failed, so the process must end. */
  onFailure(error: unknown): void
}

/** A region that catches up gets this much for each round trip. */
const RESEND_BYTES = 4 << 20
/** While the store is this far behind, events are dropped like lost messages, so that memory does not grow. */
const QUEUED_EFFECTS_MAX = 64

/** The journal of one term, for the adjudicator of its leader. */
class LeaderJournal implements Journal {
  trimmed: Position
  end: Position
  readonly resigned = new AbortController()
  readonly #store: CopyStore
  readonly #handle: (event: ReplicationEvent<Uint8Array>) => void
  #pending: PromiseWithResolvers<void> | undefined

  constructor({ trimmed, end }: Replication, store: CopyStore, handle: (event: ReplicationEvent<Uint8Array>) => void) {
    this.trimmed = trimmed
    this.end = end
    this.#store = store
    this.#handle = handle
  }

  get isFull(): boolean {
    return this.#store.isFull
  }

  async append(entries: readonly Uint8Array[]): Promise<void> {
    this.resigned.signal.throwIfAborted()
    this.#pending = Promise.withResolvers()
    this.#handle({ kind: 'append', entries })
    return this.#pending.promise
  }

  onDurable(end: Position): void {
    this.end = end
    this.#pending?.resolve()
  }

  onResign(): void {
    const error = new DsqlError('Unavailable', 'this region no longer leads the journal')
    this.resigned.abort(error)
    this.#pending?.reject(error)
  }

  async read(after: Position, bytesMax: number): Promise<Uint8Array[]> {
    const count = this.end - after
    return (await this.#store.read(after, bytesMax)).slice(0, count)
  }

  readLast(bytesMax: number): Promise<Uint8Array[]> {
    return this.#store.readLast(bytesMax)
  }

  async trim(upTo: Position): Promise<void> {
    this.resigned.signal.throwIfAborted()
    this.trimmed = upTo
    this.#handle({ kind: 'release', upTo })
  }

  /** The store outlasts each adjudicator. */
  close(): void {}
}

export class JournalCopy {
  readonly #dependencies: JournalCopyDependencies
  readonly #queue: Effect<Uint8Array>[] = []
  #state: Replication
  #journal: LeaderJournal | undefined
  #isWorking = false

  constructor(dependencies: JournalCopyDependencies) {
    const { membership, store } = dependencies
    this.#dependencies = dependencies
    this.#state = startReplication(membership, store.terms, store.trimmed, store.end)
  }

  get state(): Replication {
    return this.#state
  }

  /** Passes on the time, and what arrives from other regions. */
  handle(event: ReplicationEvent<Uint8Array> & { readonly kind: 'tick' | 'message' | 'transfer' }): void {
    const isLeaderTick = event.kind === 'tick' && this.#state.role.is === 'leader'
    // A leader goes on counting the time, so that it resigns.
    if (this.#queue.length < QUEUED_EFFECTS_MAX || isLeaderTick) this.#step(event)
  }

  #step(event: ReplicationEvent<Uint8Array>): void {
    const { state, effects } = replicate(this.#state, event)
    this.#state = state
    for (const effect of effects) {
      if (effect.do === 'durable') this.#onDurable(effect.end)
      else if (effect.do === 'resign') {
        this.#journal?.onResign()
        this.#journal = undefined
      } else this.#queue.push(effect)
    }
    if (!this.#isWorking) this.#work().catch(this.#dependencies.onFailure)
    this.#dependencies.onStep(this.#state)
  }

  #onDurable(end: Position): void {
    const { store, onLead } = this.#dependencies
    if (this.#journal !== undefined) this.#journal.onDurable(end)
    else {
      this.#journal = new LeaderJournal(this.#state, store, (event) => this.#step(event))
      onLead(this.#journal, this.#journal.resigned.signal)
    }
  }

  /** Carries out the queue. After a failure the flag stays set, so that nothing more is sent. */
  async #work(): Promise<void> {
    const { store, send } = this.#dependencies
    this.#isWorking = true
    for (let effect = this.#queue.shift(); effect !== undefined; effect = this.#queue.shift()) {
      if (effect.do === 'send') send(effect.to, effect.message)
      else if (effect.do === 'store') await store.append(effect.entries)
      else if (effect.do === 'save') await store.save(effect.terms, effect.end)
      else if (effect.do === 'trim') await store.trim(effect.upTo)
      else if (effect.do === 'resend') {
        const { to, shipment } = effect
        send(to, { kind: 'entries', ...shipment, entries: await store.read(shipment.after, RESEND_BYTES) })
      }
    }
    this.#isWorking = false
  }
}

/**
 * One region's part in a cluster with two regions and a witness. It replicates the journal, runs the adjudicator while it leads, and
 * otherwise passes the connections of its processors and its base on to the leader. To them, a new leader is a restarted adjudicator.
 */
import type { Duplex } from 'node:stream'
import { splice } from '../../ipc/splice.ts'
import { messageOf } from '../../system/user-error.ts'
import { AdjudicatorServer } from '../adjudicator/adjudicator-server.ts'
import type { Journal, Position } from '../interface/journal.ts'
import { MessageSender, receiveMessages } from './copy-connections.ts'
import type { CopyStore } from './copy-store.ts'
import { JournalCopy } from './journal-copy.ts'
import { leaderOf, type Membership, othersOf, type Replication, silentRegions, TICK_MS } from './replication.ts'

/** The purposes of connections from other regions. */
export const PURPOSES = ['replication', 'adjudicator'] as const
export type Purpose = (typeof PURPOSES)[number]

export interface CopyServerOptions {
  readonly membership: Membership
  readonly store: CopyStore
  /** Opens a connection that arrives at `acceptRegion` of another copy. It must give up after some seconds. */
  connect(region: string, purpose: Purpose): Promise<Duplex>
  log(line: string): void
}

export interface CopyStatus {
  /** null during an election, and while this region reaches no other one. */
  readonly leader: string | null
  readonly term: number
  readonly trimmed: Position
  readonly end: Position
  /** The regions that do not answer this one, if it leads. */
  readonly silent: readonly string[]
}

/** A connection waits this long for an adjudicator. Its client then opens another one. */
const WAIT_MS_MAX = 3000

export class CopyServer {
  readonly #options: CopyServerOptions
  readonly #copy: JournalCopy
  readonly #timer: NodeJS.Timeout
  readonly #end = Promise.withResolvers<Error | undefined>()
  /** Connections that need an adjudicator, and whether they are from this region. */
  readonly #waiting = new Map<Duplex, boolean>()
  /** The connections that were passed on to the present leader. */
  readonly #passedOn = new Set<Duplex>()
  #adjudicator: AdjudicatorServer | undefined
  #leader: string | null = null
  #isClosed = false

  constructor(options: CopyServerOptions) {
    const { membership, store, connect } = options
    const senderTo = (region: string) =>
      new MessageSender(
        () => connect(region, 'replication'),
        () => this.#copy.handle({ kind: 'transfer', with: region }),
      )
    const senders = new Map(othersOf(membership).map((region) => [region, senderTo(region)]))
    this.#options = options
    this.#copy = new JournalCopy({
      ...{ membership, store },
      send: (to, message) => this.#isClosed || senders.get(to)?.send(message),
      onLead: (journal, signal) => void this.#adjudicate(journal, signal),
      onStep: (state) => this.#noteLeader(state),
      onFailure: (error) => this.close(error as Error),
    })
    this.#timer = setInterval(() => this.#copy.handle({ kind: 'tick' }), TICK_MS)
  }

  get status(): CopyStatus {
    const { state } = this.#copy
    const { term, trimmed, end } = state
    return { leader: leaderOf(state), term, trimmed, end, silent: silentRegions(state) }
  }

  /** Resolves after `close`, or with an error after which the process must start again. */
  get ended(): Promise<Error | undefined> {
    return this.#end.promise
  }

  close(error?: Error): void {
    this.#isClosed = true
    clearInterval(this.#timer)
    this.#end.resolve(error)
    this.#adjudicator?.close()
    for (const stream of [...this.#waiting.keys(), ...this.#passedOn]) stream.destroy()
  }

  /** Serves a processor or the base of this region. */
  acceptLocal(stream: Duplex): void {
    this.#wait(stream, true)
  }

  /** Serves a connection of another copy. The caller has authenticated its region. */
  acceptRegion(stream: Duplex, from: string, purpose: Purpose): void {
    const { membership } = this.#options
    if (this.#isClosed || !othersOf(membership).includes(from)) stream.destroy()
    else if (purpose === 'replication')
      receiveMessages(
        stream,
        (message) => this.#isClosed || this.#copy.handle({ kind: 'message', from, message }),
        () => this.#copy.handle({ kind: 'transfer', with: from }),
      )
    else if (from === membership.witness) stream.destroy()
    else this.#wait(stream, false)
  }

  #wait(stream: Duplex, isLocal: boolean): void {
    stream.on('error', () => stream.destroy())
    if (this.#isClosed) return void stream.destroy()
    this.#waiting.set(stream, isLocal)
    setTimeout(() => this.#waiting.delete(stream) && stream.destroy(), WAIT_MS_MAX).unref()
    this.#route()
  }

  #route(): void {
    const { self, witness } = this.#options.membership
    const leader = this.#leader
    for (const [stream, isLocal] of this.#waiting) {
      if (this.#adjudicator !== undefined) this.#adjudicator.accept(stream)
      else if (isLocal && leader !== null && leader !== self && leader !== witness) void this.#passOn(stream, leader)
      else continue
      this.#waiting.delete(stream)
    }
  }

  async #passOn(stream: Duplex, leader: string): Promise<void> {
    this.#passedOn.add(stream)
    stream.once('close', () => this.#passedOn.delete(stream))
    const remote = await this.#options.connect(leader, 'adjudicator').catch(() => undefined)
    if (remote === undefined) stream.destroy()
    else splice(stream, remote)
  }

  #noteLeader(state: Replication): void {
    const leader = leaderOf(state)
    if (leader === this.#leader) return
    this.#leader = leader
    this.#options.log(
      leader === null ? 'the journal has no leader' : `${leader} leads the journal in term ${state.term}`,
    )
    for (const stream of this.#passedOn) stream.destroy()
    this.#route()
  }

  async #adjudicate(journal: Journal, resigned: AbortSignal): Promise<void> {
    const { membership, log } = this.#options
    try {
      // A lease would rely on the clocks of other regions, so each snapshot asks one of them.
      const adjudicator = await AdjudicatorServer.start({ journal, bases: membership.peers, leaseMs: 0, log })
      if (resigned.aborted || this.#isClosed) return adjudicator.close()
      resigned.addEventListener('abort', () => {
        this.#adjudicator = undefined
        adjudicator.close()
      })
      this.#adjudicator = adjudicator
      this.#route()
      const error = await adjudicator.ended
      if (error !== undefined) throw error
    } catch (cause) {
      if (!resigned.aborted) this.close(new Error(`the adjudicator has failed: ${messageOf(cause)}`, { cause }))
    }
  }
}

/**
 * Elects the active manager (docs/spec/managers.md). The holder of the lease rewrites a key in etcd regularly. A standby
 * takes over when it has seen that key unchanged for `managerTakeoverMs`, and the holder gives up earlier than that. Each measures with its
 * own monotonic clock. A lease of etcd would start anew after each election there, which the loss of a host often causes.
 */

import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { Timeouts } from '../../instance/failure-detection/timeouts.ts'
import {
  type CallOptions,
  type Condition,
  type EtcdClient,
  EtcdError,
  type Transaction,
  type TransactionResult,
} from '../../system/etcd/etcd-client.ts'
import { integer, parseJson, record } from '../../system/text/json-fields.ts'
import { bootTimeMs } from '../../system/time/boot-clock.ts'
import { SharedLease } from '../../system/time/shared-lease.ts'
import { messageOf, UserError } from '../../system/user-error.ts'

const PREFIX = 'manager/'
/** The last manager that was elected. It is never deleted, because it has the term. */
const HOLDER = `${PREFIX}holder`
/** Has the name of the active manager's machine. It is deleted when that resigns. */
export const HEARTBEAT = `${PREFIX}heartbeat`

/** Long leases are renewed and polled less often, which relieves a busy etcd. */
const RENEWALS_PER_LEASE = 8
const POLLS_PER_LEASE = 40
/** Bounds both intervals, so that a lease that becomes short is renewed in time. */
const PAUSE_MS_MAX = 2000

/** Holds as long as no manager has ever been elected. */
export const NEVER_ELECTED: Condition = { key: HOLDER, createRevision: 0 }

export interface LeadershipOptions {
  readonly etcd: EtcdClient
  /** The machine of this process. */
  readonly machine: string
  /** Called once, before another manager can take over, unless this process was suspended. Not called after `resign`. */
  readonly onLost: (reason: string) => void
  /** Called when the reason for waiting has changed. */
  readonly onWaiting?: (reason: string) => void
  /** Ends the waiting. */
  readonly signal?: AbortSignal
  /** Returns the host's present limits. */
  readonly timeouts: () => Pick<Timeouts, 'managerLeaseMs' | 'managerTakeoverMs'>
  /** Lets another thread send the heartbeat, and extend the lease, while this one is blocked. */
  readonly renewElsewhere?: (lease: SharedLease, heartbeat: Transaction) => void
}

export class LeadershipLost extends UserError {}

/** @returns the machine of the manager that was elected last, which may have just failed; undefined after it has resigned */
export const activeManager = async (etcd: EtcdClient, options?: CallOptions): Promise<string | undefined> =>
  (await etcd.get(HEARTBEAT, options))?.value.toString()

function termOf(holder: Buffer | undefined): number {
  return holder === undefined ? 0 : integer(record(parseJson(holder.toString(), HOLDER), HOLDER).term, `${HOLDER}.term`)
}

/** The manager that had the lease before. */
export interface Predecessor {
  /** undefined if it has resigned in an earlier version. */
  readonly machine: string | undefined
  readonly hasResigned: boolean
}

function predecessorOf(holder: Buffer | undefined, hasResigned: boolean): Predecessor | undefined {
  if (holder === undefined) return undefined
  const { machine } = record(parseJson(holder.toString(), HOLDER), HOLDER)
  return { machine: typeof machine === 'string' ? machine : undefined, hasResigned }
}

interface Claim {
  readonly predecessor: Predecessor | undefined
  readonly term: number
  /** The value of `HOLDER`, which no other claim has. */
  readonly value: string
  /** The end of the lease, counted from before any standby has seen the claim. */
  readonly untilMs: number
}

/** Waits until the lease is free, and takes it. */
async function claimLease({ etcd, machine, onWaiting, signal, timeouts }: LeadershipOptions): Promise<Claim> {
  let seen = { revision: 0, sinceMs: 0 }
  const id = randomUUID()
  let predecessor: Predecessor | undefined
  let reason: string | undefined
  const waitFor = (now: string): void => {
    if (now !== reason) onWaiting?.(now)
    reason = now
  }
  const pollMs = (): number => Math.min(timeouts().managerTakeoverMs / POLLS_PER_LEASE, PAUSE_MS_MAX)
  for (; ; await pause(pollMs(), undefined, { signal })) {
    try {
      const { entries } = await etcd.range({ prefix: PREFIX })
      const [holder, heartbeat] = [HOLDER, HEARTBEAT].map((key) => entries.find((each) => each.key === key))
      const revision = heartbeat?.modRevision ?? 0
      if (revision !== seen.revision) seen = { revision, sinceMs: performance.now() }
      // Our own claim has taken effect without an answer.
      const isOwn = holder?.value.includes(id) ?? false
      if (heartbeat !== undefined && !isOwn && performance.now() - seen.sinceMs < timeouts().managerTakeoverMs) {
        waitFor(`${heartbeat.value} is the active manager`)
        continue
      }
      signal?.throwIfAborted()
      if (!isOwn) predecessor = predecessorOf(holder?.value, heartbeat === undefined)
      // With the time, terms also rise after etcd was restored from a backup.
      const term = Math.max(termOf(holder?.value) + 1, Date.now())
      const sentMs = bootTimeMs()
      const { managerLeaseMs } = timeouts()
      const claim = { term, value: JSON.stringify({ machine, term, id }), untilMs: sentMs + managerLeaseMs }
      const { outcome } = await etcd.txn({
        when: [
          { key: HOLDER, modRevision: holder?.modRevision ?? 0 },
          { key: HEARTBEAT, modRevision: revision },
        ],
        apply: [
          { put: HOLDER, value: claim.value },
          { put: HEARTBEAT, value: machine },
        ],
      })
      // After a slow answer, too little of the lease is left.
      if (outcome === 'applied' && bootTimeMs() - sentMs < managerLeaseMs / 2) return { ...claim, predecessor }
    } catch (error) {
      if (!(error instanceof EtcdError) || error.code === 'Closed') throw error
      waitFor(error.code === 'Unreachable' ? 'etcd does not respond, or has no quorum' : error.message)
    }
  }
}

type State = { readonly is: 'held' } | { readonly is: 'ended'; readonly reason: string }

export class Leadership {
  readonly etcd: EtcdClient
  readonly machine: string
  /** Higher than the term of every earlier manager. */
  readonly term: number
  /** undefined for the first manager. */
  readonly predecessor: Predecessor | undefined
  readonly #isHolder: { readonly key: string; readonly value: string }
  readonly #onLost: (reason: string) => void
  readonly #timeouts: LeadershipOptions['timeouts']
  readonly #lease = SharedLease.create()
  #renewals: NodeJS.Timeout | undefined
  #expiry: NodeJS.Timeout | undefined
  #state: State = { is: 'held' }
  #renewalProblem = 'etcd has not responded'

  private constructor({ etcd, machine, onLost, timeouts, renewElsewhere }: LeadershipOptions, claim: Claim) {
    this.etcd = etcd
    this.machine = machine
    this.term = claim.term
    this.predecessor = claim.predecessor
    this.#isHolder = { key: HOLDER, value: claim.value }
    this.#onLost = onLost
    this.#timeouts = timeouts
    this.#lease.extend(claim.untilMs)
    this.#watch()
    renewElsewhere?.(this.#lease, { when: [this.#isHolder], apply: [{ put: HEARTBEAT, value: machine }] })
    this.#renewLater()
  }

  /** A renewal does not wait for the one before it, which may have gone to a member that is silent. */
  #renewLater(): void {
    const pauseMs = Math.min(this.#timeouts().managerLeaseMs / RENEWALS_PER_LEASE, PAUSE_MS_MAX)
    this.#renewals = setTimeout(() => {
      this.#renewLater()
      void this.#renew()
    }, pauseMs)
  }

  /** Resolves when this process is the active manager, however long etcd is away. @throws the reason of the signal */
  static async acquire(options: LeadershipOptions): Promise<Leadership> {
    return new Leadership(options, await claimLease(options))
  }

  /** Asks the clock, because after a suspension other code may run before the timer. */
  get isHeld(): boolean {
    if (this.#state.is === 'held' && bootTimeMs() >= this.#lease.untilMs) this.#expire()
    return this.#state.is === 'held'
  }

  #checkHeld(): void {
    if (!this.isHeld && this.#state.is === 'ended')
      throw new LeadershipLost(`${this.machine} is no longer the active manager: ${this.#state.reason}`)
  }

  #watch(): void {
    this.#expiry = setTimeout(() => this.isHeld && this.#watch(), this.#lease.untilMs - bootTimeMs())
  }

  #expire(): void {
    this.abandon(`its lease was not renewed in time (${this.#renewalProblem})`)
  }

  async #renew(): Promise<void> {
    const sentMs = bootTimeMs()
    const { managerLeaseMs } = this.#timeouts()
    try {
      await this.#attempt({ apply: [{ put: HEARTBEAT, value: this.machine }] }, { timeoutMs: managerLeaseMs })
      this.#lease.extend(sentMs + managerLeaseMs)
      this.#renewalProblem = 'etcd has not responded'
    } catch (error) {
      this.#renewalProblem = messageOf(error)
    }
  }

  async #attempt({ when = [], apply, otherwise = [] }: Transaction, options?: CallOptions): Promise<TransactionResult> {
    this.#checkHeld()
    const result = await this.etcd.txn(
      {
        when: [this.#isHolder, ...when],
        apply,
        otherwise: [{ get: HOLDER }, ...otherwise],
      },
      options,
    )
    const holder = result.entries.find(({ key }) => key === HOLDER)
    if (result.outcome !== 'applied' && holder?.value.toString() !== this.#isHolder.value)
      this.abandon('another manager has taken over')
    this.#checkHeld()
    return result
  }

  /**
   * Runs a transaction on the condition that this is the active manager, and repeats it until etcd answers. Only `applied` is a
   * reliable outcome: otherwise an earlier attempt may have taken effect.
   * @throws LeadershipLost; EtcdError when etcd refuses it
   */
  async txn(transaction: Transaction): Promise<TransactionResult> {
    for (;;) {
      try {
        return await this.#attempt(transaction)
      } catch (error) {
        if (!(error instanceof EtcdError) || error.code !== 'Unreachable') throw error
      }
    }
  }

  /** Asks etcd whether this is still the active manager. @throws LeadershipLost */
  async confirm(): Promise<void> {
    await this.txn({ apply: [] })
  }

  #end(reason: string): boolean {
    if (this.#state.is === 'ended') return false
    this.#state = { is: 'ended', reason }
    this.#lease.end()
    clearTimeout(this.#renewals)
    clearTimeout(this.#expiry)
    return true
  }

  /** Stops renewing the lease, and calls `onLost`. For a manager that cannot continue. */
  abandon(reason: string): void {
    if (this.#end(reason)) this.#onLost(reason)
  }

  /** Lets a standby take over at once. If etcd does not answer, the lease runs out instead. */
  async resign(): Promise<void> {
    if (!this.#end('it has resigned')) return
    // Another value makes renewals fail that are still under way.
    const apply = [
      { put: HOLDER, value: JSON.stringify({ machine: this.machine, term: this.term }) },
      { delete: HEARTBEAT },
    ]
    await this.etcd
      .txn({ when: [this.#isHolder], apply }, { timeoutMs: this.#timeouts().managerLeaseMs })
      .catch(() => {})
  }
}

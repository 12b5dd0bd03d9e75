/**
 * Reads blocks from single full segments, without a quorum (SIGMOD 2018, section 3.1). One request can read neighbouring
 * blocks; the answer may have fewer.
 *
 * A request goes to the member with the lowest latency, weighted by its pending requests, as a scan reads dozens of
 * blocks at once. Single blocks stay with one member while it is fast, so that they share messages and wake-ups. One
 * request in 64 goes to another member, to update its latency. When an answer takes several times the usual latency, a
 * second member is asked, and the first answer counts (a hedged request). A request that has lost stays pending, as it
 * still occupies its member's link.
 */
import { VolumeError } from '../../protocol/errors.ts'
import type { GroupConfig, Member } from '../../protocol/group.ts'
import type { Lsn, VolumeId } from '../../protocol/lsn.ts'
import type { BlockRun } from '../../protocol/pages.ts'
import type { NodeClient } from '../nodes/node-client.ts'

export interface BlockRead {
  readonly volume: VolumeId
  readonly config: GroupConfig
  readonly block: number
  /** The number of blocks, at most `READ_BLOCKS_MAX`. */
  readonly count: number
  readonly volumeEpoch: number
  readonly readPoint: Lsn
  readonly minScl: Lsn | null
  /** Whether a member is not known to have reached `minScl`. It is then asked last. */
  readonly mayBeBehind?: (member: Member) => boolean
}

interface PendingRead {
  readonly read: BlockRead
  /** How much longer than a read of one block it takes. */
  readonly weight: number
  readonly candidates: Member[]
  /** The addresses that have not answered yet, and when they were asked. */
  readonly asked: Map<string, number>
  readonly done: (outcome: BlockRun | VolumeError) => void
  hedgeAtMs: number
  /** The time from the last request to `hedgeAtMs`. */
  hedgeAfterMs: number
  last: VolumeError | undefined
}

/** One read in this many goes to a member that is not the fastest. */
const PROBE_EVERY = 64
const HEDGE_MS_MIN = 1
const HEDGE_FACTOR = 4
/** Members with a higher latency may be behind the same slow link, where a second request only delays the first. */
const FAST_MS_MAX = 50
/** The latency that a member counts with until it has answered: less than any other, so that it is tried. */
const UNKNOWN_MS = 0.001
/** Weight of the newest measurement in a member's average latency. */
const LATENCY_WEIGHT = 0.1
/** The number of pending requests at which a member's latency counts twice. */
const BUSY_REQUESTS = 8
/** A series of single blocks stays with its member up to this many pending requests. */
const SERIES_REQUESTS_MAX = 32
/** Another member must be this much faster to end a series, whose reads wait behind each other. */
const SERIES_ADVANTAGE = 2
/** A slower member gets no series, as its link may be the bottleneck. */
const SERIES_MS_MAX = 10
/** The number of further blocks in a request that take as long as a request of one block. */
const BLOCKS_PER_WEIGHT = 16

/** Whether a read may have failed because members have left the group, and their segments or nodes are gone. */
export const mayHaveOldMembership = ({ code }: VolumeError): boolean =>
  code === 'StaleMembership' || code === 'UnknownSegment' || code === 'Unreachable' || code === 'TimedOut'

export class BlockReader {
  readonly #client: NodeClient
  readonly #latencyMs = new Map<string, number>()
  /** The weight of the pending requests by address. */
  readonly #busy = new Map<string, number>()
  readonly #outstanding = new Set<PendingRead>()
  #reads = 0
  /** The member with the lowest cost for the last single block. */
  #seriesAddress: string | undefined
  hedged = 0

  constructor(client: NodeClient) {
    this.#client = client
  }

  /**
   * `done` is called once. The blocks are valid during the call only. `ReadPointTooOld`, `StaleVolumeEpoch` and
   * `StaleMembership` end the read at once, other errors only after all full members have failed.
   */
  read(read: BlockRead, done: (outcome: BlockRun | VolumeError) => void): void {
    const candidates = this.#order(read)
    const outstanding: PendingRead = {
      read,
      weight: 1 + (read.count - 1) / BLOCKS_PER_WEIGHT,
      candidates,
      asked: new Map(),
      done,
      hedgeAtMs: 0,
      hedgeAfterMs: 0,
      last: undefined,
    }
    this.#outstanding.add(outstanding)
    this.#ask(outstanding)
  }

  #order({ config, count, mayBeBehind }: BlockRead): Member[] {
    const members = config.members.filter(({ kind }) => kind === 'full')
    members.sort((a, b) => this.#cost(a.address, count) - this.#cost(b.address, count))
    if (count === 1) this.#seriesAddress = members[0]?.address
    // Requests must not pile up at a slow member.
    const isProbe = ++this.#reads % PROBE_EVERY === 0 && !this.#busy.get(members[1]?.address ?? '')
    if (isProbe) members.push(members.shift() as Member)
    if (mayBeBehind === undefined || !members.some(mayBeBehind)) return members
    return members.sort((a, b) => Number(mayBeBehind(a)) - Number(mayBeBehind(b)))
  }

  #cost(address: string, count: number): number {
    const latencyMs = this.#latencyMs.get(address)
    const busy = this.#busy.get(address) ?? 0
    const isSeries = count === 1 && address === this.#seriesAddress && busy < SERIES_REQUESTS_MAX
    if (isSeries && latencyMs !== undefined && latencyMs < SERIES_MS_MAX) return latencyMs / SERIES_ADVANTAGE
    return (latencyMs ?? UNKNOWN_MS) * (1 + busy / BUSY_REQUESTS)
  }

  #count(address: string, more: number): void {
    // Weights are multiples of 1/16, so the sums are exact.
    this.#busy.set(address, (this.#busy.get(address) ?? 0) + more)
  }

  #ask(outstanding: PendingRead): void {
    const member = outstanding.candidates.shift()
    if (member === undefined) {
      if (outstanding.asked.size === 0) {
        this.#finish(
          outstanding,
          outstanding.last ?? new VolumeError('Unreachable', 'all full members are unreachable'),
        )
      } else {
        outstanding.hedgeAtMs = Number.POSITIVE_INFINITY
      }
      return
    }
    const now = this.#client.clock.now()
    const { address } = member
    const { weight, read } = outstanding
    const { volume, config, block, count, volumeEpoch, readPoint, minScl } = read
    const usualMs = (this.#latencyMs.get(address) ?? HEDGE_MS_MIN) * weight
    outstanding.hedgeAfterMs = Math.max(HEDGE_MS_MIN, usualMs * HEDGE_FACTOR)
    outstanding.hedgeAtMs = now + outstanding.hedgeAfterMs
    outstanding.asked.set(address, now)
    this.#count(address, weight)
    this.#client.read(
      address,
      { volume, group: config.group, block, count, volumeEpoch, membershipEpoch: config.epoch, readPoint, minScl },
      (outcome) => {
        outstanding.asked.delete(address)
        this.#count(address, -weight)
        if (!(outcome instanceof VolumeError)) this.#measure(address, (this.#client.clock.now() - now) / weight)
        else if (outcome.code === 'TimedOut' || outcome.code === 'Unreachable') this.#measure(address, 1000)
        if (this.#outstanding.has(outstanding)) this.#answered(outstanding, outcome)
      },
    )
  }

  #answered(outstanding: PendingRead, outcome: BlockRun | VolumeError): void {
    if (!(outcome instanceof VolumeError)) {
      this.#finish(outstanding, outcome)
      return
    }
    const { code } = outcome
    if (code === 'ReadPointTooOld' || code === 'StaleVolumeEpoch' || code === 'StaleMembership') {
      this.#finish(outstanding, outcome)
      return
    }
    // An error from a member that answered says more than that another one is unreachable.
    if (outstanding.last === undefined || code !== 'Unreachable') outstanding.last = outcome
    this.#ask(outstanding)
  }

  #measure(address: string, ms: number): void {
    const before = this.#latencyMs.get(address) ?? ms
    this.#latencyMs.set(address, before + (ms - before) * LATENCY_WEIGHT)
  }

  #finish(outstanding: PendingRead, outcome: BlockRun | VolumeError): void {
    this.#outstanding.delete(outstanding)
    // Members that have lost are at least this slow. They must not get the next requests before they have answered.
    for (const [address, askedAtMs] of outstanding.asked) {
      const ms = (this.#client.clock.now() - askedAtMs) / outstanding.weight
      if (ms > (this.#latencyMs.get(address) ?? 0)) this.#measure(address, ms)
    }
    outstanding.done(outcome)
  }

  /** Whether the members that were asked are silent, or a single block can be read from one that is known to be fast. */
  #mayHedge({ candidates: [next], asked, hedgeAfterMs, read }: PendingRead, now: number): boolean {
    if (next === undefined) return true
    if (read.count === 1 && (this.#latencyMs.get(next.address) ?? FAST_MS_MAX) < FAST_MS_MAX) return true
    return asked.entries().every(([address, askedAtMs]) => {
      if (read.count === 1) return now - this.#client.heardAtMs(address) >= hedgeAfterMs
      // A second request for a run costs much more, and scans read ahead.
      const silentMs = now - Math.max(askedAtMs, this.#client.heardAtMs(address))
      return silentMs >= this.#client.patienceMs(address, hedgeAfterMs)
    })
  }

  /** Sends hedged requests for slow reads. Call it every few milliseconds. */
  tick(): void {
    const now = this.#client.clock.now()
    for (const outstanding of this.#outstanding) {
      if (now < outstanding.hedgeAtMs || !this.#mayHedge(outstanding, now)) continue
      this.hedged++
      this.#ask(outstanding)
    }
  }
}

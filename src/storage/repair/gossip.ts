/**
 * Fetches missing log from peers, and proves that nothing is missing.
 *
 * A round asks the members of the group, one at a time, for the log above this segment's SCL, and notes their SCLs. It ends
 * when members that form a read quorum have answered and none of them is ahead: then every record that was durable when the
 * round began is here. The same proof heals a suspect segment, which does not count itself: every such quorum of other
 * members holds each record that the segment ever acknowledged (docs/spec/volume.md).
 */
import type { Calls } from '../../protocol/calls.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { type Member, readQuorum } from '../../protocol/group.ts'
import { type Lsn, maxLsn, minLsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { isSatisfied } from '../../protocol/quorum.ts'
import type { NodeContext } from '../context/node-context.ts'
import type { Segment } from '../segment/segment.ts'
import type { Appends } from '../writing/appends.ts'

/** The most log in one answer, so that a node is never busy long with one peer. */
const PULL_BYTES_MAX = 1024 * 1024

/** Members that have not answered are asked again after this time. */
const RETRY_MS = 200

/**
 * The result of a round. `complete`: no record is missing. `layersNeeded`: no reachable member has the missing log any more,
 * so the blocks have to be copied.
 */
export type GossipResult = 'complete' | 'layersNeeded'

/** `logging`: records have arrived and are not durable here yet. */
type RoundState = 'idle' | 'asking' | 'logging' | 'pausing'

export class Gossip {
  readonly #segment: Segment
  readonly #node: NodeContext
  readonly #appends: Appends
  readonly #onResult: (result: GossipResult) => void
  #state: RoundState = 'idle'
  #pausedUntilMs = 0
  /** When the segment was first seen to be behind; undefined while it is not. */
  #behindSinceMs: number | undefined
  #lastRoundMs: number
  #startedVdl: Lsn = ZERO_LSN
  #generation = 0
  /** SCLs of the members that have answered, by index in the configuration of `#epoch`. */
  readonly #answers = new Map<number, Lsn>()
  #epoch = 0
  readonly #asked = new Set<number>()
  /** The lowest LSN at which the log of a member begins, if members asked since the last pause have no log from here on. */
  #logFrom: Lsn | undefined
  readonly #flushedAt = new Map<string, Lsn>()
  #isRequested = false

  constructor(segment: Segment, node: NodeContext, appends: Appends, onResult: (result: GossipResult) => void) {
    this.#segment = segment
    this.#node = node
    this.#appends = appends
    this.#onResult = onResult
    this.#lastRoundMs = node.now()
  }

  /** Whether nothing is missing here, as far as is known. */
  get isResting(): boolean {
    const { isBehind, state } = this.#segment
    return this.#state === 'idle' && !this.#isRequested && !isBehind && state !== 'suspect'
  }

  /** Begins a round soon: a reader or the writer needs proof that the segment is complete. */
  requestRound(): void {
    this.#isRequested = true
  }

  tick(): void {
    const { gapMs, gossipMs } = this.#node.options
    const now = this.#node.now()
    const segment = this.#segment
    if (!segment.isBehind) this.#behindSinceMs = undefined
    else this.#behindSinceMs ??= now
    if (this.#state === 'asking' || this.#state === 'logging') return
    if (this.#state === 'pausing') {
      if (now >= this.#pausedUntilMs) this.#ask()
      return
    }
    const gap = this.#behindSinceMs !== undefined && now - this.#behindSinceMs >= gapMs
    const due = now - this.#lastRoundMs >= gossipMs
    if (gap || due || this.#isRequested || segment.state === 'suspect') this.#begin()
  }

  /** Received records are in the log, or could not be written to it. */
  onLogged(): void {
    if (this.#state === 'logging') this.#ask()
  }

  #begin(): void {
    this.#isRequested = false
    this.#lastRoundMs = this.#node.now()
    this.#startedVdl = this.#segment.volume.durable
    this.#generation = this.#segment.generation
    this.#epoch = this.#segment.config.epoch
    this.#answers.clear()
    this.#asked.clear()
    this.#logFrom = undefined
    this.#ask()
  }

  #pause(): void {
    this.#state = 'pausing'
    this.#pausedUntilMs = this.#node.now() + RETRY_MS
    this.#asked.clear()
    // Peers drop old log meanwhile, so where their logs began before the pause may be outdated.
    this.#logFrom = undefined
  }

  /** The member to ask next: the one that is furthest ahead, or else one that has not been asked. */
  #next(): number | undefined {
    const { config, scl, ownIndex: self } = this.#segment
    let ahead: number | undefined
    for (const [member, at] of this.#answers) {
      if (at > scl && !this.#asked.has(member) && (ahead === undefined || at > (this.#answers.get(ahead) as Lsn)))
        ahead = member
    }
    if (ahead !== undefined) return ahead
    // Each node starts at a different peer, so that not all six copies ask the same one.
    const count = config.members.length
    for (let i = 1; i < count; i++) {
      const member = (Math.max(self, 0) + i) % count
      if (!this.#asked.has(member) && !this.#answers.has(member)) return member
    }
    return undefined
  }

  #ask(): void {
    try {
      this.#continue()
    } catch (error) {
      if (!(error instanceof VolumeError) || error.code !== 'DiskFull') throw error
      // The state of the segment could not be written. Try again when there is space.
      this.#pause()
    }
  }

  #continue(): void {
    const segment = this.#segment
    if (this.#epoch !== segment.config.epoch || this.#generation !== segment.generation) {
      this.#state = 'idle'
      this.#isRequested = true
      return
    }
    const isProved = this.#proved()
    const member = isProved && this.#provesCompleteness() ? this.#unaskedFull() : this.#next()
    if (member === undefined) {
      if (isProved) this.#conclude()
      else this.#allAsked()
      return
    }
    this.#askMember(member)
  }

  /** An answer becomes one entry of the hot log. */
  get #pullBytesMax(): number {
    return Math.min(PULL_BYTES_MAX, this.#node.options.logFileBytes / 2)
  }

  /** Memory may be full of log that can only be written to layers after a recovery, so that must not wait for memory. */
  get #acceptsLog(): boolean {
    const refusal = this.#appends.refusal(this.#segment, 0)
    return refusal === undefined || (refusal === 'Overloaded' && this.#segment.volume.isRecovering)
  }

  #askMember(member: number): void {
    const segment = this.#segment
    this.#state = 'asking'
    this.#asked.add(member)
    const { volume } = segment
    const argument: Calls['pull']['argument'] = {
      volume: volume.state.volume,
      group: segment.group,
      volumeEpoch: volume.state.epoch,
      membershipEpoch: segment.config.epoch,
      from: segment.scl,
      // When the node accepts no log, it only asks how far its peers are.
      bytesMax: this.#acceptsLog ? this.#pullBytesMax : 0,
    }
    const peer = segment.config.members[member] as Member
    this.#node.peers.call(peer.address, 'pull', argument, (answer) => {
      if ('value' in answer) this.#answered(member, peer, answer.value, answer.attachment)
      if (this.#state === 'asking') this.#ask()
    })
  }

  #answered(member: number, peer: Member, value: Calls['pull']['value'], records: Uint8Array): void {
    const segment = this.#segment
    if (this.#epoch !== segment.config.epoch || this.#generation !== segment.generation) return
    const { report, vdl, logFrom } = value
    if (report.membershipEpoch !== this.#epoch || report.suspect || report.incarnation !== peer.incarnation) return
    segment.volume.learnVdl(vdl)
    this.#answers.set(member, report.scl)
    if (report.kind === 'full') this.#flushedAt.set(peer.incarnation, report.flushed)
    if (logFrom > segment.scl) {
      this.#logFrom = this.#logFrom === undefined ? logFrom : minLsn(this.#logFrom, logFrom)
    } else if (records.length > 0) {
      // The same member may have more log.
      this.#asked.delete(member)
      this.#state = 'logging'
      this.#receive(member, records)
    }
  }

  /** Invalid records count as no answer. */
  #receive(member: number, records: Uint8Array): void {
    try {
      this.#appends.receiveFromPeer(this.#segment, records)
    } catch (error) {
      if (!(error instanceof VolumeError) || error.family === 'invariant') throw error
      this.#answers.delete(member)
      this.#asked.add(member)
      this.#state = 'asking'
    }
  }

  readonly #counts = (member: number): boolean =>
    this.#answers.has(member) || (member === this.#segment.ownIndex && this.#segment.state !== 'suspect')

  /**
   * Whether the answers also prove that the segment is complete. During a membership change this needs a read quorum of both
   * sets: the change may have ended without this node, and then new records are in one of the sets only.
   */
  #provesCompleteness(): boolean {
    const { config } = this.#segment
    return config.sets.every((set) => isSatisfied(readQuorum({ ...config, sets: [set] }), this.#counts))
  }

  /** Whether the round has proved that no record is missing that was acknowledged with this membership. */
  #proved(): boolean {
    const segment = this.#segment
    const { config, scl } = segment
    if (!isSatisfied(readQuorum(config), this.#counts)) return false
    let best = ZERO_LSN
    for (const at of this.#answers.values()) best = maxLsn(best, at)
    if (scl < best) return false
    if (segment.state === 'suspect' && segment.scl >= segment.flushed) segment.markHealed()
    if (this.#provesCompleteness()) segment.markComplete(this.#startedVdl)
    return true
  }

  /** A full member that a tail has not asked in this round: a tail keeps its log until all full members have it in layers. */
  #unaskedFull(): number | undefined {
    const { config, kind } = this.#segment
    if (kind !== 'tail') return undefined
    const isUnasked = (m: Member, i: number): boolean =>
      m.kind === 'full' && !this.#answers.has(i) && !this.#asked.has(i)
    const found = config.members.findIndex(isUnasked)
    return found < 0 ? undefined : found
  }

  #conclude(): void {
    this.#state = 'idle'
    this.#onResult('complete')
    this.#dropFlushed()
  }

  #allAsked(): void {
    const { kind, scl } = this.#segment
    if (this.#logFrom !== undefined && this.#logFrom > scl) {
      const quorum = isSatisfied(readQuorum(this.#segment.config), (m) => this.#answers.has(m))
      if (kind === 'full') this.#onResult('layersNeeded')
      else if (quorum) this.#segment.restartLog(this.#logFrom)
    }
    this.#pause()
  }

  /** A tail drops the log that every full member of every set has in layers. */
  #dropFlushed(): void {
    const { config, kind } = this.#segment
    if (kind !== 'tail') return
    let upTo: Lsn | undefined
    for (const member of config.members) {
      if (member.kind !== 'full') continue
      const flushed = this.#flushedAt.get(member.incarnation)
      if (flushed === undefined) return
      upTo = upTo === undefined ? flushed : minLsn(upTo, flushed)
    }
    if (upTo !== undefined) this.#segment.dropFlushedElsewhere(upTo)
  }
}

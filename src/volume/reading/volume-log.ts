/**
 * Reads the log of a volume while another process writes it: all durable records, in the order of their LSNs.
 *
 * Each record names the previous one of its volume. So the reader proves with the records alone that none is missing, whichever
 * members of the protection groups it has asked.
 */

import type { Calls, SegmentReport } from '../../protocol/calls.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { type GroupConfig, type Member, readQuorum } from '../../protocol/group.ts'
import {
  type GroupIndex,
  groupIndex,
  type Lsn,
  maxLsn,
  type VolumeId,
  volumeName,
  ZERO_LSN,
} from '../../protocol/lsn.ts'
import { isSatisfied } from '../../protocol/quorum.ts'
import { decodeRecords, type RedoRecord } from '../../protocol/record.ts'
import { FEW_GROUPS_MAX } from '../../protocol/segment-reports.ts'
import { gather } from '../nodes/gather.ts'
import { listNodes } from '../records/fleet-nodes.ts'
import { readGroup, readVolume, type Versioned } from '../records/registry-cells.ts'
import type { VolumeRecord } from '../records/volume-record.ts'
import type { VolumeDependencies } from './volume-dependencies.ts'

/** The log that one node sends at a time. It does nothing else meanwhile. */
const PULL_BYTES_MAX = 1 << 20

/**
 * When the members that answer have deleted the next records, the others are waited for this long: they may have them, and
 * may be restarting. Waiting for ever would stop backups for as long as a zone is down.
 */
const SILENT_MEMBERS_MS_MAX = 10_000

interface GroupProgress {
  /** All records up to here were received. */
  end: Lsn
  /** Counts the members that were asked. */
  asked: number
  /** The time since which a read quorum has answered that it lacks the next records, and the other members have not answered. */
  missingSinceMs?: number | undefined
}

/** The groups of a large volume that have new log, and until when no others are looked for. */
interface Survey {
  readonly record: VolumeRecord
  readonly groups: readonly GroupIndex[]
  readonly untilMs: number
}

/** Finding them takes about a twentieth of this. */
const SURVEY_MS_PER_GROUP = 0.2

export class VolumeLog {
  readonly #dependencies: VolumeDependencies
  readonly #volume: VolumeId
  readonly #groups = new Map<GroupIndex, GroupProgress>()
  /** Received records by the record before them. */
  readonly #received = new Map<Lsn, RedoRecord>()
  #record: Versioned<VolumeRecord> | undefined
  #survey: Survey | undefined
  /** Nodes whose last call in a survey failed. Surveys still ask them, but do not wait for them. */
  readonly #failed = new Set<string>()
  #position: Lsn
  /** The highest LSN that is known to be durable. */
  #durable: Lsn = ZERO_LSN

  /** @param position a consistency point of the volume, such as its durable head */
  constructor(dependencies: VolumeDependencies, volume: VolumeId, position: Lsn) {
    this.#dependencies = dependencies
    this.#volume = volume
    this.#position = position
  }

  /** The consistency point up to which all records have been returned. */
  get position(): Lsn {
    return this.#position
  }

  /**
   * @returns the next records: whole mini-transactions, some megabytes at most. Empty when there are no more at present
   * @throws VolumeError `LogCollected` when the nodes have deleted the next records, or the log has no record that ends at `position`; `NotFound` when the volume does not exist;
   *   others when it can be tried again
   */
  async read(): Promise<readonly RedoRecord[]> {
    const { record, groups } = await this.#groupsToAsk()
    await Promise.all(groups.map((group) => this.#receive(record.placement, group, record.epoch)))
    return this.#takeTransactions()
  }

  async #groupsToAsk(): Promise<Survey> {
    const { registry, clock } = this.#dependencies
    if (this.#survey !== undefined && clock.now() < this.#survey.untilMs) return this.#survey
    this.#record = await readVolume(registry, this.#volume, this.#record)
    const { record } = this.#record
    const active = [...record.groups].filter(([, stage]) => stage === 'active').map(([group]) => group)
    if (active.length <= FEW_GROUPS_MAX) return { record, groups: active, untilMs: 0 }
    const groups = await this.#withLaterLog(active)
    this.#survey = { record, groups, untilMs: clock.now() + active.length * SURVEY_MS_PER_GROUP }
    return this.#survey
  }

  /** Asks each node once, instead of a member of each group. A group that this misses only delays the log. */
  async #withLaterLog(groups: readonly GroupIndex[]): Promise<GroupIndex[]> {
    const { client, registry } = this.#dependencies
    const argument = { volume: this.#volume, above: this.#position }
    const addresses = (await listNodes(registry)).map(({ address }) => address)
    const awaited = new Set(addresses).difference(this.#failed)
    const ask = async (address: string): Promise<readonly SegmentReport[]> => {
      try {
        // Only durable log is read, and the head of one group spares the node a look at all its segments.
        const { value } = await client.call(address, 'head', { ...argument, group: groupIndex(0) })
        const isIdle = maxLsn(value.vdl, this.#durable) <= argument.above
        const segments = isIdle ? [] : (await client.call(address, 'head', argument)).value.segments
        this.#failed.delete(address)
        return segments
      } catch (error) {
        this.#failed.add(address)
        throw error
      } finally {
        awaited.delete(address)
      }
    }
    const { answers, errors } = await gather(addresses, ask, (some) => some.size > 0 && awaited.size === 0)
    if (answers.size === 0 && errors[0] !== undefined) throw errors[0]
    const later = [...answers.values()].flat().filter(({ scl }) => scl > argument.above)
    const found = new Set(later.map(({ group }) => group))
    return groups.filter((group) => found.has(group))
  }

  #takeTransactions(): readonly RedoRecord[] {
    const chain: RedoRecord[] = []
    let whole = 0
    let last = this.#position
    for (let next = this.#received.get(last); next !== undefined; next = this.#received.get(last)) {
      last = next.lsn
      chain.push(next)
      if (next.toCpl === 0) whole = chain.length
    }
    if (chain.length === 0) this.#checkPosition()
    chain.length = whole
    for (const { prevVolume, lsn } of chain) {
      this.#received.delete(prevVolume)
      this.#position = lsn
    }
    return chain
  }

  /** The durable point that a restarted node knows may be between two records. */
  #checkPosition(): void {
    for (const { prevVolume, lsn } of this.#received.values())
      if (prevVolume < this.#position && this.#position < lsn)
        throw new VolumeError(
          'LogCollected',
          `${this.#position} is not a consistency point of ${volumeName(this.#volume)}`,
        )
  }

  async #receive(placement: VolumeId, group: GroupIndex, volumeEpoch: number): Promise<void> {
    let progress = this.#groups.get(group)
    if (progress === undefined) {
      progress = { end: this.#position, asked: 0 }
      this.#groups.set(group, progress)
    }
    // The records that it has sent wait for those of another group.
    if (progress.end > this.#position && progress.end >= this.#durable) return
    const { record: config } = await readGroup(this.#dependencies.registry, placement, group)
    const { attachment } = await this.#pull(config, progress, volumeEpoch)
    for (const record of decodeRecords(attachment)) {
      if (record.lsn > this.#durable) break
      progress.end = record.lsn
      this.#received.set(record.prevVolume, record)
    }
  }

  /** Asks one member after the other, until one has the log from the group's end on. */
  async #pull(
    config: GroupConfig,
    progress: GroupProgress,
    volumeEpoch: number,
  ): Promise<{ readonly attachment: Uint8Array }> {
    const { client, clock } = this.#dependencies
    // Tail segments serve no reads, and keep more log. A member that has nothing new may be behind, so the next one is asked later.
    const members = [...config.members].sort((a, b) => Number(a.kind === 'full') - Number(b.kind === 'full'))
    const argument: Calls['pull']['argument'] = {
      volume: this.#volume,
      group: config.group,
      volumeEpoch,
      membershipEpoch: config.epoch,
      from: progress.end,
      bytesMax: PULL_BYTES_MAX,
    }
    let failure: VolumeError | undefined
    const lacking = new Set<Member>()
    for (let tries = 0; tries < members.length; tries++) {
      const member = members[progress.asked % members.length]!
      const { address } = member
      try {
        const { value, attachment } = await client.call(address, 'pull', argument)
        if (!value.report.suspect && value.logFrom <= progress.end) {
          this.#durable = maxLsn(this.#durable, value.vdl)
          progress.missingSinceMs = undefined
          if (attachment.length === 0) progress.asked++
          return { attachment }
        }
        if (value.report.suspect) failure ??= new VolumeError('SuspectSegment', `${address} may lack log`)
        else lacking.add(member)
      } catch (error) {
        if (!(error instanceof VolumeError)) throw error
        failure ??= error
      }
      progress.asked++
    }
    if (failure !== undefined) {
      if (!isSatisfied(readQuorum(config), (index) => lacking.has(config.members[index] as Member))) throw failure
      progress.missingSinceMs ??= clock.now()
      if (clock.now() - progress.missingSinceMs < SILENT_MEMBERS_MS_MAX) throw failure
    }
    throw new VolumeError('LogCollected', `the log of ${volumeName(this.#volume)} after ${progress.end} was deleted`, {
      cause: failure,
    })
  }
}

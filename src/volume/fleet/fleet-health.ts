/**
 * Detects lost storage nodes and replaces them in their protection groups. Also moves segments away from nodes that are being
 * drained, spreads them over machines, and changes the number of copies of groups that do not have the wanted one. One process
 * should run this; several are safe, because every step is a compare-and-set operation.
 */

import type { NodeStatus } from '../../protocol/calls.ts'
import { VolumeError } from '../../protocol/errors.ts'
import {
  type CopyCount,
  type GroupConfig,
  isJoining,
  isJoint,
  type Member,
  nextMembers,
  readQuorum,
  withoutChange,
} from '../../protocol/group.ts'
import type { NodeId, VolumeId } from '../../protocol/lsn.ts'
import { isSatisfied } from '../../protocol/quorum.ts'
import { findReport } from '../../protocol/segment-reports.ts'
import { gather } from '../nodes/gather.ts'
import type { VolumeDependencies } from '../reading/volume-dependencies.ts'
import type { FleetNode } from '../records/fleet-nodes.ts'
import { nextTask } from '../registry/cell-cache.ts'
import { readCopyCount } from './copy-count.ts'
import { CopySurvey, type UnreadyCopy } from './copy-survey.ts'
import type { GroupId, GroupMembership, VolumeGroup } from './fleet-records.ts'
import type { Membership } from './membership.ts'
import { OrphanPins } from './orphan-pins.ts'
import { chooseReplacement, crowdedGroups, rearrangedMembers } from './placement.ts'
import { StatusPoll } from './status-poll.ts'

export interface HealthOptions {
  /** A node that does not answer for this long is lost. Longer than a restart, but short, as another node may fail. */
  readonly lostAfterMs: number
  /** The number of groups repaired in parallel. */
  readonly parallel: number
  /** A membership change that takes longer stays pending, and continues with the next run. */
  readonly changeMsMax: number
  /** Whether a ready node keeps its segments for now, however long it is away. It is still replaced if it has lost its disk. */
  readonly isInMaintenance?: (node: FleetNode) => boolean
}

export const DEFAULT_HEALTH_OPTIONS: HealthOptions = { lostAfterMs: 10_000, parallel: 4, changeMsMax: 60_000 }

export interface CheckReport {
  /** The status of each node that answered. */
  readonly nodes: readonly NodeStatus[]
  /** Registered nodes that have not answered for `lostAfterMs`. */
  readonly lost: readonly NodeId[]
  /** The copies that could not acknowledge a write. */
  readonly unready: readonly UnreadyCopy[]
}

export interface RepairReport {
  readonly healed: number
  /** Groups that could not be repaired, with the reason. */
  readonly failures: readonly { readonly groupId: GroupId; readonly error: VolumeError }[]
}

/** The result of the last check. */
interface Survey {
  /** The incarnations that answered. */
  readonly present: ReadonlySet<string>
  /** The registered nodes that answered. */
  readonly available: readonly FleetNode[]
  readonly isLost: (member: Member) => boolean
  /** Whether a group has members on draining nodes, or could be spread over more machines. */
  readonly shouldMove: (config: GroupConfig) => boolean
}

export class FleetHealth {
  readonly #dependencies: VolumeDependencies
  readonly #membership: Membership
  readonly #options: HealthOptions
  /** When each incarnation last answered, or was first missing. */
  readonly #seenMs = new Map<string, number>()
  readonly #orphans: OrphanPins
  readonly #poll: StatusPoll
  readonly #copies = new CopySurvey()
  #survey: Survey = { present: new Set(), available: [], isLost: () => false, shouldMove: () => false }
  #groups = 0

  constructor(dependencies: VolumeDependencies, membership: Membership, options: Partial<HealthOptions> = {}) {
    this.#dependencies = dependencies
    this.#membership = membership
    this.#poll = new StatusPoll(dependencies.client)
    this.#orphans = new OrphanPins(dependencies, membership.records)
    this.#options = { ...DEFAULT_HEALTH_OPTIONS, ...options }
  }

  /** The number of groups at the last check, with which the cost of a check and of a repair grows. */
  get groups(): number {
    return this.#groups
  }

  /** Runs `check` and `repair`. */
  async heal(): Promise<CheckReport & RepairReport> {
    return { ...(await this.check()), ...(await this.repair()) }
  }

  /** Requests the status of all nodes, and tells them the changes that they have missed. It may run during `repair`. */
  async check(): Promise<CheckReport> {
    const registered = await this.#membership.records.nodes()
    this.#poll.keepOnly(registered.map(({ address }) => address))
    const { answers } = await gather(
      registered,
      ({ address }) => this.#poll.request(address),
      () => false,
    )
    const now = this.#dependencies.clock.now()
    const present = new Set<string>()
    for (const { incarnation } of registered) if (!this.#seenMs.has(incarnation)) this.#seenMs.set(incarnation, now)
    for (const { incarnation } of answers.values()) {
      present.add(incarnation)
      this.#seenMs.set(incarnation, now)
    }
    const kept = registered.filter((each) => each.state === 'ready' && this.#options.isInMaintenance?.(each))
    const keptDisks = new Set(kept.map(({ incarnation }) => incarnation))
    const lostSince = (incarnation: string): boolean => {
      const seen = this.#seenMs.get(incarnation)
      return seen !== undefined && now - seen >= this.#options.lostAfterMs && !keptDisks.has(incarnation)
    }
    const current = new Map(registered.map((node) => [node.node, node.incarnation]))
    // A node with another incarnation has lost its disk, even if it was away only briefly.
    const isLost = (member: Member): boolean =>
      !present.has(member.incarnation) &&
      (lostSince(member.incarnation) || current.get(member.node) !== member.incarnation)
    const available = registered.filter(({ incarnation }) => present.has(incarnation))
    const draining = new Set(registered.filter(({ state }) => state === 'draining').map(({ node }) => node))
    const isCrowded = crowdedGroups(available.filter(({ incarnation }) => !keptDisks.has(incarnation)))
    const shouldMove = (config: GroupConfig): boolean =>
      config.members.some(({ node }) => draining.has(node)) ||
      (isCrowded(config) && !config.members.some(({ incarnation }) => keptDisks.has(incarnation)))
    this.#survey = { present, available, isLost, shouldMove }
    const groups = await this.#membership.listGroups()
    this.#groups = groups.length
    const unready = this.#copies.update(groups, [...answers.values()], now)
    await this.#configureOutdatedNodes(answers, groups)
    // Each of these steps, and a repair after them, looks at all volumes.
    await nextTask(this.#dependencies)
    await this.#orphans.remove()
    await nextTask(this.#dependencies)
    return {
      nodes: [...answers.values()],
      unready,
      lost: registered.filter((node) => lostSince(node.incarnation)).map(({ node }) => node),
    }
  }

  /**
   * Configures nodes that missed the creation of a segment, a membership change or an opening while they were unreachable.
   * Gossip needs equal epochs, and a volume may have no writer that seals them. Former members delete their segments.
   */
  async #configureOutdatedNodes(
    answers: ReadonlyMap<FleetNode, NodeStatus>,
    groups: readonly VolumeGroup[],
  ): Promise<void> {
    const nodes = [...answers].map(([{ address }, { incarnation, volumes }]) => ({
      address,
      incarnation,
      volumes: new Map(volumes.map((each) => [each.volume, each])),
      /** The volumes whose state this check has sent to the node. It covers all their segments. */
      updated: new Set<VolumeId>(),
    }))
    for (const { volume, volumeEpoch, groupId, config } of groups) {
      const outdated = nodes.flatMap((node) => {
        const reported = node.volumes.get(volume)
        const epoch = findReport(reported?.segments, groupId.group)?.membershipEpoch
        const hasMissedOpening = reported !== undefined && (reported.epochInForce ?? reported.epoch) < volumeEpoch
        if (epoch === config.epoch) {
          if (!hasMissedOpening || node.updated.has(volume)) return []
          node.updated.add(volume)
        }
        return (
          config.members.find(({ incarnation }) => incarnation === node.incarnation) ??
          (epoch === undefined ? [] : node)
        )
      })
      if (outdated.length > 0) await this.#membership.configureMembers(groupId, config, outdated)
    }
  }

  /**
   * Completes pending membership changes, replaces lost members and moves misplaced ones, a few groups at a time. It may take
   * long, and treats each group according to the latest `check`.
   */
  async repair(): Promise<RepairReport> {
    const copies = await readCopyCount(this.#dependencies.registry)
    const hasLost = (config: GroupConfig): boolean => config.members.some(this.#survey.isLost)
    const queue = await this.#membership.findGroups(
      (config) => isJoint(config) || hasLost(config) || this.#isMisplaced(config, copies),
    )
    queue.sort((a, b) => Number(hasLost(b.config)) - Number(hasLost(a.config)))
    const failures: { groupId: GroupId; error: VolumeError }[] = []
    let healed = 0
    const work = async (): Promise<void> => {
      for (let group = queue.shift(); group !== undefined; group = queue.shift()) {
        try {
          await this.#repairGroup(group, copies)
          healed++
        } catch (error) {
          if (!(error instanceof VolumeError)) throw error
          failures.push({ groupId: group, error })
        }
        // A group that cannot be repaired fails without any request to a node.
        await nextTask(this.#dependencies)
      }
    }
    await Promise.all(Array.from({ length: this.#options.parallel }, work))
    return { healed, failures }
  }

  #isMisplaced(config: GroupConfig, copies: CopyCount): boolean {
    return config.members.length !== copies || this.#survey.shouldMove(config)
  }

  async #repairGroup(group: GroupMembership, copies: CopyCount): Promise<void> {
    if (isJoint(group.config) && this.#mustRollBack(group)) await this.#membership.rollBack(group)
    const config = await this.#complete(group)
    const { available, isLost } = this.#survey
    const lost = config.members.filter(isLost)
    const replaceable = lost.filter((member) => hasReplacement(available, config, group.placement, member))
    await this.#replace(group, replaceable)
    // Lost members need not be replaced if there will be fewer copies.
    const isShrinking = copies < config.members.length
    // A lost member that nothing can replace does not keep the others from moving, but more copies wait for it.
    const canMove = lost.length === 0 || isShrinking || (replaceable.length === 0 && copies === config.members.length)
    if (canMove && this.#isMisplaced(config, copies)) await this.#rearrange(group, copies)
    if (lost.length > 0 && replaceable.length === 0 && !isShrinking)
      throw new VolumeError('NoQuorum', `no node can replace ${lost.map(({ node }) => node)}`)
  }

  /** Does not wait for members that do not answer, as other groups wait for their turn. */
  #complete(groupId: GroupId): Promise<GroupConfig> {
    return this.#membership.complete(groupId, this.#options.changeMsMax, (config) => {
      const { present } = this.#survey
      const isPresent = (index: number): boolean => present.has(config.members[index]?.incarnation ?? '')
      const isAwaited = ({ incarnation }: Member): boolean =>
        isJoining(config, incarnation) && !present.has(incarnation)
      return config.members.some(isAwaited) || !isSatisfied(readQuorum(withoutChange(config)), isPresent)
    })
  }

  /**
   * Whether to roll a change back because one of its next members is lost too. If that member can be replaced, a new change
   * can replace all lost members together. With fewer copies than before, writes may even wait for the lost one.
   */
  #mustRollBack({ placement, config }: GroupMembership): boolean {
    const { available, isLost } = this.#survey
    return nextMembers(config).some((index) => {
      const member = config.members[index] as Member
      if (!isLost(member)) return false
      const current = config.sets[0] ?? []
      // Otherwise rolling back does not help if the member is a current one too and no node can replace it.
      return (
        nextMembers(config).length < current.length ||
        !current.includes(index) ||
        hasReplacement(available, config, placement, member)
      )
    })
  }

  /** Moves one step towards the wanted number of copies on ready nodes. */
  async #rearrange(groupId: GroupId, copies: CopyCount): Promise<void> {
    const begun = await this.#membership.rearrange(groupId, (config) =>
      rearrangedMembers(this.#survey.available, config, groupId.placement, copies),
    )
    if (begun !== undefined) await this.#complete(groupId)
  }

  /** Replaces lost members by present nodes: together, or one by one if there are not enough nodes for all. */
  async #replace(groupId: GroupId, lost: readonly Member[]): Promise<void> {
    const replace = async (some: readonly Member[]): Promise<void> => {
      const isPresent = ({ incarnation }: FleetNode): boolean => this.#survey.present.has(incarnation)
      await this.#membership.begin(groupId, new Map(some.map(({ node }) => [node, undefined])), isPresent)
      await this.#complete(groupId)
    }
    if (lost.length === 0) return
    try {
      await replace(lost)
    } catch (error) {
      if (!(error instanceof VolumeError) || error.code !== 'NoQuorum' || lost.length === 1) throw error
      for (const member of lost) await this.#replace(groupId, [member])
    }
  }
}

function hasReplacement(nodes: readonly FleetNode[], config: GroupConfig, placement: VolumeId, lost: Member): boolean {
  try {
    chooseReplacement(nodes, config, placement, lost)
    return true
  } catch (error) {
    if (error instanceof VolumeError && error.code === 'NoQuorum') return false
    throw error
  }
}

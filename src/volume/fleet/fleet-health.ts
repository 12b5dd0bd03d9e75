/**
 * Detects lost storage nodes and replaces them in their protection groups. Also moves segments away from nodes that are being
 * drained, and changes the number of copies of groups that do not have the wanted one. One process should run this; several
 * are safe, because every step is a compare-and-set operation.
 */
import type { NodeStatus } from '../../protocol/calls.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { type CopyCount, type GroupConfig, isJoint, type Member, nextMembers } from '../../protocol/group.ts'
import type { NodeId, VolumeId } from '../../protocol/lsn.ts'
import { gather } from '../nodes/gather.ts'
import type { VolumeDependencies } from '../reading/volume-dependencies.ts'
import { nextTask } from '../registry/cell-cache.ts'
import { readCopyCount } from './copy-count.ts'
import type { GroupId } from './fleet-records.ts'
import type { Membership } from './membership.ts'
import { OrphanPins } from './orphan-pins.ts'
import { chooseReplacement, type FleetNode, rearrangedMembers } from './placement.ts'

export interface HealthOptions {
  /** A node that does not answer for this long is lost. Longer than a restart, but short, as another node may fail. */
  readonly lostAfterMs: number
  /** The number of groups repaired in parallel. */
  readonly parallel: number
  /** A membership change that takes longer stays pending, and continues with the next run. */
  readonly changeMsMax: number
}

export const DEFAULT_HEALTH_OPTIONS: HealthOptions = { lostAfterMs: 10_000, parallel: 4, changeMsMax: 60_000 }

export interface HealthReport {
  /** The status of each node that answered. */
  readonly nodes: readonly NodeStatus[]
  /** Registered nodes that have not answered for `lostAfterMs`. */
  readonly lost: readonly NodeId[]
  readonly healed: number
  /** Groups that could not be repaired, with the reason. */
  readonly failures: readonly { readonly groupId: GroupId; readonly error: VolumeError }[]
}

export class FleetHealth {
  readonly #dependencies: VolumeDependencies
  readonly #membership: Membership
  readonly #options: HealthOptions
  /** When each incarnation last answered, or was first missing. */
  readonly #seenMs = new Map<string, number>()
  readonly #orphans: OrphanPins

  constructor(dependencies: VolumeDependencies, membership: Membership, options: Partial<HealthOptions> = {}) {
    this.#dependencies = dependencies
    this.#membership = membership
    this.#orphans = new OrphanPins(dependencies, membership.records)
    this.#options = { ...DEFAULT_HEALTH_OPTIONS, ...options }
  }

  /** Requests the status of all nodes, completes pending membership changes, and replaces lost members. */
  async heal(): Promise<HealthReport> {
    const registered = await this.#membership.records.nodes()
    const { answers } = await gather(
      registered,
      async ({ address }) => (await this.#dependencies.client.call(address, 'status', {})).value,
      () => false,
    )
    const now = this.#dependencies.clock.now()
    const present = new Set<string>()
    for (const { incarnation } of registered) if (!this.#seenMs.has(incarnation)) this.#seenMs.set(incarnation, now)
    for (const { incarnation } of answers.values()) {
      present.add(incarnation)
      this.#seenMs.set(incarnation, now)
    }
    const lostSince = (incarnation: string): boolean => {
      const seen = this.#seenMs.get(incarnation)
      return seen !== undefined && now - seen >= this.#options.lostAfterMs
    }
    const current = new Map(registered.map((node) => [node.node, node.incarnation]))
    // A node with another incarnation has lost its disk, even if it was away only briefly.
    const isLost = (member: Member): boolean =>
      !present.has(member.incarnation) &&
      (lostSince(member.incarnation) || current.get(member.node) !== member.incarnation)
    await this.#configureOutdatedMembers([...answers.values()])
    // Each of the three steps looks at all volumes.
    await nextTask(this.#dependencies)
    await this.#orphans.remove()
    await nextTask(this.#dependencies)
    const { healed, failures } = await this.#repairGroups(isLost, registered, present)
    return {
      nodes: [...answers.values()],
      lost: registered.filter((node) => lostSince(node.incarnation)).map(({ node }) => node),
      healed,
      failures,
    }
  }

  /** Configures members that missed the creation of a segment or a membership change while they were unreachable. */
  async #configureOutdatedMembers(nodes: readonly NodeStatus[]): Promise<void> {
    const known = new Map(
      nodes.map(({ incarnation, volumes }) => [
        incarnation,
        new Map(volumes.map((each) => [each.volume, each.segments])),
      ]),
    )
    for (const { volume, groupId, config } of await this.#membership.listGroups()) {
      const missed = config.members.filter(({ incarnation }) => {
        const volumes = known.get(incarnation)
        const segment = volumes?.get(volume)?.find(({ group }) => group === groupId.group)
        return volumes !== undefined && segment?.membershipEpoch !== config.epoch
      })
      if (missed.length > 0) await this.#membership.configureMembers(groupId, config, missed)
    }
  }

  async #repairGroups(
    isLost: (member: Member) => boolean,
    registered: readonly FleetNode[],
    present: ReadonlySet<string>,
  ): Promise<Pick<HealthReport, 'healed' | 'failures'>> {
    const copies = await readCopyCount(this.#dependencies.registry)
    const available = registered.filter(({ incarnation }) => present.has(incarnation))
    const draining = new Set(registered.filter(({ state }) => state === 'draining').map(({ node }) => node))
    const isMisplaced = ({ members }: GroupConfig): boolean =>
      members.length !== copies || members.some(({ node }) => draining.has(node))
    const queue = await this.#membership.findGroups(
      (config) => isJoint(config) || config.members.some(isLost) || isMisplaced(config),
    )
    const failures: { groupId: GroupId; error: VolumeError }[] = []
    let healed = 0
    const work = async (): Promise<void> => {
      for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
        const group = next
        try {
          if (isJoint(group.config) && this.#mustRollBack(group, isLost, registered, present))
            await this.#membership.rollBack(group)
          const config = await this.#membership.complete(group, this.#options.changeMsMax)
          const lost = config.members.filter(isLost)
          await this.#replace(
            group,
            lost.filter((member) => hasReplacement(available, config, group.placement, member)),
            present,
          )
          // Lost members need not be replaced if there will be fewer copies.
          if (isMisplaced(config) && (lost.length === 0 || copies < config.members.length))
            await this.#rearrange(group, available, copies)
          else if (lost.length > 0 && !lost.some((each) => hasReplacement(available, config, group.placement, each)))
            throw new VolumeError('NoQuorum', `no node can replace ${lost.map(({ node }) => node)}`)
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

  /**
   * Whether to roll a change back because one of its next members is lost too. If that member can be replaced, a new change
   * can replace all lost members together. With fewer copies than before, writes may even wait for the lost one.
   */
  #mustRollBack(
    { placement, config }: GroupId & { readonly config: GroupConfig },
    isLost: (member: Member) => boolean,
    registered: readonly FleetNode[],
    present: ReadonlySet<string>,
  ): boolean {
    const available = registered.filter(({ incarnation }) => present.has(incarnation))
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
  async #rearrange(groupId: GroupId, available: readonly FleetNode[], copies: CopyCount): Promise<void> {
    const begun = await this.#membership.rearrange(groupId, (config) =>
      rearrangedMembers(available, config, groupId.placement, copies),
    )
    if (begun !== undefined) await this.#membership.complete(groupId, this.#options.changeMsMax)
  }

  /** Replaces lost members by present nodes: together, or one by one if there are not enough nodes for all. */
  async #replace(groupId: GroupId, lost: readonly Member[], present: ReadonlySet<string>): Promise<void> {
    const { changeMsMax } = this.#options
    const replace = (some: readonly Member[]): Promise<unknown> =>
      this.#membership.replace(groupId, new Map(some.map(({ node }) => [node, undefined])), changeMsMax, (node) =>
        present.has(node.incarnation),
      )
    if (lost.length === 0) return
    try {
      await replace(lost)
    } catch (error) {
      if (!(error instanceof VolumeError) || error.code !== 'NoQuorum' || lost.length === 1) throw error
      for (const member of lost) await this.#replace(groupId, [member], present)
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

/**
 * The membership of a protection group: the nodes of its segments, and its quorums. A group has one, three or six copies.
 *
 * A change takes two steps, each with a new membership epoch. In the first, the current and the next members count together
 * (a joint configuration); the second leaves one of the two sets. So a change can be rolled back until it ends (SIGMOD 2018,
 * section 4.1). The two sets may have different numbers of copies.
 */
import { invariant, VolumeError } from './errors.ts'
import type { GroupIndex, NodeId } from './lsn.ts'
import { allOf, anyOf, atLeast, dual, member, type Quorum } from './quorum.ts'

export type SegmentKind = 'full' | 'tail'

export interface Member {
  readonly node: NodeId
  /** A random ID, generated when the node's disk was formatted: a node with a new disk is a different member. */
  readonly incarnation: string
  readonly zone: string
  /** A full segment holds log and blocks, a tail segment only the log (SIGMOD 2018, section 4.2). */
  readonly kind: SegmentKind
  /** `host:port` */
  readonly address: string
}

export interface GroupConfig {
  readonly group: GroupIndex
  /** The membership epoch, from 1. */
  readonly epoch: number
  /** The members of all sets. */
  readonly members: readonly Member[]
  /** Sets of member indexes: one, or two during a change, the current one first. Each has 1, 3 or 6 members. */
  readonly sets: readonly (readonly number[])[]
}

/** How many copies of a protection group there may be. */
export const COPY_COUNTS = [1, 3, 6] as const
export type CopyCount = (typeof COPY_COUNTS)[number]

interface CopyRules {
  readonly zones: number
  /** The segments in each zone. */
  readonly kinds: readonly SegmentKind[]
  /** The number of copies that a write needs. */
  readonly writeCopies: number
}

const RULES: Readonly<Record<CopyCount, CopyRules>> = {
  1: { zones: 1, kinds: ['full'], writeCopies: 1 },
  3: { zones: 3, kinds: ['full'], writeCopies: 2 },
  6: { zones: 3, kinds: ['full', 'tail'], writeCopies: 4 },
}

export const isCopyCount = (count: number): count is CopyCount => Object.hasOwn(RULES, count)

/** @throws VolumeError `BadRequest` */
export function copyRules(count: number): CopyRules {
  if (isCopyCount(count)) return RULES[count]
  throw new VolumeError('BadRequest', `a protection group has 1, 3 or 6 members, not ${count}`)
}

function writeQuorumOfSet(config: GroupConfig, set: readonly number[]): Quorum {
  const full = set.filter((index) => config.members[index]?.kind === 'full')
  return anyOf([atLeast(copyRules(set.length).writeCopies, set.map(member)), allOf(full.map(member))])
}

/** The write quorum: 4 of 6 or all full members, 2 of 3, or the only one. During a membership change, every set needs one. */
export const writeQuorum = (config: GroupConfig): Quorum =>
  allOf(config.sets.map((set) => writeQuorumOfSet(config, set)))

/** The configuration as if there were no pending change. */
export const withoutChange = (config: GroupConfig): GroupConfig => ({ ...config, sets: config.sets.slice(0, 1) })

/**
 * Needs in any set 3 of 6 including a full member, 2 of 3, or the only member.
 *
 * During a change, the next members may lack records that were acknowledged before it. New members count only when they have
 * proved that they have all of them, but current members count at once. So if there will be fewer copies, the next members are
 * no read quorum yet: they could all be current members that are behind.
 *
 * This holds for answers with the epoch of `config`. Callers that accept others need a read quorum `withoutChange`: a new
 * member may answer from a segment that it had before an earlier removal.
 */
export function readQuorum(config: GroupConfig): Quorum {
  const [current = []] = config.sets
  const isShrinking = nextMembers(config).length < current.length
  return dual(writeQuorum(isShrinking ? withoutChange(config) : config))
}

export const isJoint = (config: GroupConfig): boolean => config.sets.length > 1

/** Whether a member is only among the next members. */
export const isJoining = ({ members, sets: [current = []] }: GroupConfig, incarnation: string): boolean =>
  current.every((index) => members[index]?.incarnation !== incarnation)

/** The members after the current change is completed; without a change, the current members. */
export function nextMembers(config: GroupConfig): readonly number[] {
  const set = config.sets.at(-1)
  invariant(set !== undefined, 'a protection group has no members')
  return set
}

/**
 * @throws VolumeError `BadRequest` unless these are different nodes: one; one in each of three zones; or two in each of three
 *   zones, one of the two full
 */
export function checkSet(members: readonly Member[]): void {
  const problem = setProblem(members)
  if (problem !== undefined) throw new VolumeError('BadRequest', problem)
}

function setProblem(members: readonly Member[]): string | undefined {
  const { zones, kinds } = copyRules(members.length)
  if (new Set(members.map((m) => m.node)).size !== members.length)
    return 'a node can hold only one segment of a protection group'
  const kindsByZone = new Map<string, SegmentKind[]>()
  for (const m of members) kindsByZone.set(m.zone, [...(kindsByZone.get(m.zone) ?? []), m.kind].sort())
  if (kindsByZone.size === zones && [...kindsByZone.values()].every((found) => `${found}` === `${kinds}`))
    return undefined
  return `${members.length} copies of a protection group need ${zones} zones with these segments: ${kinds.join(', ')}`
}

/** The first configuration of a group, with membership epoch 1. */
export function newGroup(group: GroupIndex, members: readonly Member[]): GroupConfig {
  checkSet(members)
  return { group, epoch: 1, members, sets: [members.map((_, index) => index)] }
}

/**
 * The first step of a change that replaces members: the current and the next members together.
 * @param replacements new members by the replaced node
 */
export function beginChange(config: GroupConfig, replacements: ReadonlyMap<NodeId, Member>): GroupConfig {
  const present = config.sets[0] as readonly number[]
  const next = present.map((index) => {
    const current = config.members[index] as Member
    return replacements.get(current.node) ?? current
  })
  return beginChangeTo(config, next)
}

/** The first step of a change to any other valid set, which may have another number of copies. */
export function beginChangeTo(config: GroupConfig, next: readonly Member[]): GroupConfig {
  if (isJoint(config))
    throw new VolumeError('Conflict', `the membership of group ${config.group} is already being changed`)
  checkSet(next)
  const present = config.sets[0] as readonly number[]
  const members = [...config.members]
  const indexes = next.map((wanted) => {
    const index = config.members.findIndex(
      ({ node, incarnation }) => node === wanted.node && incarnation === wanted.incarnation,
    )
    if (index < 0) return members.push(wanted) - 1
    if (config.members[index]?.kind !== wanted.kind)
      throw new VolumeError('BadRequest', `node ${wanted.node} has a segment of the other kind`)
    return index
  })
  if (indexes.length === present.length && indexes.every((index) => present.includes(index)))
    throw new VolumeError('BadRequest', 'no member to replace')
  return { group: config.group, epoch: config.epoch + 1, members, sets: [present, indexes] }
}

/** The same members with a new epoch, so that a process about to end the change must check its state again. */
export const renewEpoch = (config: GroupConfig): GroupConfig => ({ ...config, epoch: config.epoch + 1 })

/** The second step of a change: forward to the next members, or back to the current ones. */
export function endChange(config: GroupConfig, direction: 'forward' | 'back'): GroupConfig {
  if (!isJoint(config))
    throw new VolumeError('Conflict', `the membership of group ${config.group} is not being changed`)
  const set = direction === 'forward' ? nextMembers(config) : (config.sets[0] as readonly number[])
  const members = set.map((index) => config.members[index] as Member)
  return { group: config.group, epoch: config.epoch + 1, members, sets: [members.map((_, index) => index)] }
}

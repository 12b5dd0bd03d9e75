/** Chooses the nodes of a protection group, in the zones that its number of copies requires. Pure functions. */
import { crc32 } from 'node:zlib'
import { VolumeError } from '../../protocol/errors.ts'
import {
  type CopyCount,
  checkSet,
  copyRules,
  type GroupConfig,
  type Member,
  type SegmentKind,
} from '../../protocol/group.ts'
import type { GroupIndex, VolumeId } from '../../protocol/lsn.ts'
import type { FleetNode } from '../records/fleet-nodes.ts'

/**
 * Mixes all bits of a number (the finalizer of murmur3). A crc alone is not enough: the crcs of two texts with the same
 * end differ by the same bits for any beginning, so some nodes would never rank first.
 */
function mixBits(n: number): number {
  let h = n
  h = Math.imul(h ^ (h >>> 16), 0x85eb_ca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2_ae35)
  return (h ^ (h >>> 16)) >>> 0
}

/**
 * A node's rank for a group (rendezvous hashing): groups are spread evenly over nodes, and adding a node changes few
 * choices.
 */
const rank = (node: FleetNode, placement: VolumeId, group: GroupIndex): number =>
  mixBits(crc32(`${placement}/${group}/${node.node}/${node.incarnation}`))

const memberOf = ({ node, incarnation, zone, address }: FleetNode, kind: SegmentKind): Member => ({
  node,
  incarnation,
  zone,
  kind,
  address,
})

/** The first of `candidates` that shares no machine with `others`, or else the first of all. */
const preferOtherMachine = (candidates: readonly FleetNode[], others: readonly FleetNode[]): FleetNode | undefined =>
  candidates.find(({ machine }) => others.every((other) => other.machine !== machine)) ?? candidates[0]

const nodesOf = (nodes: readonly FleetNode[], members: readonly Member[]): FleetNode[] =>
  nodes.filter((each) =>
    members.some(({ node, incarnation }) => node === each.node && incarnation === each.incarnation),
  )

/** @throws VolumeError `NoQuorum` unless there are enough zones with a ready node for each of their copies */
export function chooseMembers(
  nodes: readonly FleetNode[],
  placement: VolumeId,
  group: GroupIndex,
  copies: CopyCount,
): Member[] {
  const { zones: zoneCount, kinds } = copyRules(copies)
  const zones = new Map<string, FleetNode[]>()
  for (const node of nodes) if (node.state === 'ready') zones.set(node.zone, [...(zones.get(node.zone) ?? []), node])
  const usable = [...zones].filter(([, ready]) => ready.length >= kinds.length).sort(([a], [b]) => (a < b ? -1 : 1))
  if (usable.length < zoneCount)
    throw new VolumeError(
      'NoQuorum',
      `${copies} copies need ${zoneCount} zones with ${kinds.length} ready nodes each; ${usable.length} zones have them`,
    )
  const members = usable.slice(0, zoneCount).flatMap(([, candidates]) => {
    const byRank = (a: FleetNode, b: FleetNode): number => rank(a, placement, group) - rank(b, placement, group)
    return membersInZone(candidates, [], kinds, byRank) ?? []
  })
  checkSet(members)
  return members
}

/**
 * Chooses a replacement for a member: a node of the same zone that is not in the group, on another machine than the zone's
 * other member if possible.
 * @throws VolumeError `NoQuorum` when there is none
 */
export function chooseReplacement(
  nodes: readonly FleetNode[],
  config: GroupConfig,
  placement: VolumeId,
  lost: Member,
): Member {
  const taken = new Set(config.members.filter((m) => m !== lost).map((m) => m.node))
  const candidates = nodes
    .filter((n) => n.state === 'ready' && n.zone === lost.zone && !taken.has(n.node))
    // A node can replace itself only with a new disk.
    .filter((n) => n.incarnation !== lost.incarnation)
    .toSorted((a, b) => rank(a, placement, config.group) - rank(b, placement, config.group))
  const others = config.members.filter((m) => m !== lost && m.zone === lost.zone)
  const best = preferOtherMachine(candidates, nodesOf(nodes, others))
  if (best === undefined)
    throw new VolumeError('NoQuorum', `zone ${lost.zone} has no node that can replace ${lost.node}`)
  return memberOf(best, lost.kind)
}

/** Whether the two members of a zone are on one machine, although another one could take one of them. */
function shareMachine(ready: readonly FleetNode[], members: readonly Member[]): boolean {
  const [first, second] = nodesOf(ready, members)
  if (second === undefined || first?.machine !== second.machine) return false
  return ready.some(({ machine }) => machine !== second.machine)
}

/** Returns a test for groups that `rearrangedMembers` would spread over more machines. @param nodes the nodes that answer */
export function crowdedGroups(nodes: readonly FleetNode[]): (config: GroupConfig) => boolean {
  const ready = nodes.filter(({ state }) => state === 'ready')
  const zones = [...Map.groupBy(ready, ({ zone }) => zone).values()].filter(
    (inZone) => new Set(inZone.map(({ machine }) => machine)).size > 1,
  )
  return ({ members }) => zones.some((inZone) => shareMachine(inZone, members))
}

/** The members in a zone, one of each kind, on different machines if possible; undefined without enough nodes. */
function membersInZone(
  nodes: readonly FleetNode[],
  current: readonly Member[],
  kinds: readonly SegmentKind[],
  byRank: (a: FleetNode, b: FleetNode) => number,
): Member[] | undefined {
  // Of two members on one machine the tail moves, as it has no blocks.
  const stays = (member: Member): boolean =>
    kinds.includes(member.kind) &&
    nodesOf(nodes, [member]).length > 0 &&
    !(member.kind === 'tail' && shareMachine(nodes, current))
  const chosen = nodesOf(nodes, current.filter(stays))
  const free = nodes.filter(({ node }) => !current.some((member) => member.node === node)).toSorted(byRank)
  const members = kinds.flatMap((kind) => {
    const held = current.find((member) => member.kind === kind)
    if (held !== undefined && stays(held)) return [held]
    const node = preferOtherMachine(
      free.filter((each) => !chosen.includes(each)),
      chosen,
    )
    if (node === undefined) return held === undefined ? [] : [held]
    chosen.push(node)
    return [memberOf(node, kind)]
  })
  return members.length === kinds.length ? members : undefined
}

/**
 * The members that a group should have instead of its current ones, because the number of copies has changed, members are on
 * nodes that are not ready, or two share a machine needlessly. All others stay. A node that has to hold a segment of the other
 * kind gets it with a second change, when it is no longer a member.
 * @param nodes the nodes that answer
 * @returns undefined if nothing has to change, or no other node can take a segment
 * @throws VolumeError `NoQuorum` when too few nodes answer for the number of copies
 */
export function rearrangedMembers(
  nodes: readonly FleetNode[],
  config: GroupConfig,
  placement: VolumeId,
  copies: CopyCount,
): readonly Member[] | undefined {
  const { zones: zoneCount, kinds } = copyRules(copies)
  const ready = nodes.filter(({ state }) => state === 'ready')
  const byRank = (a: FleetNode, b: FleetNode): number =>
    rank(a, placement, config.group) - rank(b, placement, config.group)
  const names = [...new Set([...ready, ...config.members].map(({ zone }) => zone))].sort()
  const zones = names.flatMap((zone) => {
    const inZone = ready.filter((node) => node.zone === zone)
    const current = config.members.filter((member) => member.zone === zone)
    const members = membersInZone(inZone, current, kinds, byRank)
    return members === undefined ? [] : [{ members, readyNodes: inZone.length }]
  })
  if (zones.length < zoneCount)
    throw new VolumeError('NoQuorum', `${copies} copies need ${zoneCount} zones with ${kinds.length} ready nodes each`)
  // A change to fewer copies needs all of them, and writes would wait for the only one from its beginning.
  const isMissed = (member: Member): boolean =>
    copies < config.members.length && !nodes.some(({ incarnation }) => incarnation === member.incarnation)
  // Zones whose nodes are being drained come last. The sorts are stable.
  const next = zones
    .toSorted((a, b) => Number(a.members.some(isMissed)) - Number(b.members.some(isMissed)))
    .toSorted((a, b) => Number(b.readyNodes > 0) - Number(a.readyNodes > 0))
    .slice(0, zoneCount)
    .flatMap(({ members }) => members)
  const missed = next.find(isMissed)
  if (missed !== undefined)
    throw new VolumeError('NoQuorum', `node ${missed.node} must respond before the other copies are removed`)
  const isSame = next.length === config.members.length && next.every((member) => config.members.includes(member))
  return isSame ? undefined : next
}

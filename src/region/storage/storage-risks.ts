/** The effect of losing or removing a machine, from the present members of all protection groups. Pure. */
import { type GroupConfig, readQuorum, withoutChange, writeQuorum } from '../../protocol/group.ts'
import { isSatisfied } from '../../protocol/quorum.ts'
import type { CopyProblem, UnreadyCopy } from '../../volume/fleet/copy-survey.ts'

export interface PlacedNode {
  readonly node: string
  readonly machine: string
  /** The present disk of the node. Segments of an earlier one are gone. */
  readonly incarnation?: string
  /** Whether it can be used now. */
  readonly isReachable: boolean
}

export interface CheckedGroup {
  readonly config: GroupConfig
  /** The disks whose copies cannot acknowledge a write now. They still have their data. */
  readonly unready: ReadonlySet<string>
}

/**
 * - `none`: all volumes can be read and written.
 * - `stops-writes`: no data is lost, but some volume has no write quorum until other copies have caught up.
 * - `loses-data`: some volume has no read quorum, so acknowledged changes may exist on no remaining node.
 */
export type LossEffect = 'none' | 'stops-writes' | 'loses-data'

export interface MachineStorage {
  readonly machine: string
  /** The storage nodes on it, planned and discarded ones too. A drain is complete when there are none. */
  readonly nodes: readonly string[]
  /** The copies of protection groups on them. */
  readonly copies: number
  /** The effect of losing it now, in addition to the copies that cannot be used already. */
  readonly loss: LossEffect
}

export function describeMachineStorage(
  machine: string,
  nodes: readonly PlacedNode[],
  groups: readonly CheckedGroup[],
): MachineStorage {
  const own = nodes.filter((each) => each.machine === machine)
  const disksOf = (some: readonly PlacedNode[]) => new Set(some.map(({ incarnation }) => incarnation))
  const ownDisks = disksOf(own)
  const otherDisks = disksOf(nodes.filter((each) => each.machine !== machine && each.isReachable))
  let copies = 0
  let loss: LossEffect = 'none'
  for (const { config, unready } of groups) {
    const held = config.members.filter(({ incarnation }) => ownDisks.has(incarnation)).length
    if (held === 0) continue
    copies += held
    const remains = (index: number): boolean => otherDisks.has(config.members[index]?.incarnation)
    const acknowledges = (index: number): boolean =>
      remains(index) && !unready.has(config.members[index]?.incarnation ?? '')
    // Members that are joining may have nothing yet.
    if (!isSatisfied(readQuorum(withoutChange(config)), remains)) loss = 'loses-data'
    else if (loss === 'none' && !isSatisfied(writeQuorum(config), acknowledges)) loss = 'stops-writes'
  }
  return { machine, nodes: own.map(({ node }) => node), copies, loss }
}

const CAUSES: Readonly<Record<Exclude<CopyProblem, 'unreachable'>, string>> = {
  full: 'have no disk space',
  overloaded: 'are overloaded',
  missing: 'are missing or lack their key',
  suspect: 'are being repaired',
  behind: 'are behind',
}

/** Returns the warning for `status`; null when storage survives the loss of any one machine. */
export function lossWarning(machines: readonly MachineStorage[], unready: readonly UnreadyCopy[]): string | null {
  const sentence = (loss: LossEffect, effect: string): string[] => {
    const names = machines.filter((each) => each.loss === loss).map(({ machine }) => machine)
    return names.length === 0 ? [] : [`losing ${names.join(' or ')} ${effect}`]
  }
  const sentences = [...sentence('loses-data', 'could lose data'), ...sentence('stops-writes', 'would stop writes')]
  if (sentences.length === 0) return null
  for (const [problem, copies] of Map.groupBy(unready, (copy) => copy.problem)) {
    const nodes = [...new Set(copies.map(({ member }) => member.node))].sort()
    if (problem !== 'unreachable') sentences.push(`copies on ${nodes.join(', ')} ${CAUSES[problem]}`)
  }
  return sentences.join('; ')
}

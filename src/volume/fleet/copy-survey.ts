/** Judges from the status of the nodes which copies could acknowledge a write now, and how far the others are behind. Pure. */

import type { NodeStatus, SegmentReport } from '../../protocol/calls.ts'
import type { Member } from '../../protocol/group.ts'
import { type Lsn, maxLsn, minLsn, type VolumeId, ZERO_LSN } from '../../protocol/lsn.ts'
import { findReport } from '../../protocol/segment-reports.ts'
import { bytesBetween, cutBack } from '../../protocol/truncation.ts'
import type { GroupId, VolumeGroup } from './fleet-records.ts'

/**
 * Why a copy cannot acknowledge a write. `missing`: the node has no segment, or lacks the volume's key. `behind`: it lacks log
 * that another copy had at the previous survey.
 */
export type CopyProblem = 'unreachable' | 'full' | 'overloaded' | 'missing' | 'suspect' | 'behind'

export interface UnreadyCopy {
  readonly volume: VolumeId
  readonly groupId: GroupId
  readonly member: Member
  readonly problem: CopyProblem
  /** The volume's log above the copy's SCL, with that of other groups. Null if the SCL is unknown. */
  readonly lagBytes: number | null
  /** The time for which it has had a problem. */
  readonly unreadyMs: number
}

/** The unready copies of one node. */
export interface NodeLag {
  readonly node: string
  readonly copies: readonly UnreadyCopy[]
  /** The sum over volumes; null if the node did not answer. */
  readonly lagBytes: number | null
  readonly unreadyMs: number
}

function problemOf(node: NodeStatus | undefined, report: SegmentReport | undefined): CopyProblem | undefined {
  if (node === undefined) return 'unreachable'
  if (node.state === 'full') return 'full'
  if (node.isOverloaded === true) return 'overloaded'
  if (report === undefined) return 'missing'
  return report.suspect ? 'suspect' : undefined
}

export class CopySurvey {
  /** The end of each group's log at the previous survey. Copies that keep up with writes differ at any moment, but have this. */
  #ends = new Map<string, Lsn>()
  #sinceMs = new Map<string, number>()

  /** @param nodes those that have answered */
  update(groups: readonly VolumeGroup[], nodes: readonly NodeStatus[], nowMs: number): UnreadyCopy[] {
    const byDisk = new Map(
      nodes.map((node) => [
        node.incarnation,
        { node, volumes: new Map(node.volumes.map((each) => [each.volume, each])) },
      ]),
    )
    const ends = new Map<string, Lsn>()
    const sinceMs = new Map<string, number>()
    const unready: UnreadyCopy[] = []
    for (const { volume, groupId, config, truncations } of groups) {
      const copies = config.members.map((member) => {
        const found = byDisk.get(member.incarnation)
        const report = findReport(found?.volumes.get(volume)?.segments, config.group)
        return { member, scl: report && cutBack(truncations, report.scl), problem: problemOf(found?.node, report) }
      })
      const end = copies.reduce((highest, { scl }) => maxLsn(highest, scl ?? ZERO_LSN), ZERO_LSN)
      const key = `${volume} ${config.group}`
      const needed = minLsn(end, this.#ends.get(key) ?? end)
      ends.set(key, end)
      // The volume is newer than the answers, or its key is disabled: then no copy is worse than another.
      const isNowhere = copies.every(({ scl }) => scl === undefined)
      for (const { member, scl, ...copy } of copies) {
        const problem = copy.problem ?? (scl !== undefined && scl < needed ? 'behind' : undefined)
        if (problem === undefined || (problem === 'missing' && isNowhere)) continue
        const since = this.#sinceMs.get(`${key} ${member.incarnation}`) ?? nowMs
        sinceMs.set(`${key} ${member.incarnation}`, since)
        const lagBytes = scl === undefined ? null : bytesBetween(truncations, scl, end)
        unready.push({ volume, groupId, member, problem, lagBytes, unreadyMs: nowMs - since })
      }
    }
    this.#ends = ends
    this.#sinceMs = sinceMs
    return unready
  }
}

/** @param answered the names of the nodes that have answered. Others are only listed if they have copies */
export function lagByNode(unready: readonly UnreadyCopy[], answered: readonly string[]): NodeLag[] {
  const byNode = Map.groupBy(unready, ({ member }): string => member.node)
  const highest = (numbers: readonly number[]): number => numbers.reduce((a, b) => Math.max(a, b), 0)
  return [...new Set([...answered, ...byNode.keys()])].map((node) => {
    const copies = byNode.get(node) ?? []
    let lagBytes = 0
    for (const ofVolume of Map.groupBy(copies, ({ volume }) => volume).values())
      lagBytes += highest(ofVolume.map((copy) => copy.lagBytes ?? 0))
    const unreadyMs = highest(copies.map((copy) => copy.unreadyMs))
    return { node, copies, lagBytes: answered.includes(node) ? lagBytes : null, unreadyMs }
  })
}

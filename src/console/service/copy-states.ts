/** Derives the state of a volume's copies from what its storage nodes report. Pure. */

import type { SegmentReport } from '../../protocol/calls.ts'
import { type GroupConfig, type Member, writeQuorum } from '../../protocol/group.ts'
import { isSatisfied } from '../../protocol/quorum.ts'
import { findReport } from '../../protocol/segment-reports.ts'
import type { CopyState } from '../protocol/borealis-api.ts'

/** Nodes answer at slightly different times, so a smaller distance is only log on its way. */
const LAG_BYTES_MAX = 4 << 20

const WORST_FIRST: readonly CopyState[] = ['missing', 'repairing', 'behind', 'current']

export interface NodeCopy extends Pick<Member, 'node' | 'zone' | 'kind'> {
  readonly state: CopyState
  readonly lagBytes: number
}

export interface CopyStates {
  readonly copies: readonly NodeCopy[]
  readonly hasWriteQuorum: boolean
}

function stateOf(report: SegmentReport | undefined, lagBytes: number): CopyState {
  if (report === undefined) return 'missing'
  if (report.suspect || report.whole === false || report.damagedBlocks > 0) return 'repairing'
  return lagBytes > LAG_BYTES_MAX ? 'behind' : 'current'
}

/** @param segments the reports of the nodes that have answered, by their addresses */
export function copyStates(
  groups: readonly GroupConfig[],
  segments: ReadonlyMap<string, readonly SegmentReport[]>,
): CopyStates {
  const byNode = new Map<string, NodeCopy>()
  let hasWriteQuorum = true
  for (const config of groups) {
    const reports = config.members.map(({ address, incarnation }) => {
      const report = findReport(segments.get(address), config.group)
      return report?.incarnation === incarnation ? report : undefined
    })
    hasWriteQuorum &&= isSatisfied(writeQuorum(config), (index) => reports[index]?.suspect === false)
    const end = Math.max(0, ...reports.map((report) => report?.scl ?? 0))
    for (const [index, { node, zone, kind }] of config.members.entries()) {
      const lagBytes = end - (reports[index]?.scl ?? end)
      const known = byNode.get(node)
      const states = [stateOf(reports[index], lagBytes), known?.state]
      byNode.set(node, {
        node,
        zone,
        kind: known?.kind === 'full' ? 'full' : kind,
        state: WORST_FIRST.find((state) => states.includes(state)) ?? 'missing',
        lagBytes: Math.max(lagBytes, known?.lagBytes ?? 0),
      })
    }
  }
  return { copies: [...byNode.values()].sort((a, b) => a.node.localeCompare(b.node)), hasWriteQuorum }
}

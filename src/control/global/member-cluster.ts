/** Translates between the plan of a global cluster and the record of its member: the state of the data, and the actions on it. */

import type { SourcePoint, Takeover } from '../../backup/secondary/piece-source.ts'
import { isReceiving } from '../../cluster/decisions/secondary.ts'
import { handoverOf } from '../../cluster/global-clusters/changes.ts'
import type { ClusterData, MemberAction } from '../../cluster/global-clusters/member-plan.ts'
import type { SecondaryCommands } from '../../jobs/secondaries/secondary-commands.ts'
import { lsn, volumeId } from '../../protocol/lsn.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import type { RegionSource } from '../../records/clusters/secondary.ts'
import { refuse } from '../../records/control-plane-error.ts'
import type { Continuation, GlobalMember, GlobalRecord, Position } from '../../records/global/global-records.ts'

/** @param timeMs the source's clock at that point; 0 if it is not known */
const formatPosition = (point: SourcePoint, timeMs = 0): Position =>
  `${point.volume}:${point.lsn}:${Math.floor(timeMs)}`

/** @returns undefined if it is malformed, which costs a complete copy */
export function parsePosition(position: Position): (SourcePoint & { readonly timeMs: number }) | undefined {
  const [, volume, at, timeMs] = /^(\d{1,10}):(\d{1,15}):(\d{1,15})$/.exec(position) ?? []
  if (volume === undefined) return undefined
  return { volume: volumeId(Number(volume)), lsn: lsn(Number(at)), timeMs: Number(timeMs) }
}

function takeoverOf(term: number, continuation: Continuation | null): Takeover | null {
  const [from, to] = continuation === null ? [] : [parsePosition(continuation.from), parsePosition(continuation.to)]
  if (from === undefined || to === undefined) return null
  const point = ({ volume, lsn }: SourcePoint): SourcePoint => ({ volume, lsn })
  return { term, from: point(from), to: point(to), timeMs: from.timeMs }
}

export function clusterData(
  cluster: ClusterRecord | undefined,
  { role }: GlobalMember,
  isMember: boolean,
): ClusterData {
  if (cluster === undefined || cluster.stage === 'deleting') return { is: 'absent' }
  const { secondary, takeover, hasData } = cluster
  if (secondary === undefined) {
    // A promotion records where the following has ended, and opens the cluster in the same transaction.
    if (isMember && role.is === 'promoting' && takeover !== undefined)
      return {
        is: 'stopped',
        end: formatPosition(takeover.to),
        applied: formatPosition(takeover.from, takeover.timeMs),
      }
    return { is: 'writable' }
  }
  const { state, source } = secondary
  if (state.is === 'stopped') return { is: 'stopped', end: formatPosition(state.end), applied: null }
  if (state.is === 'stopping' || state.is === 'promoting') return { is: 'changing' }
  // A removed member must not be released before it has rejoined, which leaves it with data.
  if (state.is === 'rejoining' && !isMember) return { is: 'changing' }
  const term = { number: secondary.term, primary: source.clusterId }
  return { is: 'following', term, hasData: hasData && state.is !== 'rejoining' }
}

/** @param id that of a member. If it was removed, no region will serve the source */
function sourceOf({ members }: GlobalRecord, self: GlobalMember, id: string): RegionSource {
  return { kind: 'region', region: (members.find((each) => each.id === id) ?? self).region, clusterId: id }
}

export interface MemberState {
  readonly global: GlobalRecord
  readonly self: GlobalMember
  readonly cluster: ClusterRecord
}

/** Begins an action, unless the cluster carries out an earlier one. @throws ControlPlaneError `ClusterState` */
export function carryOut(
  action: MemberAction,
  { global, self, cluster }: MemberState,
  commands: SecondaryCommands,
): void {
  const { name, secondary } = cluster
  const { number, primary } = global.term ?? self.role.term
  const isStillPrimary = self.role.is === 'primary' && self.role.term.number === secondary?.term
  if (action.do === 'open') commands.cancel(name, !isStillPrimary)
  else if (action.do === 'follow') {
    const { term, continuation } = action
    commands.follow(name, sourceOf(global, self, term.primary), term.number, takeoverOf(term.number, continuation))
  } else if (secondary === undefined) {
    // The target of a switchover would continue the replication that this data came with.
    if (self.role.is === 'primary' && cluster.detachment?.is === 'pending')
      refuse('ClusterState', `DB cluster ${name} has not been started with its present data: it needs a writer first.`)
    commands.stopWriting(name, sourceOf(global, self, handoverOf(global)?.to ?? primary), number)
  } else if (isReceiving(secondary.state))
    commands.promote(name, number, null, primary === self.id && global.term?.cause === 'switchover')
}

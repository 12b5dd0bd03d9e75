/**
 * Readers that have nearly used up their space on the local disk (`overlay-limit.ts`) are restarted with a new view of the
 * volume. A restart ends their sessions, so it is postponed: one reader of a cluster at a time is drained. It gets no new
 * connections through the cluster's endpoints, and is restarted when its last session has ended. A reader without any space
 * left is restarted with its sessions, as soon as the previous one is back. Pure.
 */
import type { ClusterRecord, InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { isAvailable, type Observation } from './availability.ts'

export interface ClusterMembers extends Observation {
  readonly cluster: Pick<ClusterRecord, 'writer' | 'dsql'>
  readonly instances: readonly InstanceRecord[]
}

/** All readers of a cluster fill up at the same rate, as they replay the same log. @returns undefined: none is drained now */
export function drainingReader(members: ClusterMembers): string | undefined {
  const { cluster, instances, seen } = members
  const readers = instances.filter(({ name, stage }) => name !== cluster.writer && stage === 'live')
  // Unlike readers, the processors of a DSQL cluster have no writer that could take their clients.
  const isAwaited = ({ reason }: InstanceRecord): boolean => reason === 'rebuilt' || cluster.dsql !== undefined
  if (readers.some((each) => isAwaited(each) && !isAvailable(each, members))) return undefined
  const due = readers.flatMap((each) => {
    const report = isAvailable(each, members) ? seen.get(each.name)?.report : null
    return report == null || report.rebuild === null || report.rebuildWhen === 'at-once' ? [] : [report]
  })
  return (due.find(({ rebuildWhen }) => rebuildWhen === 'in-turn') ?? due[0])?.name
}

/** Whether a reader that needs a restart continues to run for now. */
export function isRenewalPostponed(reader: string, members: ClusterMembers): boolean {
  const report = members.seen.get(reader)?.report
  if (report == null || report.rebuildWhen === 'at-once') return false
  const hasSessions = report.rebuildWhen === 'without-sessions' && report.connections !== 0
  return hasSessions || drainingReader(members) !== reader
}

/**
 * A reader that has outlived a crash or a failover can only be promoted in place after a restart (docs/spec/promotion.md). If it is
 * the one to take over, its writer keeps checkpoints short, which costs a busy one much of its throughput. Pure.
 */
import type { InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { isAvailable } from './availability.ts'
import type { ClusterState } from './cluster-state.ts'
import { isInMaintenance } from './maintenance.ts'
import { successorOf } from './promotion.ts'

/** A shorter burst of writes is not worth the reader's sessions. */
const SESSIONS_KEPT_MS = 300_000

/** Returns why a reader is restarted for its writer's sake; undefined if it is not, or not yet. */
export function divergedSuccessorReason(reader: InstanceRecord, state: ClusterState): string | undefined {
  const { cluster, instances, seen } = state
  const report = seen.get(reader.name)?.report
  const busyMs = seen.get(cluster.writer ?? '')?.report?.shortCheckpointsMs
  if (report?.promotion !== 'diverged' || busyMs === undefined) return undefined
  if (report.connections !== 0 && busyMs < SESSIONS_KEPT_MS) return undefined
  const isSteady = cluster.failover === null && instances.every((each) => isAvailable(each, state))
  const readers = instances.filter(({ name }) => name !== cluster.writer)
  return isSteady && !isInMaintenance(reader, state) && successorOf(readers, seen) === reader.name
    ? 'it could not be promoted in place, so its busy writer had to checkpoint often'
    : undefined
}

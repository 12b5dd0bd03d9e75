/** The instances that maintenance mode exempts from automatic failovers, moves and rebuilds. Pure. */
import type { ObservedMachine } from '../../host/interface/observed-machine.ts'
import { type InstanceRecord, machineOf } from '../../records/clusters/cluster-records.ts'
import type { ClusterState } from './cluster-state.ts'

/**
 * Whether an instance stays where it is, and keeps its role, although it fails. Requested work continues: deletions, and the
 * temporary clusters of jobs. So does a failover that has begun, as users cannot request another one until it is complete.
 */
export function isInMaintenance(
  instance: InstanceRecord,
  { cluster, machines }: Pick<ClusterState, 'cluster' | 'machines'>,
): boolean {
  if (machines.find(({ name }) => name === machineOf(instance))?.maintenance === undefined) return false
  const isBeingPromoted = cluster.failover !== null && instance.name === cluster.writer
  return instance.stage === 'live' && cluster.isTemporary !== true && !isBeingPromoted
}

/** Whether a host is expected to go down, so that it gets instances and writers only as a last resort. */
export const isAvoided = (machine: ObservedMachine | undefined): boolean => machine?.maintenance === 'host'

/** Leaves out the candidates on such hosts, unless that leaves none. */
export function preferred<T>(candidates: readonly T[], hostOf: (each: T) => ObservedMachine | undefined): readonly T[] {
  const others = candidates.filter((each) => !isAvoided(hostOf(each)))
  return others.length > 0 ? others : candidates
}

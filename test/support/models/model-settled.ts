/** The state that a simulated cluster must reach after its faults have ended. */
import { currentBacktrack } from '../../../src/cluster/decisions/backtrack.ts'
import { primaryAddress } from '../../../src/cluster/decisions/cluster-plan.ts'
import type { ClusterModel } from './cluster-model.ts'

/** Whether all of the cluster is in its desired state. */
export function isSettled({ cluster, instances, processes, acknowledging, nowMs }: ClusterModel): boolean {
  if (cluster !== undefined && currentBacktrack(cluster) !== undefined) return false
  if (cluster?.upgrade?.is === 'installing' || cluster?.upgrade?.is === 'returning') return false
  // That the last instance is gone, and that an upgrade is complete, is recorded only while the cluster's key can be used.
  if (cluster?.wanted === 'running' && instances.length === 0)
    if (cluster.writer !== null || cluster.upgrade !== undefined) return false
  if (cluster === undefined || cluster.wanted === 'stopped' || instances.length === 0)
    return processes.size === 0 && instances.every(({ stage, renamingTo }) => stage === 'live' && !renamingTo)
  const primary = primaryAddress({ cluster, instances })
  return (
    cluster.failover === null &&
    cluster.upgrade === undefined &&
    processes.size === instances.length &&
    acknowledging.length === 1 &&
    acknowledging[0]?.name === cluster.writer &&
    instances.every(({ name, run, stage, availableRun }) => {
      const process = processes.get(name)
      const isReader = name !== cluster.writer
      return (
        stage === 'live' &&
        availableRun === run &&
        process?.run === run &&
        process.version === cluster.engineVersion &&
        process.role === (isReader ? 'reader' : 'writer') &&
        process.isHealthy(nowMs) &&
        (!isReader || process.primary?.host === primary?.host)
      )
    })
  )
}

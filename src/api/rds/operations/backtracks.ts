/** Backtracks: a cluster is rewound in place, or goes forward again. */
import type {
  BacktrackDBClusterMessage,
  DBClusterBacktrack,
  DBClusterBacktrackMessage,
  DescribeDBClusterBacktracksMessage,
} from '@aws-sdk/client-rds'
import type { Backtrack, BacktrackState } from '../../../records/clusters/cluster-records.ts'
import type { Cluster } from '../../../records/clusters/descriptions.ts'
import { ControlPlaneError } from '../../../records/control-plane-error.ts'
import { invalidValue, missingParameter } from '../../errors/api-error.ts'
import { fault } from '../requests/fault.ts'
import type { Operation } from '../requests/operation.ts'
import { applyFilters, paginate } from '../requests/pagination.ts'
import { clusterNamed } from './clusters.ts'

const STATUS = {
  branching: 'pending',
  retiring: 'applying',
  starting: 'applying',
  completed: 'completed',
  failed: 'failed',
} as const satisfies Record<BacktrackState['is'], string>

const show = ({ name }: Cluster, { id, requestedMs, toMs, state }: Backtrack): DBClusterBacktrack => ({
  DBClusterIdentifier: name,
  BacktrackIdentifier: id,
  BacktrackTo: toMs === null ? undefined : new Date(toMs),
  BacktrackedFrom: new Date(requestedMs),
  BacktrackRequestCreationTime: new Date(requestedMs),
  Status: STATUS[state.is],
})

const isoTime = (ms: number): string => new Date(ms).toISOString()

function parseTime(
  input: BacktrackDBClusterMessage,
  { name, earliestBacktrackMs, volume }: Cluster,
  nowMs: number,
): number {
  const { BacktrackTo: to, UseEarliestTimeOnPointInTimeUnavailable: usesEarliest = false } = input
  if (to === undefined) throw missingParameter('BacktrackTo')
  if (earliestBacktrackMs === null)
    throw fault(
      'InvalidDBClusterStateFault',
      `Backtrack is not enabled for DB cluster ${name}, or it has no data yet: set its BacktrackWindow.`,
    )
  const timeMs = to.getTime()
  if (timeMs > nowMs) throw invalidValue(`BacktrackTo ${isoTime(timeMs)} is in the future.`)
  if (timeMs >= earliestBacktrackMs) return timeMs
  if (usesEarliest) return earliestBacktrackMs
  const advice = timeMs >= (volume.earliestRestorableMs ?? nowMs) ? ' Use RestoreDBClusterToPointInTime instead.' : ''
  throw invalidValue(
    `BacktrackTo ${isoTime(timeMs)} is earlier than the earliest backtrack time, ${isoTime(earliestBacktrackMs)}.${advice}`,
  )
}

export const backtrackDBCluster: Operation<BacktrackDBClusterMessage, DBClusterBacktrack> = async (input, call) => {
  const cluster = clusterNamed(call, input.DBClusterIdentifier)
  const { plane } = call
  plane.requireFeature(cluster.name, 'backtrack')
  const timeMs = parseTime(input, cluster, call.nowMs)
  try {
    return await plane.atRestorePoint(cluster.name, timeMs, (point) =>
      show(cluster, plane.backtrackCluster(cluster.name, point, timeMs)),
    )
  } catch (error) {
    if (!(error instanceof ControlPlaneError) || error.code !== 'NotRestorable') throw error
    throw invalidValue(`${cluster.name} cannot be backtracked: ${error.message}.`)
  }
}

export const describeDBClusterBacktracks: Operation<DescribeDBClusterBacktracksMessage, DBClusterBacktrackMessage> = (
  input,
  call,
) => {
  const cluster = clusterNamed(call, input.DBClusterIdentifier)
  const { BacktrackIdentifier: wanted } = input
  const named = cluster.backtracks.filter(({ id }) => wanted === undefined || id === wanted.toLowerCase())
  if (wanted !== undefined && named.length === 0)
    throw fault('DBClusterBacktrackNotFoundFault', `Backtrack ${wanted} of DB cluster ${cluster.name} not found.`)
  const left = applyFilters(named, input, {
    'db-cluster-backtrack-id': ({ id }) => id,
    'db-cluster-backtrack-status': ({ state }) => STATUS[state.is],
  })
  const { items, marker } = paginate(left, input, ({ requestedMs, id }) => `${isoTime(requestedMs)} ${id}`)
  return { Marker: marker, DBClusterBacktracks: items.map((each) => show(cluster, each)) }
}

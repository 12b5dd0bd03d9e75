/** `borealis cluster follow` and `cluster promote`: secondaries of a continuous backup, which need no connection to its region. */
import { setTimeout as pause } from 'node:timers/promises'
import type { RegionControl } from '../../control/region-control.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { messageOf, UserError } from '../../system/user-error.ts'

interface FollowingRegion {
  readonly control: RegionControl
  readonly state: string
}

export interface StorePromotion {
  readonly name: string
  /** Whether it is promoted without reading the store to its end. */
  readonly allowsLoss: boolean
}

const CHECK_MS = 100
/** The copy continues, and `status` shows the problem. */
const PROBLEM_MS_MAX = 30_000

/** Waits until `find` returns something. @throws UserError when the cluster or the region is gone */
async function waitFor<T>(
  region: FollowingRegion,
  id: string,
  find: (cluster: ClusterRecord) => T | undefined,
): Promise<T> {
  for (; ; await pause(CHECK_MS)) {
    if (region.state !== 'running') throw new UserError('the region was stopped')
    const cluster = region.control.store.clusterById(id)
    if (cluster === undefined || cluster.stage === 'deleting') throw new UserError('the cluster was deleted')
    const found = find(cluster)
    if (found !== undefined) return found
  }
}

export function waitForCopy(region: FollowingRegion, id: string): Promise<true> {
  let healthyMs = performance.now()
  return waitFor(region, id, ({ name, hasData }) => {
    const problem = region.control.secondaries.progress(name)?.problem ?? null
    if (problem === null) healthyMs = performance.now()
    if (performance.now() - healthyMs > PROBLEM_MS_MAX)
      throw new UserError(`cluster ${name} was created, and continues to try to copy its source: ${problem}`)
    return hasData || undefined
  })
}

/**
 * Promotes a secondary of a store, and waits until the writer is chosen.
 * @param client aborts when the command is interrupted, which leaves a secondary as it is
 * @returns the time of the source whose data it has
 * @throws UserError, ControlPlaneError
 */
export async function promoteFollower(
  region: FollowingRegion,
  { name, secondary, resourceId, hasData }: ClusterRecord,
  allowsLoss: boolean,
  client: AbortSignal,
): Promise<number> {
  const { secondaries, store } = region.control
  if (secondary === undefined) throw new UserError(`cluster ${name} is not a secondary: it accepts writes already`)
  if (secondary.source.kind !== 'store')
    throw new UserError(
      `cluster ${name} follows a paired region: use borealis global, or PromoteReadReplicaDBCluster for a replica`,
    )
  if (!hasData) throw new UserError(`cluster ${name} has not received its base backup yet: see borealis status`)
  try {
    if (!allowsLoss && secondary.state.is !== 'promoting') await secondaries.catchUp(resourceId, client)
  } catch (cause) {
    const advice = 'with --allow-data-loss it is promoted with the data that it has'
    throw new UserError(`cluster ${name} cannot get the newest data of its source: ${messageOf(cause)}; ${advice}`, {
      cause,
    })
  }
  secondaries.promote(store.clusterById(resourceId)?.name ?? name, secondary.term, null)
  const startedMs = performance.now()
  return waitFor(region, resourceId, (now) => {
    const problem = secondaries.progress(now.name)?.problem
    if (problem != null && performance.now() - startedMs > PROBLEM_MS_MAX)
      throw new UserError(`cluster ${now.name} is promoted as soon as possible: ${problem}`)
    const awaitsWriter = now.writer === null && now.wanted === 'running' && store.instancesOf(now.name).length > 0
    return now.secondary !== undefined || (awaitsWriter && now.keyProblem === undefined)
      ? undefined
      : now.takeover?.timeMs
  })
}

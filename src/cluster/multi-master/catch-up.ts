/** Brings the volume from which a multi-master cluster is backed up and cloned up to date. */
import { setTimeout as pause } from 'node:timers/promises'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { isMultiMaster, memberOf, volumeOfMember } from '../../records/clusters/writer-group.ts'
import { refuse } from '../../records/control-plane-error.ts'
import type { Observation } from '../decisions/availability.ts'
import { type GroupDecision, groupDecision } from '../decisions/group-decision.ts'
import { shouldRun } from '../decisions/key-problem.ts'

/** Covers the restart of the member. */
const CATCH_UP_MS_MAX = 45_000
const POLL_MS = 20

export interface CatchUpDependencies {
  readonly store: ControlStore
  readonly observer: { observe(): Observation }
}

/**
 * Resolves when a volume has all commits that any writer of its cluster had acknowledged before the call. Does nothing for the volumes
 * of other clusters.
 * @throws ControlPlaneError `ClusterState`
 */
export async function catchUpVolume(
  { store, observer }: CatchUpDependencies,
  volume: VolumeId,
  decide: (cluster: ClusterRecord, decision: GroupDecision) => void,
): Promise<void> {
  const found = store.clusters().find((each) => isMultiMaster(each) && each.stage === 'live' && each.volume === volume)
  if (found === undefined) return
  const { name, resourceId, group } = found
  const fail = (why: string): never =>
    refuse('ClusterState', `The last commits of the multi-master cluster ${name} cannot be collected: ${why}.`)
  // The last member has the commits of all earlier ones.
  if (group === undefined || group.members.length <= 1) return
  decide(found, groupDecision({ is: 'catch-up' }))
  for (const endMs = performance.now() + CATCH_UP_MS_MAX; ; await pause(POLL_MS)) {
    const cluster = store.clusterById(resourceId)
    if (cluster?.volume !== volume) return fail('the writer whose volume was used is being replaced. Try again')
    if (!shouldRun(cluster)) fail('it does not run')
    const owner = store.instancesOf(cluster.name).find((each) => {
      const member = memberOf(cluster, each)
      return member !== undefined && volumeOfMember(member) === volume
    })
    const report = observer.observe().seen.get(owner?.name ?? '')?.report?.group
    if (owner === undefined || (report?.caughtUpVersion ?? 0) > group.version) return
    if (performance.now() > endMs) fail(`${owner.name} has not applied them within ${CATCH_UP_MS_MAX / 1000} s`)
  }
}

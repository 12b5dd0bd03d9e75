/** Finds the network for a copy of a cluster, a snapshot or a retained backup. */
import type { Cluster } from '../records/clusters/descriptions.ts'
import { type NetworkSettings, sameNetwork } from '../services/network/copied-network.ts'
import type { ControlPlane } from './interface/control-plane.ts'

/** Prefers the source's current network, as it may have been restricted since the backup. @see sameNetwork */
export function sourceNetwork(
  plane: Pick<ControlPlane, 'database' | 'account' | 'zones' | 'clusters'>,
  source: Pick<Cluster, 'resourceId' | 'settings'>,
): NetworkSettings | undefined {
  const current = plane.clusters().find(({ resourceId }) => resourceId === source.resourceId)
  return sameNetwork(plane, (current ?? source).settings)
}

/** What the controller reads and changes in a region. `region/kubernetes-region.ts` implements it. */

import type { ListedCluster } from '../control/listed-clusters.ts'
import type { ClusterRecord } from '../records/clusters/cluster-records.ts'
import type { ControlStore } from '../records/clusters/control-store.ts'
import type { FixedPortRecord } from '../records/clusters/fixed-port-records.ts'

export interface RegionHosts {
  readonly count: number
  /** Counts the hosts that have joined, and respond. */
  readonly working: number
  /** Counts all hosts that the region has ever had. */
  readonly joined: number
}

export interface ControlledRegion {
  readonly store: ControlStore
  hosts(): RegionHosts
  /** PEM */
  authorities(): string
  hasAvailableWriter(cluster: ClusterRecord): boolean
  /** Converts the region of a single host, which ends this controller. Otherwise it sees to six copies. @returns whether hosts can join */
  prepareForHosts(address: string): Promise<boolean>
  invite(): Promise<string>
  setPort(port: FixedPortRecord): Promise<void>
  removePort(port: number): Promise<void>
  /** Creates the cluster, or changes what differs from `applied`. @throws an error for operators */
  apply(cluster: ListedCluster, applied: ListedCluster | undefined): Promise<void>
}

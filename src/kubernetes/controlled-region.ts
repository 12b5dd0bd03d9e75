/** The parts of a region that the controller reads and changes. `region/hosts/kubernetes-region.ts` implements it. */

import type { Machine } from '../host/peers/machine.ts'
import type { ClusterRecord } from '../records/clusters/cluster-records.ts'
import type { ControlStore } from '../records/clusters/control-store.ts'
import type { FixedPortRecord } from '../records/clusters/fixed-port-records.ts'
import type { ListedCluster } from '../records/clusters/listed-cluster-records.ts'

export interface RegionHosts {
  /** @see RegionRecord.authority */
  readonly authority: string
  readonly machines: readonly Machine[]
  /** Counts the hosts that have joined, and respond. */
  readonly working: number
  /** @see RegionRecord.joined */
  readonly joined: number
}

export interface ControlledRegion {
  readonly store: ControlStore
  /** The name of the region, as in its ARNs. */
  readonly name: string
  hosts(): RegionHosts
  /** PEM */
  authorities(): string
  /** Returns the last failure of its writer. */
  startProblem(cluster: ClusterRecord): string | undefined
  hasAvailableInstance(cluster: ClusterRecord): boolean
  /** Converts the region of a single host, which ends this controller. Otherwise it sees to six copies. @returns whether hosts can join */
  prepareForHosts(address: string): Promise<boolean>
  invite(): Promise<string>
  setPort(port: FixedPortRecord): Promise<void>
  removePort(port: number): Promise<void>
  /** @see applyListedCluster */
  apply(cluster: ListedCluster, defaultReaders: number): Promise<void>
}

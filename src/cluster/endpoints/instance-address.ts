import type { EngineProxy } from '../../engine/interface/engine.ts'
import { frontAddress } from '../../gateway/front-end-messages.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import type { ClusterRecord, InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { isServerless, mayPause } from '../decisions/pause.ts'
import { clientAddress } from './engine-proxy.ts'

/**
 * Returns the `stableAddress` of a cluster's writer endpoint. The reader endpoint's load balancer has no front end, so that address
 * is free. Deriving it gives one to the clusters of all versions, and moves it in blue/green switchovers.
 */
export const stableAddress = ({ readerAddress }: Pick<ClusterRecord, 'readerAddress'>): string =>
  frontAddress(readerAddress)

/** The address to which endpoints lead: the instance's front end if it can pause, otherwise its engine or the proxy of that. */
export const publishedAddress = (
  cluster: ClusterRecord,
  instance: InstanceRecord,
  proxy: EngineProxy | undefined,
  seen: ObservedInstance | undefined,
): string =>
  mayPause(cluster) && isServerless(instance)
    ? frontAddress(instance.address)
    : clientAddress(instance.address, proxy, seen)

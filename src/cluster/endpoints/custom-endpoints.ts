/** Creates and changes the records of custom endpoints. */

import type { EndpointRecord } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import type { CustomEndpoint } from '../../records/clusters/descriptions.ts'
import { refuse } from '../../records/control-plane-error.ts'
import { newResourceId } from '../../records/names/resource-id.ts'
import { stableAddress } from './instance-address.ts'

/** AWS's quota for a cluster. */
export const CUSTOM_ENDPOINTS_MAX = 5

export type NewCustomEndpoint = Pick<CustomEndpoint, 'name' | 'cluster' | 'type' | 'staticMembers' | 'excludedMembers'>
export type CustomEndpointChange = Partial<Pick<CustomEndpoint, 'type' | 'staticMembers' | 'excludedMembers'>>

/** @throws ControlPlaneError `EndpointNotFound` */
export function findCustomEndpoint(store: ControlStore, name: string): EndpointRecord {
  return store.endpoint(name) ?? refuse('EndpointNotFound', `DB cluster endpoint ${name} not found.`)
}

function checkMembers(store: ControlStore, cluster: string, names: readonly string[]): void {
  for (const name of names)
    if (store.instance(name)?.cluster !== cluster) refuse('InstanceNotFound', `DBInstance ${name} not found.`)
}

/** @throws ControlPlaneError `EndpointExists`, `EndpointQuota`, `InstanceNotFound` */
export function createCustomEndpoint(store: ControlStore, spec: NewCustomEndpoint, address: string): EndpointRecord {
  const { name, cluster, staticMembers, excludedMembers } = spec
  if (store.endpoint(name) !== undefined) refuse('EndpointExists', `DB cluster endpoint ${name} already exists.`)
  if (store.endpointsOf(cluster).length >= CUSTOM_ENDPOINTS_MAX)
    refuse('EndpointQuota', `DB cluster ${cluster} has ${CUSTOM_ENDPOINTS_MAX} custom endpoints.`)
  checkMembers(store, cluster, [...staticMembers, ...excludedMembers])
  return store.putEndpoint({
    ...spec,
    resourceId: newResourceId('cluster-endpoint'),
    createdMs: Date.now(),
    address,
  })
}

/**
 * Gives the load balancer of an endpoint a new address, as another program uses the old one.
 * @returns the cluster of the endpoint; undefined when no endpoint has the address
 */
export function moveBalancer(store: ControlStore, address: string, newAddress: string): string | undefined {
  const cluster = store.clusters().find((each) => [each.readerAddress, stableAddress(each)].includes(address))
  if (cluster !== undefined) return store.putCluster({ ...cluster, readerAddress: newAddress }).name
  const endpoint = store.endpoints().find((each) => each.address === address)
  return endpoint && store.putEndpoint({ ...endpoint, address: newAddress }).cluster
}

/** @throws ControlPlaneError `EndpointNotFound`, `InstanceNotFound` */
export function modifyCustomEndpoint(store: ControlStore, name: string, change: CustomEndpointChange): EndpointRecord {
  const record = findCustomEndpoint(store, name)
  checkMembers(store, record.cluster, [...(change.staticMembers ?? []), ...(change.excludedMembers ?? [])])
  return store.putEndpoint({ ...record, ...change })
}

/** Replaces the old name of an instance in the member lists of its cluster's endpoints. */
export function renameMember(store: ControlStore, cluster: string, from: string, to: string): void {
  const renamed = (names: readonly string[]) => names.map((name) => (name === from ? to : name))
  for (const each of store.endpointsOf(cluster))
    store.putEndpoint({
      ...each,
      staticMembers: renamed(each.staticMembers),
      excludedMembers: renamed(each.excludedMembers),
    })
}

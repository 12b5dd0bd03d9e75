/** The endpoints that lead to connection pools: those of DB proxies, and those of readers that forward writes. */

import { engineNamed } from '../../engine/engines.ts'
import type { EndpointNamespace } from '../../gateway/endpoint-name.ts'
import { ownerOf } from '../../records/accounts/owner.ts'
import type { ClusterRecord, InstanceRecord } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { fixedPorts } from '../../records/clusters/fixed-port-records.ts'
import { type ProxyEndpointRecord, type ProxyRecord, proxyHostName } from '../../records/proxies/proxy-records.ts'
import { admissionOf } from '../../services/network/connection-rules.ts'
import { isAvailable, type Observation } from '../decisions/availability.ts'
import { resumesOnDemand } from '../decisions/pause.ts'
import type { NetworkScope, PublishedEndpoint } from './endpoint-admission.ts'
import type { RegionEndpoint } from './region-endpoints.ts'

/**
 * Returns the address at which the pool on each host stands for an instance. 127.84.0.0/16 has a routing rule for client
 * addresses, and SQL proxies use only its lower half.
 */
export const forwardAddress = (instanceAddress: string): string =>
  instanceAddress.replace(/^\d+\.\d+\.(\d+)/, (_, octet) => `127.84.${Number(octet) | 128}`)

/** Replaces the addresses of readers by those of the cluster's pool. */
export function withForwarding(
  cluster: ClusterRecord,
  instances: readonly InstanceRecord[],
  observation: Observation,
  endpoints: readonly RegionEndpoint[],
): RegionEndpoint[] {
  const readerOf = ({ type, name }: RegionEndpoint) =>
    instances.find((each) => type === 'instance' && each.name === name && name !== cluster.writer)
  const replacements = new Map<string | undefined, string>()
  for (const endpoint of endpoints) {
    const reader = readerOf(endpoint)
    if (reader !== undefined) replacements.set(endpoint.addresses[0], forwardAddress(reader.address))
  }
  return endpoints.map((endpoint) => {
    // During a failover, it may still have the address of a reader.
    if (endpoint.type === 'writer') return endpoint
    const reader = readerOf(endpoint)
    const isDown = reader !== undefined && !isAvailable(reader, observation) && !resumesOnDemand(cluster, reader)
    return { ...endpoint, isDown, addresses: endpoint.addresses.map((each) => replacements.get(each) ?? each) }
  })
}

/** Lists the names and addresses by which clients reach a proxy. */
export const proxyHosts = (proxy: ProxyRecord, space: EndpointNamespace): string[] =>
  proxy.endpoints.flatMap((endpoint) => [proxyHostName(proxy, endpoint, space), endpoint.address])

/** Each endpoint has its own security groups. As on AWS, none is publicly accessible. */
export function proxyEndpoints(scope: NetworkScope, proxy: ProxyRecord, space: EndpointNamespace): PublishedEndpoint[] {
  const owner = { ...ownerOf(scope, scope.store.database, proxy), zones: scope.zones }
  const port = engineNamed(proxy.engine).defaultPort
  const records = fixedPorts(scope.store, proxy.resourceId)
  const portsOf = ({ resourceId }: ProxyEndpointRecord) => {
    const own = records.filter(({ target }) => target.type === 'proxy' && target.resourceId === resourceId)
    return (
      own.length > 0 && {
        fixedPorts: own.map(({ port, bind, healthPort }) => ({ port, bind, healthPort, isStopped: false })),
      }
    )
  }
  return proxy.endpoints.map((endpoint) => ({
    ...portsOf(endpoint),
    dnsName: proxyHostName(proxy, endpoint, space),
    type: 'custom',
    port,
    addresses: [endpoint.address],
    balancer: null,
    admission: admissionOf(owner, { ...endpoint, port, publiclyAccessible: false }),
  }))
}

/** Gives a proxy's endpoint a new address. @returns the name of the proxy; undefined if none has the address */
export function moveProxyEndpoint(store: ControlStore, address: string, newAddress: string): string | undefined {
  const proxy = store.proxies().find(({ endpoints }) => endpoints.some((each) => each.address === address))
  if (proxy === undefined) return undefined
  const moved = (each: ProxyEndpointRecord) => (each.address === address ? { ...each, address: newAddress } : each)
  const [first, ...others] = proxy.endpoints
  return store.putProxy({ ...proxy, endpoints: [moved(first), ...others.map(moved)] }).name
}

/** Connects fixed ports with the endpoints that they lead to, and with the names by which clients reach them. */
import { engineNamed } from '../../engine/engines.ts'
import { LOGIN_SERVER_HOST } from '../../engine/logins/login-server-address.ts'
import type { PublishedPort } from '../../gateway/fixed-port.ts'
import { formatSocketAddress } from '../../gateway/socket-address.ts'
import { type ClusterRecord, isDsql } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { fixedPorts, targetName } from '../../records/clusters/fixed-port-records.ts'
import { shouldRun } from '../decisions/key-problem.ts'
import { machineNames } from './machine-names.ts'
import type { RegionEndpoint } from './region-endpoints.ts'

/** Adds the fixed ports to the endpoints of a cluster. */
export function withFixedPorts<E extends RegionEndpoint>(
  store: ControlStore,
  cluster: ClusterRecord,
  endpoints: readonly E[],
): readonly (E & { readonly fixedPorts?: readonly PublishedPort[] })[] {
  const records = fixedPorts(store, cluster.resourceId)
  if (records.length === 0) return endpoints
  // A paused cluster resumes for the next client.
  const { pause: _, ...awake } = cluster
  const isStopped = !shouldRun(awake)
  return endpoints.map((endpoint) => {
    // The endpoint of a DSQL cluster is balanced like a custom one.
    const type = isDsql(cluster) && endpoint.type === 'custom' ? 'writer' : endpoint.type
    const own = records.filter((each) => each.target.type === type && targetName(store, each) === endpoint.name)
    const ports = own.map(({ port, bind, healthPort }) => ({
      port,
      bind,
      healthPort,
      isStopped: isStopped || endpoint.isDown === true,
    }))
    return ports.length === 0 ? endpoint : { ...endpoint, fixedPorts: ports }
  })
}

/** Lists the names and addresses by which clients reach the fixed ports of a cluster or proxy, each with its port. */
export function fixedPortHosts(
  store: ControlStore,
  { resourceId }: Pick<ClusterRecord, 'resourceId'>,
  hostAddresses: readonly string[],
): { readonly address: string; readonly port: number }[] {
  return fixedPorts(store, resourceId).flatMap(({ port, names }) =>
    [...names, ...hostAddresses, ...machineNames()]
      .filter((address) => address !== LOGIN_SERVER_HOST)
      .map((address) => ({ address: address.toLowerCase(), port })),
  )
}

/**
 * Lists the `HOST:PORT` that IAM tokens may have at the fixed ports of a cluster or proxy. Clusters share hosts and load balancers, so
 * the port keeps one of them from using a token that it has received for another. An unshared name is also valid with the engine's
 * default port, which Kubernetes Services use.
 */
export function fixedPortTokenHosts(
  store: ControlStore,
  owner: Pick<ClusterRecord, 'resourceId' | 'engine'>,
  hostAddresses: readonly string[],
): string[] {
  const { own = [], others = [] } = Object.groupBy(fixedPorts(store), ({ cluster }) =>
    cluster === owner.resourceId ? 'own' : 'others',
  )
  const shared = new Set([...others.flatMap(({ names }) => names), ...hostAddresses, ...machineNames()])
  const port = engineNamed(owner.engine).defaultPort
  const ownNames = own
    .flatMap(({ names }) => names)
    .flatMap((address) => (shared.has(address) ? [] : { address, port }))
  return [...fixedPortHosts(store, owner, hostAddresses), ...ownNames].map(formatSocketAddress)
}

/** The endpoints of a cluster, and the addresses that each currently leads to. */

import type { Endpoint } from '../../gateway/endpoint.ts'
import { customMembers, readerMembers } from '../../gateway/endpoint-members.ts'
import { type EndpointNamespace, type EndpointType, endpointName } from '../../gateway/endpoint-name.ts'
import type { ClusterRecord, InstanceRecord } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { roleOf } from '../../records/clusters/writer-group.ts'
import { isAvailable, type Observation } from '../decisions/availability.ts'
import { resumesOnDemand } from '../decisions/pause.ts'
import { drainingReader } from '../decisions/reader-renewal.ts'
import { engineProxy } from './engine-proxy.ts'
import { publishedAddress, stableAddress } from './instance-address.ts'
import { heldAddress } from './writer-addresses.ts'

export interface RegionEndpoint extends Endpoint {
  readonly name: string
  readonly cluster: string
  /** Set if a pool accepts the connections of an instance that is not available, which a health check could not tell. */
  readonly isDown?: boolean
}

const placesOf = (members: readonly { readonly address: string }[]): string[] => members.map(({ address }) => address)

/** The reader that a promoted secondary has chosen as its writer refuses writes until it is restarted. */
const isStillReader = (
  { takeover, failover }: ClusterRecord,
  { name, run }: InstanceRecord,
  { seen }: Observation,
): boolean => takeover !== undefined && failover?.from === null && (seen.get(name)?.run ?? run) !== run

/** A reader that is promoted in place accepts read-only sessions until that is done. @returns the previous writer's address meanwhile */
function addressDuringPromotion(
  { failover }: ClusterRecord,
  writer: InstanceRecord,
  instances: readonly InstanceRecord[],
  { seen }: Observation,
): string | null | undefined {
  const observed = seen.get(writer.name)
  if (observed?.run === writer.run || observed?.report?.promotion === undefined) return undefined
  const previous = instances.find((each) => each.name === failover?.from && each !== writer)
  // If this takes long, it returns as a reader.
  return previous === undefined || seen.get(previous.name)?.run === previous.run ? null : previous.address
}

/** Returns the endpoints of an RDS cluster. @param balance chooses the members of the reader endpoint */
export function clusterEndpoints(
  store: ControlStore,
  cluster: ClusterRecord,
  observation: Observation,
  space: EndpointNamespace,
  balance: typeof readerMembers = readerMembers,
): RegionEndpoint[] {
  const instances = store.instancesOf(cluster.name).filter(({ stage }) => stage === 'live')
  const proxy = engineProxy(store, cluster)
  const draining = drainingReader({ ...observation, cluster, instances })
  const members = instances.map((each) => ({
    name: each.name,
    role: roleOf(cluster, each.name),
    available: isAvailable(each, observation) || resumesOnDemand(cluster, each),
    draining: each.name === draining,
    address: publishedAddress(cluster, each, proxy, observation.seen.get(each.name)),
  }))
  const endpoint = (
    type: EndpointType,
    name: string,
    addresses: readonly string[],
    balancer: string | null,
  ): RegionEndpoint => ({
    name,
    cluster: cluster.name,
    type,
    dnsName: endpointName(type, name, space),
    port: cluster.settings.port,
    addresses,
    balancer,
  })
  const writer = instances.find(({ name }) => name === cluster.writer)
  const held =
    writer &&
    (heldAddress(cluster, writer, observation.seen) ?? addressDuringPromotion(cluster, writer, instances, observation))
  const writers =
    writer === undefined || held === undefined
      ? placesOf(members.filter(({ name }) => name === cluster.writer))
      : held === null
        ? []
        : [publishedAddress(cluster, { ...writer, address: held }, proxy, undefined)]
  return [
    // Even when the writer is not available: clients that retry reach it as soon as possible.
    {
      ...endpoint('writer', cluster.name, writer && isStillReader(cluster, writer, observation) ? [] : writers, null),
      stableAddress: stableAddress(cluster),
    },
    endpoint('reader', cluster.name, placesOf(balance(members)), cluster.readerAddress),
    ...store
      .endpointsOf(cluster.name)
      .map((custom) => endpoint('custom', custom.name, placesOf(customMembers(custom, members)), custom.address)),
    ...members.map(({ name, address }) => endpoint('instance', name, [address], null)),
  ]
}

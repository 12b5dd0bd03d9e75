/** Operations on cluster endpoints: the built-in writer and reader endpoints, and custom ones. */
import type {
  CreateDBClusterEndpointMessage,
  DBClusterEndpoint,
  DBClusterEndpointMessage,
  DeleteDBClusterEndpointMessage,
  DescribeDBClusterEndpointsMessage,
  ModifyDBClusterEndpointMessage,
} from '@aws-sdk/client-rds'
import type { Cluster, CustomEndpoint } from '../../../records/clusters/descriptions.ts'
import { replaceTags } from '../../../records/resources/tags.ts'
import { invalidCombination, invalidValue } from '../../errors/api-error.ts'
import { fault } from '../requests/fault.ts'
import { parseIdentifier } from '../requests/identifiers.ts'
import { arn, type Call, type Operation, parseTags, resourceName } from '../requests/operation.ts'
import { paginate, parseFilters } from '../requests/pagination.ts'
import { clusterNamed } from './clusters.ts'
import { instanceNotFound } from './instances.ts'

const describeCustomEndpoint = (call: Call, endpoint: CustomEndpoint): DBClusterEndpoint => ({
  DBClusterEndpointIdentifier: endpoint.name,
  DBClusterIdentifier: endpoint.cluster,
  DBClusterEndpointResourceIdentifier: endpoint.resourceId,
  Endpoint: endpoint.host,
  Status: endpoint.status,
  EndpointType: 'CUSTOM',
  CustomEndpointType: endpoint.type,
  StaticMembers: [...endpoint.staticMembers],
  ExcludedMembers: [...endpoint.excludedMembers],
  DBClusterEndpointArn: arn(call, 'cluster-endpoint', endpoint.name),
})

/** Built-in endpoints exist as long as their cluster. */
function describeBuiltInEndpoints({ name, status, writerEndpoint, readerEndpoint }: Cluster): DBClusterEndpoint[] {
  const state = status === 'creating' || status === 'deleting' ? status : 'available'
  return [
    { DBClusterIdentifier: name, Endpoint: writerEndpoint, Status: state, EndpointType: 'WRITER' },
    { DBClusterIdentifier: name, Endpoint: readerEndpoint, Status: state, EndpointType: 'READER' },
  ]
}

function endpointNamed(call: Call, given: string | undefined): CustomEndpoint {
  const name = resourceName(call, 'cluster-endpoint', given ?? '')
  const endpoint = call.plane.customEndpoint(name)
  if (endpoint === undefined) throw fault('DBClusterEndpointNotFoundFault', `DBClusterEndpoint ${name} not found.`)
  return endpoint
}

function endpointType(given: string | undefined): CustomEndpoint['type'] {
  const type = given?.toUpperCase()
  if (type !== 'READER' && type !== 'ANY')
    throw invalidValue(`Invalid endpoint type: ${given}. Valid are READER and ANY.`)
  return type
}

function parseMembers(
  call: Call,
  cluster: string,
  names: readonly string[] | undefined,
): readonly string[] | undefined {
  return names?.map((given) => {
    const name = resourceName(call, 'db', given)
    if (call.plane.instance(name)?.cluster !== cluster) throw instanceNotFound(name)
    return name
  })
}

function checkLists(staticMembers: readonly string[], excludedMembers: readonly string[]): void {
  if (staticMembers.length > 0 && excludedMembers.length > 0)
    throw invalidCombination('StaticMembers and ExcludedMembers cannot both be specified for an endpoint.')
}

export const createDBClusterEndpoint: Operation<CreateDBClusterEndpointMessage, DBClusterEndpoint> = (input, call) => {
  const name = parseIdentifier('DBClusterEndpointIdentifier', input.DBClusterEndpointIdentifier ?? '')
  const cluster = clusterNamed(call, input.DBClusterIdentifier)
  const staticMembers = parseMembers(call, cluster.name, input.StaticMembers) ?? []
  const excludedMembers = parseMembers(call, cluster.name, input.ExcludedMembers) ?? []
  checkLists(staticMembers, excludedMembers)
  const spec = { name, cluster: cluster.name, type: endpointType(input.EndpointType), staticMembers, excludedMembers }
  const tags = parseTags(input.Tags)
  if (call.plane.customEndpoint(name) !== undefined)
    throw fault('DBClusterEndpointAlreadyExistsFault', `DBClusterEndpoint ${name} already exists.`)
  return call.plane.transaction(() => {
    const endpoint = call.plane.createCustomEndpoint(spec)
    replaceTags(call.plane.database, arn(call, 'cluster-endpoint', name), tags)
    return describeCustomEndpoint(call, endpoint)
  })
}

/** The sort key of lists. A space comes before all characters of names, so the order is that of the clusters. */
const keyOf = (endpoint: DBClusterEndpoint): string =>
  [endpoint.DBClusterIdentifier, endpoint.EndpointType, endpoint.DBClusterEndpointIdentifier ?? ''].join(' ')

const describeEndpointsOf = (call: Call, cluster: Cluster): DBClusterEndpoint[] =>
  [
    ...describeBuiltInEndpoints(cluster),
    ...call.plane.customEndpointsOf(cluster.name).map((endpoint) => describeCustomEndpoint(call, endpoint)),
  ].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))

export const describeDBClusterEndpoints: Operation<DescribeDBClusterEndpointsMessage, DBClusterEndpointMessage> = (
  input,
  call,
) => {
  const { DBClusterIdentifier: cluster, DBClusterEndpointIdentifier: name } = input
  const only = cluster === undefined ? undefined : [clusterNamed(call, cluster)]
  const wanted = name === undefined ? undefined : resourceName(call, 'cluster-endpoint', name)
  const matches = parseFilters<DBClusterEndpoint>(input, {
    'db-cluster-endpoint-type': ({ EndpointType = '' }) => EndpointType,
    'db-cluster-endpoint-custom-type': ({ CustomEndpointType = '' }) => CustomEndpointType,
    'db-cluster-endpoint-id': ({ DBClusterEndpointIdentifier = '' }) => DBClusterEndpointIdentifier,
    'db-cluster-endpoint-status': ({ Status = '' }) => Status,
    'db-cluster-id': ({ DBClusterIdentifier = '' }) => DBClusterIdentifier,
  })
  const endpoints = (fromKey: string) =>
    (only?.values() ?? call.plane.clustersFrom(fromKey.replace(/ .*/s, '')))
      .flatMap((each) => describeEndpointsOf(call, each))
      .filter((each) => (wanted === undefined || each.DBClusterEndpointIdentifier === wanted) && matches(each))
  const { items, marker } = paginate(endpoints, input, keyOf)
  return { Marker: marker, DBClusterEndpoints: [...items] }
}

export const modifyDBClusterEndpoint: Operation<ModifyDBClusterEndpointMessage, DBClusterEndpoint> = (input, call) => {
  const endpoint = endpointNamed(call, input.DBClusterEndpointIdentifier)
  const given = {
    staticMembers: parseMembers(call, endpoint.cluster, input.StaticMembers),
    excludedMembers: parseMembers(call, endpoint.cluster, input.ExcludedMembers),
  }
  checkLists(given.staticMembers ?? [], given.excludedMembers ?? [])
  // An endpoint has only one of the lists: setting one clears the other.
  const { staticMembers, excludedMembers } = {
    staticMembers: given.staticMembers ?? (given.excludedMembers?.length ? [] : undefined),
    excludedMembers: given.excludedMembers ?? (given.staticMembers?.length ? [] : undefined),
  }
  const changed = call.plane.modifyCustomEndpoint(endpoint.name, {
    ...(input.EndpointType !== undefined && { type: endpointType(input.EndpointType) }),
    ...(staticMembers !== undefined && { staticMembers }),
    ...(excludedMembers !== undefined && { excludedMembers }),
  })
  return describeCustomEndpoint(call, changed)
}

export const deleteDBClusterEndpoint: Operation<DeleteDBClusterEndpointMessage, DBClusterEndpoint> = (input, call) => {
  const { name } = endpointNamed(call, input.DBClusterEndpointIdentifier)
  return describeCustomEndpoint(call, call.plane.deleteCustomEndpoint(name))
}

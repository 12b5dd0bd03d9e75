/** Operations on route tables, their routes and their associations. */

import {
  type Association,
  newNetworkId,
  type Route,
  type RouteTable,
} from '../../../records/network/network-resources.ts'
import { canonicalRange, familyOf, includesRange } from '../../../system/network/address-ranges.ts'
import { invalidCombination, invalidValue, refuse } from '../../errors/api-error.ts'
import type { FormNode } from '../../query/form.ts'
import { checkSameVpc, dependencyViolation, type Ec2Call, type Ec2Operation } from '../requests/ec2-call.ts'
import { eitherRange, needValue, optionalValue, refuseParameters } from '../requests/ec2-input.ts'
import { describe } from '../requests/ec2-lists.ts'
import type { Output } from '../requests/ec2-protocol.ts'

/** AWS's quota. */
const ROUTES_MAX = 500
const ASSOCIATED = { state: 'associated' }

/** @returns `subnet` is undefined for the association that makes it the main table */
function associationsOf(table: RouteTable, call: Ec2Call): { readonly id: string; readonly subnet?: string }[] {
  const main = call.find('vpc', table.vpc).mainRouteTable
  const explicit = call.network
    .all('subnet')
    .flatMap(({ id, routeTable }) => (routeTable?.target === table.id ? [{ id: routeTable.id, subnet: id }] : []))
  return main.target === table.id ? [{ id: main.id }, ...explicit] : explicit
}

function showRoutes({ vpc, routes }: RouteTable, call: Ec2Call) {
  const local = call.find('vpc', vpc).ranges.map(({ cidr }) => ({ destination: cidr, target: 'local' }))
  return [...local, ...routes].map(({ destination, target }) => {
    const isLocal = target === 'local'
    const isNat = target.startsWith('nat-')
    const isIpv4 = familyOf(destination) === 'ipv4'
    const gateway = call.network.find(isNat ? 'natgateway' : 'internet-gateway', target)
    return {
      destinationCidrBlock: isIpv4 ? destination : null,
      destinationIpv6CidrBlock: isIpv4 ? null : destination,
      gatewayId: isNat ? null : target,
      natGatewayId: isNat ? target : null,
      origin: isLocal ? 'CreateRouteTable' : 'CreateRoute',
      state: isLocal || gateway?.vpc === vpc ? 'active' : 'blackhole',
    }
  })
}

const show = (table: RouteTable, call: Ec2Call): Output => ({
  routeTableId: table.id,
  vpcId: table.vpc,
  ownerId: call.plane.account,
  routeSet: showRoutes(table, call),
  associationSet: associationsOf(table, call).map(({ id, subnet }) => ({
    routeTableAssociationId: id,
    routeTableId: table.id,
    subnetId: subnet,
    main: subnet === undefined,
    associationState: ASSOCIATED,
  })),
  propagatingVgwSet: [],
  tagSet: call.showTags(table.id),
})

export const CreateRouteTable: Ec2Operation = (input, call) => {
  const vpc = call.resource('vpc', needValue(input, 'VpcId'))
  const table = call.createOnce('route-table', (id) => ({ id, vpc: vpc.id, routes: [] }))
  return { routeTable: show(table, call), clientToken: table.clientToken }
}

export const DescribeRouteTables = describe('route-table', {
  ids: 'RouteTableId',
  member: 'routeTableSet',
  show,
  filters: (call) => {
    const ofRoutes = (member: keyof ReturnType<typeof showRoutes>[number]) => (table: RouteTable) =>
      showRoutes(table, call).map((route) => route[member])
    return {
      'route-table-id': ({ id }) => id,
      'vpc-id': ({ vpc }) => vpc,
      'association.main': (table) => associationsOf(table, call).map(({ subnet }) => subnet === undefined),
      'association.subnet-id': (table) => associationsOf(table, call).map(({ subnet }) => subnet),
      'association.route-table-association-id': (table) => associationsOf(table, call).map(({ id }) => id),
      'association.route-table-id': (table) => associationsOf(table, call).map(() => table.id),
      'route.destination-cidr-block': ofRoutes('destinationCidrBlock'),
      'route.destination-ipv6-cidr-block': ofRoutes('destinationIpv6CidrBlock'),
      'route.gateway-id': ofRoutes('gatewayId'),
      'route.nat-gateway-id': ofRoutes('natGatewayId'),
      'route.origin': ofRoutes('origin'),
      'route.state': ofRoutes('state'),
    }
  },
})

export const DeleteRouteTable: Ec2Operation = (input, call) => {
  const table = call.resource('route-table', needValue(input, 'RouteTableId'))
  const [association] = associationsOf(table, call)
  if (association !== undefined) throw dependencyViolation(table.id, association.subnet ?? table.vpc)
  for (const endpoint of call.network.all('vpc-endpoint').filter(({ routeTables }) => routeTables.includes(table.id)))
    call.network.put({ ...endpoint, routeTables: endpoint.routeTables.filter((id) => id !== table.id) })
  call.delete(table.id)
  return { return: true }
}

// -------------------------------------------------------------- routes

const OTHER_TARGETS = [
  ...[
    'CarrierGatewayId',
    'CoreNetworkArn',
    'EgressOnlyInternetGatewayId',
    'InstanceId',
    'LocalGatewayId',
    'LocalTarget',
  ],
  ...['NetworkInterfaceId', 'OdbNetworkArn', 'TransitGatewayId', 'VpcEndpointId', 'VpcPeeringConnectionId'],
]

function parseDestination(input: FormNode, table: RouteTable, call: Ec2Call): string {
  refuseParameters(input, ['DestinationPrefixListId'], 'specify a DestinationCidrBlock')
  const destination = canonicalRange(eitherRange(input, 'DestinationCidrBlock', 'DestinationIpv6CidrBlock'))
  const isLocal = call.find('vpc', table.vpc).ranges.some(({ cidr }) => includesRange(cidr, destination))
  if (isLocal && !table.routes.some((route) => route.destination === destination))
    throw invalidValue(`The destination ${destination} is within the VPC, whose local route cannot be changed`)
  return destination
}

function parseRoute(input: FormNode, table: RouteTable, call: Ec2Call): Route {
  refuseParameters(input, OTHER_TARGETS, 'routes lead to a GatewayId or a NatGatewayId')
  const destination = parseDestination(input, table, call)
  const nat = optionalValue(input, 'NatGatewayId')
  if (nat !== undefined && optionalValue(input, 'GatewayId') !== undefined)
    throw invalidCombination('The parameters GatewayId and NatGatewayId cannot both be specified')
  const target =
    nat === undefined ? call.find('internet-gateway', needValue(input, 'GatewayId')) : call.find('natgateway', nat)
  checkSameVpc(table.vpc, target)
  return { destination, target: target.id }
}

/** @throws ApiError `InvalidRoute.NotFound` */
function routesWithout({ id, routes }: RouteTable, destination: string): readonly Route[] {
  const others = routes.filter((route) => route.destination !== destination)
  if (others.length === routes.length)
    refuse('InvalidRoute.NotFound', `There is no route to ${destination} in the route table ${id}`)
  return others
}

export const CreateRoute: Ec2Operation = (input, call) => {
  const table = call.resource('route-table', needValue(input, 'RouteTableId'))
  const route = parseRoute(input, table, call)
  const existing = table.routes.find(({ destination }) => destination === route.destination)
  if (existing?.target === route.target) return { return: true }
  if (existing !== undefined)
    refuse('RouteAlreadyExists', `The route identified by ${route.destination} already exists.`)
  if (table.routes.length >= ROUTES_MAX) refuse('RouteLimitExceeded', `A route table can have ${ROUTES_MAX} routes`)
  call.network.put({ ...table, routes: [...table.routes, route] })
  return { return: true }
}

export const ReplaceRoute: Ec2Operation = (input, call) => {
  const table = call.resource('route-table', needValue(input, 'RouteTableId'))
  const route = parseRoute(input, table, call)
  call.network.put({ ...table, routes: [...routesWithout(table, route.destination), route] })
  return { return: true }
}

export const DeleteRoute: Ec2Operation = (input, call) => {
  const table = call.resource('route-table', needValue(input, 'RouteTableId'))
  call.network.put({ ...table, routes: routesWithout(table, parseDestination(input, table, call)) })
  return { return: true }
}

// -------------------------------------------------------------- associations

const newAssociation = ({ id }: RouteTable): Association => ({ id: newNetworkId('rtbassoc'), target: id })

/** @returns the subnet that has the association of the request, or the VPC whose main table it names */
function holderOf(input: FormNode, call: Ec2Call) {
  const id = needValue(input, 'AssociationId')
  const subnet = call.network.all('subnet').find(({ routeTable }) => routeTable?.id === id)
  const vpc = call.network.all('vpc').find(({ mainRouteTable }) => mainRouteTable.id === id)
  call.authorize((subnet?.routeTable ?? vpc?.mainRouteTable)?.target)
  if (subnet !== undefined) return call.resource('subnet', subnet.id)
  if (vpc === undefined) refuse('InvalidAssociationID.NotFound', `The association '${id}' does not exist`)
  return vpc
}

export const AssociateRouteTable: Ec2Operation = (input, call) => {
  const table = call.resource('route-table', needValue(input, 'RouteTableId'))
  refuseParameters(input, ['GatewayId', 'PublicIpv4Pool'], 'specify a SubnetId')
  const subnet = call.resource('subnet', needValue(input, 'SubnetId'))
  checkSameVpc(table.vpc, subnet)
  const routeTable = subnet.routeTable ?? newAssociation(table)
  if (routeTable.target !== table.id)
    refuse('Resource.AlreadyAssociated', `${subnet.id} is already associated with ${routeTable.target}`)
  call.network.put({ ...subnet, routeTable })
  return { associationId: routeTable.id, associationState: ASSOCIATED }
}

export const ReplaceRouteTableAssociation: Ec2Operation = (input, call) => {
  const table = call.resource('route-table', needValue(input, 'RouteTableId'))
  const holder = holderOf(input, call)
  checkSameVpc('vpc' in holder ? holder.vpc : holder.id, table)
  const association = newAssociation(table)
  call.network.put(
    'vpc' in holder ? { ...holder, routeTable: association } : { ...holder, mainRouteTable: association },
  )
  return { newAssociationId: association.id, associationState: ASSOCIATED }
}

export const DisassociateRouteTable: Ec2Operation = (input, call) => {
  const holder = holderOf(input, call)
  if (!('vpc' in holder)) throw invalidValue(`The main route table of ${holder.id} can only be replaced`)
  call.network.put({ ...holder, routeTable: null })
  return { return: true }
}

/** Descriptions of the region, and lists of resources that no region has. */

import { DEFAULT_VPC } from '../../../records/network/vpc-defaults.ts'
import { invalidValue, refuse } from '../../errors/api-error.ts'
import type { Ec2Operation } from '../requests/ec2-call.ts'
import { applyFilters } from '../requests/ec2-lists.ts'
import { textsOf } from '../requests/ec2-protocol.ts'

export const DescribeAvailabilityZones: Ec2Operation = (input, call) => {
  call.authorize()
  const { zones, region } = call.plane
  const named = [...textsOf(input, 'ZoneName'), ...textsOf(input, 'ZoneId')]
  const unknown = named.find((zone) => !zones.includes(zone))
  if (unknown !== undefined) throw invalidValue(`Invalid availability zone: ${unknown}`)
  const chosen = zones.filter((zone) => named.length === 0 || named.includes(zone)).map((id) => ({ id }))
  const [zoneState, zoneType, optInStatus] = ['available', 'availability-zone', 'opt-in-not-required']
  const found = applyFilters(chosen, input, call, {
    'zone-name': ({ id }) => id,
    'zone-id': ({ id }) => id,
    'zone-type': () => zoneType,
    state: () => zoneState,
    'opt-in-status': () => optInStatus,
    'region-name': () => region,
    'group-name': () => region,
    'network-border-group': () => region,
  })
  const common = { zoneState, zoneType, optInStatus, regionName: region, groupName: region, networkBorderGroup: region }
  return { availabilityZoneInfo: found.map(({ id }) => ({ zoneName: id, zoneId: id, ...common })) }
}

export const DescribeAccountAttributes: Ec2Operation = (input, call) => {
  call.authorize()
  const values = { 'supported-platforms': 'VPC', 'default-vpc': DEFAULT_VPC }
  const wanted = textsOf(input, 'AttributeName')
  return {
    accountAttributeSet: Object.entries(values)
      .filter(([name]) => wanted.length === 0 || wanted.includes(name))
      .map(([attributeName, attributeValue]) => ({ attributeName, attributeValueSet: [{ attributeValue }] })),
  }
}

const emptyList =
  (member: string, ids: string, notFound: string): Ec2Operation =>
  (input, call) => {
    call.authorize()
    const [id] = textsOf(input, ids)
    if (id !== undefined) refuse(notFound, `The ID '${id}' does not exist`)
    return { [member]: [] }
  }

/** Clients look for interfaces that still use a security group or a subnet before they delete it. Databases here have none. */
export const DescribeNetworkInterfaces = emptyList(
  'networkInterfaceSet',
  'NetworkInterfaceId',
  'InvalidNetworkInterfaceID.NotFound',
)

/** Clients look for the addresses of the service behind a VPC endpoint. */
export const DescribePrefixLists = emptyList('prefixListSet', 'PrefixListId', 'InvalidPrefixListId.NotFound')

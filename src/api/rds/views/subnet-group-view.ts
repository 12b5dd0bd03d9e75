/** The format of subnet groups in responses. */
import type { DBSubnetGroup } from '@aws-sdk/client-rds'
import { Network } from '../../../records/network/network.ts'
import {
  type SubnetGroup,
  subnetGroups,
  vpcOfSubnets,
  zonesOfSubnets,
} from '../../../records/resources/subnet-groups.ts'
import { arn, type Call } from '../requests/operation.ts'

/** @returns all groups by name */
export const showSubnetGroups = (call: Call): ReadonlyMap<string, DBSubnetGroup> =>
  new Map(
    subnetGroups(call.plane.database, call.plane.zones).map((group) => [group.name, showSubnetGroup(call, group)]),
  )

export function showSubnetGroup(call: Call, { name, description, subnets }: SubnetGroup): DBSubnetGroup {
  const network = new Network(call.plane)
  const zones = zonesOfSubnets(network, subnets, call.plane.zones)
  return {
    DBSubnetGroupName: name,
    DBSubnetGroupDescription: description,
    VpcId: vpcOfSubnets(network, subnets),
    SubnetGroupStatus: 'Complete',
    Subnets: subnets.map((subnet, index) => ({
      SubnetIdentifier: subnet,
      SubnetAvailabilityZone: { Name: zones[index] },
      SubnetOutpost: {},
      SubnetStatus: 'Active',
    })),
    DBSubnetGroupArn: arn(call, 'subgrp', name),
    SupportedNetworkTypes: ['IPV4'],
  }
}

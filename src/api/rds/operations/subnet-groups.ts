/** Operations on subnet groups. */
import type {
  CreateDBSubnetGroupMessage,
  CreateDBSubnetGroupResult,
  DBSubnetGroupMessage,
  DeleteDBSubnetGroupMessage,
  DescribeDBSubnetGroupsMessage,
  ModifyDBSubnetGroupMessage,
  ModifyDBSubnetGroupResult,
} from '@aws-sdk/client-rds'
import { Network } from '../../../records/network/network.ts'
import {
  DEFAULT_SUBNET_GROUP,
  deleteSubnetGroup,
  putSubnetGroup,
  subnetGroup,
  subnetGroups,
  vpcOfSubnets,
  zonesOfSubnets,
} from '../../../records/resources/subnet-groups.ts'
import { replaceTags } from '../../../records/resources/tags.ts'
import { invalidValue } from '../../errors/api-error.ts'
import { subnetGroupNamed } from '../requests/cluster-network.ts'
import { fault } from '../requests/fault.ts'
import { arn, type Call, type Operation, parseTags } from '../requests/operation.ts'
import { applyFilters, paginate } from '../requests/pagination.ts'
import { showSubnetGroup } from '../views/subnet-group-view.ts'

/** AWS's quotas. */
const GROUPS_MAX = 50
const SUBNETS_MAX = 20
const ZONES_MIN = 2

function parseName(given = ''): string {
  if (!/^[a-z][\w. -]{0,254}$/i.test(given))
    throw invalidValue(
      'The parameter DBSubnetGroupName must begin with a letter, and have at most 255 letters, digits, periods, underscores, spaces and hyphens.',
    )
  const name = given.toLowerCase()
  if (name === DEFAULT_SUBNET_GROUP) throw invalidValue('The parameter DBSubnetGroupName must not be Default.')
  return name
}

/** @param current the subnets that the group has. They may stay although they do not exist, and decide the VPC */
function parseSubnets(
  { plane }: Call,
  given: readonly string[] | undefined,
  current: readonly string[] = [],
): readonly string[] {
  const subnets = [...new Set(given)]
  const added = subnets.filter((id) => !current.includes(id))
  if (added.length > 0 && subnets.length > SUBNETS_MAX)
    throw fault('DBSubnetQuotaExceededFault', `A DB subnet group can have ${SUBNETS_MAX} subnets.`)
  const network = new Network(plane)
  const vpc = vpcOfSubnets(network, [...current, ...added])
  for (const id of added) {
    const subnet = network.find('subnet', id)
    if (subnet === undefined)
      throw fault('InvalidSubnet', `The subnet ID '${id}' does not exist. DescribeSubnets of EC2 lists the subnets.`)
    if (subnet.vpc !== vpc)
      throw invalidValue(
        `The subnets of a DB subnet group must be in one VPC: ${id} is in ${subnet.vpc}, not in ${vpc}.`,
      )
  }
  const zones = new Set(zonesOfSubnets(network, subnets, plane.zones))
  if (zones.size < ZONES_MIN)
    throw fault(
      'DBSubnetGroupDoesNotCoverEnoughAZs',
      `The DB subnet group doesn't meet Availability Zone (AZ) coverage requirement. Current AZ coverage: ${[...zones].join(', ')}. Add subnets to cover at least ${ZONES_MIN} AZs.`,
    )
  return subnets
}

export const createDBSubnetGroup: Operation<CreateDBSubnetGroupMessage, CreateDBSubnetGroupResult> = (input, call) => {
  const name = parseName(input.DBSubnetGroupName)
  const group = {
    name,
    description: input.DBSubnetGroupDescription ?? '',
    subnets: parseSubnets(call, input.SubnetIds),
  }
  const tags = parseTags(input.Tags)
  const { database, zones } = call.plane
  return call.plane.transaction(() => {
    if (subnetGroup(database, name, zones) !== undefined)
      throw fault('DBSubnetGroupAlreadyExistsFault', `The DB subnet group '${name}' already exists.`)
    if (subnetGroups(database, zones).length > GROUPS_MAX)
      throw fault('DBSubnetGroupQuotaExceededFault', `There are ${GROUPS_MAX} DB subnet groups, which is the quota.`)
    putSubnetGroup(database, group)
    replaceTags(database, arn(call, 'subgrp', name), tags)
    return { DBSubnetGroup: showSubnetGroup(call, group) }
  })
}

export const describeDBSubnetGroups: Operation<DescribeDBSubnetGroupsMessage, DBSubnetGroupMessage> = (input, call) => {
  const { DBSubnetGroupName: named } = input
  const groups =
    named === undefined ? subnetGroups(call.plane.database, call.plane.zones) : [subnetGroupNamed(call, named)]
  const { items, marker } = paginate(applyFilters(groups, input, {}), input, ({ name }) => name)
  return { Marker: marker, DBSubnetGroups: items.map((group) => showSubnetGroup(call, group)) }
}

export const modifyDBSubnetGroup: Operation<ModifyDBSubnetGroupMessage, ModifyDBSubnetGroupResult> = (input, call) => {
  return call.plane.transaction(() => {
    const group = subnetGroupNamed(call, input.DBSubnetGroupName)
    if (group.name === DEFAULT_SUBNET_GROUP) throw invalidValue('The default DB subnet group cannot be modified.')
    const subnets = parseSubnets(call, input.SubnetIds, group.subnets)
    const changed = { ...group, subnets, description: input.DBSubnetGroupDescription ?? group.description }
    putSubnetGroup(call.plane.database, changed)
    return { DBSubnetGroup: showSubnetGroup(call, changed) }
  })
}

export const deleteDBSubnetGroup: Operation<DeleteDBSubnetGroupMessage, undefined> = (input, call) =>
  call.plane.transaction(() => {
    const { name } = subnetGroupNamed(call, input.DBSubnetGroupName)
    const user = call.plane.clusters().find(({ settings }) => settings.subnetGroup === name)
    if (name === DEFAULT_SUBNET_GROUP || user !== undefined)
      throw fault(
        'InvalidDBSubnetGroupStateFault',
        user === undefined
          ? 'The default DB subnet group cannot be deleted.'
          : `Cannot delete the subnet group '${name}' because at least one database instance: ${user.name} is still using it.`,
      )
    deleteSubnetGroup(call.plane.database, name)
    return undefined
  })

/** Operations on VPCs and their ranges. */

import { newNetworkId, type Vpc, type VpcRange } from '../../../records/network/network-resources.ts'
import { DEFAULT_VPC, defaultAclId, defaultGroupId, newVpc } from '../../../records/network/vpc-defaults.ts'
import { includesRange, overlap } from '../../../system/network/address-ranges.ts'
import { invalidCombination, refuse } from '../../errors/api-error.ts'
import { dependencyViolation, type Ec2Call, type Ec2Operation } from '../requests/ec2-call.ts'
import { choiceOf, flagOf, needValue, refuseParameters } from '../requests/ec2-input.ts'
import { describe } from '../requests/ec2-lists.ts'
import type { Output } from '../requests/ec2-protocol.ts'
import { parseCidrBlock } from '../requests/ec2-ranges.ts'

/** The most that AWS grants. */
const RANGES_MAX = 50

const showRange = ({ id, cidr }: VpcRange, state = 'associated'): Output => ({
  associationId: id,
  cidrBlock: cidr,
  cidrBlockState: { state },
})

const show = ({ id, ranges }: Vpc, call: Ec2Call): Output => ({
  vpcId: id,
  ownerId: call.plane.account,
  state: 'available',
  cidrBlock: ranges[0].cidr,
  dhcpOptionsId: 'default',
  instanceTenancy: 'default',
  isDefault: id === DEFAULT_VPC,
  cidrBlockAssociationSet: ranges.map((range) => showRange(range)),
  tagSet: call.showTags(id),
})

export const CreateVpc: Ec2Operation = (input, call) => {
  const id = call.create('vpc')
  choiceOf(input, 'InstanceTenancy', ['default'])
  refuseParameters(input, ['VpcEncryptionControl'], 'require TLS with the parameters of the cluster')
  const resources = newVpc(call.plane.account, id, parseCidrBlock(input, 'InvalidVpc.Range'))
  for (const each of resources) call.network.put(each)
  return { vpc: show(resources[0], call) }
}

export const DescribeVpcs = describe('vpc', {
  ids: 'VpcId',
  member: 'vpcSet',
  show,
  filters: () => ({
    'vpc-id': ({ id }) => id,
    'is-default': ({ id }) => id === DEFAULT_VPC,
    cidr: ({ ranges }) => ranges[0].cidr,
    'cidr-block': ({ ranges }) => ranges[0].cidr,
    'cidr-block-association.cidr-block': ({ ranges }) => ranges.map(({ cidr }) => cidr),
    'cidr-block-association.association-id': ({ ranges }) => ranges.map(({ id }) => id),
    'cidr-block-association.state': () => 'associated',
    'dhcp-options-id': () => 'default',
    state: () => 'available',
  }),
})

export const DeleteVpc: Ec2Operation = (input, call) => {
  const { id, mainRouteTable } = call.resource('vpc', needValue(input, 'VpcId'))
  const { account } = call.plane
  const own = [mainRouteTable.target, defaultAclId(account, id), defaultGroupId(account, id)]
  for (const each of [id, ...own]) call.delete(each)
  for (const kind of [
    'subnet',
    'internet-gateway',
    'vpc-endpoint',
    'security-group',
    'route-table',
    'network-acl',
  ] as const) {
    const left = call.network.all(kind).find(({ vpc }) => vpc === id)
    if (left !== undefined) throw dependencyViolation(id, left.id)
  }
  return { return: true }
}

const ATTRIBUTES = ['enableDnsSupport', 'enableDnsHostnames', 'enableNetworkAddressUsageMetrics'] as const

export const DescribeVpcAttribute: Ec2Operation = (input, call) => {
  const vpc = call.resource('vpc', needValue(input, 'VpcId'))
  const attribute = choiceOf(input, 'Attribute', ATTRIBUTES)
  if (attribute === undefined) throw invalidCombination('No attributes specified.')
  return { vpcId: vpc.id, [attribute]: { value: vpc[attribute] } }
}

export const ModifyVpcAttribute: Ec2Operation = (input, call) => {
  const vpc = call.resource('vpc', needValue(input, 'VpcId'))
  const changes = ATTRIBUTES.flatMap((name) => {
    const value = flagOf(input, `E${name.slice(1)}.Value`)
    return value === undefined ? [] : [[name, value] as const]
  })
  if (changes.length === 0) throw invalidCombination('No attributes specified.')
  call.network.put({ ...vpc, ...Object.fromEntries(changes) })
  return { return: true }
}

export const AssociateVpcCidrBlock: Ec2Operation = (input, call) => {
  const vpc = call.resource('vpc', needValue(input, 'VpcId'))
  const range = { id: newNetworkId('vpc-cidr-assoc'), cidr: parseCidrBlock(input, 'InvalidVpc.Range') }
  const other = vpc.ranges.find(({ cidr }) => overlap(cidr, range.cidr))
  if (other !== undefined) refuse('CidrConflict', `The CIDR '${range.cidr}' conflicts with ${other.cidr}`)
  if (vpc.ranges.length >= RANGES_MAX) refuse('CidrLimitExceeded', `A VPC can have ${RANGES_MAX} CIDR blocks`)
  call.network.put({ ...vpc, ranges: [...vpc.ranges, range] })
  return { vpcId: vpc.id, cidrBlockAssociation: showRange(range) }
}

export const DisassociateVpcCidrBlock: Ec2Operation = (input, call) => {
  const id = needValue(input, 'AssociationId')
  const vpc = call.network.all('vpc').find(({ ranges }) => ranges.some((range) => range.id === id))
  call.authorize(vpc?.id)
  if (vpc === undefined) refuse('InvalidVpcCidrBlockAssociationID.NotFound', `The association '${id}' does not exist`)
  const [primary, ...others] = vpc.ranges
  const range = others.find((each) => each.id === id)
  if (range === undefined) refuse('OperationNotPermitted', `The primary CIDR block of ${vpc.id} cannot be removed`)
  const user = call.network
    .all('subnet')
    .find((subnet) => subnet.vpc === vpc.id && includesRange(range.cidr, subnet.cidr))
  if (user !== undefined) refuse('InvalidCidrBlock.InUse', `The subnet ${user.id} is in ${range.cidr}`)
  call.network.put({ ...vpc, ranges: [primary, ...others.filter((each) => each !== range)] })
  return { vpcId: vpc.id, cidrBlockAssociation: showRange(range, 'disassociated') }
}

/** Operations on network ACLs, their entries and their associations. */

import {
  type AclEntry,
  type NetworkAcl,
  newNetworkId,
  type Subnet,
} from '../../../records/network/network-resources.ts'
import { defaultAclId } from '../../../records/network/vpc-defaults.ts'
import { canonicalRange, familyOf } from '../../../system/network/address-ranges.ts'
import { invalidValue, missingParameter, refuse } from '../../errors/api-error.ts'
import type { FormNode } from '../../query/form.ts'
import { checkSameVpc, dependencyViolation, type Ec2Call, type Ec2Operation } from '../requests/ec2-call.ts'
import { choiceOf, eitherRange, flagOf, needInteger, needValue, PORT_MAX } from '../requests/ec2-input.ts'
import { describe } from '../requests/ec2-lists.ts'
import type { Output } from '../requests/ec2-protocol.ts'

/** The most that AWS grants, in each direction. */
const ENTRIES_MAX = 80
/** The number of the entries that deny everything else. */
const LAST_NUMBER = 32_767
const BYTE_MAX = 255
const PROTOCOLS: ReadonlyMap<string, string> = new Map(Object.entries({ all: '-1', icmp: '1', tcp: '6', udp: '17' }))
const WITH_PORTS = ['6', '17']
const ICMP = ['1', '58']

const isDefault = ({ id, vpc }: NetworkAcl, call: Ec2Call): boolean => id === defaultAclId(call.plane.account, vpc)

const subnetsOf = ({ id }: NetworkAcl, call: Ec2Call): Subnet[] =>
  call.network.all('subnet').filter(({ networkAcl }) => networkAcl.target === id)

const denyRest = (isEgress: boolean): AclEntry => ({
  isEgress,
  number: LAST_NUMBER,
  protocol: '-1',
  action: 'deny',
  cidr: '0.0.0.0/0',
})

const show = (acl: NetworkAcl, call: Ec2Call): Output => ({
  networkAclId: acl.id,
  vpcId: acl.vpc,
  ownerId: call.plane.account,
  default: isDefault(acl, call),
  entrySet: [...acl.entries, denyRest(true), denyRest(false)]
    .sort((a, b) => Number(b.isEgress) - Number(a.isEgress) || a.number - b.number)
    .map(({ isEgress, number, protocol, action, cidr, ports, icmp }) => ({
      ruleNumber: number,
      egress: isEgress,
      protocol,
      ruleAction: action,
      [familyOf(cidr) === 'ipv4' ? 'cidrBlock' : 'ipv6CidrBlock']: cidr,
      portRange: ports,
      icmpTypeCode: icmp,
    })),
  associationSet: subnetsOf(acl, call).map(({ id, networkAcl }) => ({
    networkAclAssociationId: networkAcl.id,
    networkAclId: acl.id,
    subnetId: id,
  })),
  tagSet: call.showTags(acl.id),
})

export const CreateNetworkAcl: Ec2Operation = (input, call) => {
  const vpc = call.resource('vpc', needValue(input, 'VpcId'))
  const acl = call.createOnce('network-acl', (id) => ({ id, vpc: vpc.id, entries: [] }))
  return { networkAcl: show(acl, call), clientToken: acl.clientToken }
}

export const DescribeNetworkAcls = describe('network-acl', {
  ids: 'NetworkAclId',
  member: 'networkAclSet',
  show,
  filters: (call) => ({
    'network-acl-id': ({ id }) => id,
    'vpc-id': ({ vpc }) => vpc,
    default: (acl) => isDefault(acl, call),
    'association.association-id': (acl) => subnetsOf(acl, call).map(({ networkAcl }) => networkAcl.id),
    'association.network-acl-id': (acl) => subnetsOf(acl, call).map(() => acl.id),
    'association.subnet-id': (acl) => subnetsOf(acl, call).map(({ id }) => id),
    'entry.cidr': ({ entries }) => entries.map(({ cidr }) => cidr),
    'entry.egress': ({ entries }) => entries.map(({ isEgress }) => isEgress),
    'entry.protocol': ({ entries }) => entries.map(({ protocol }) => protocol),
    'entry.rule-action': ({ entries }) => entries.map(({ action }) => action),
    'entry.rule-number': ({ entries }) => entries.map(({ number }) => number),
  }),
})

export const DeleteNetworkAcl: Ec2Operation = (input, call) => {
  const acl = call.resource('network-acl', needValue(input, 'NetworkAclId'))
  if (isDefault(acl, call)) throw invalidValue(`${acl.id} is the default network ACL, which is deleted with its VPC`)
  const [subnet] = subnetsOf(acl, call)
  if (subnet !== undefined) throw dependencyViolation(acl.id, subnet.id)
  call.delete(acl.id)
  return { return: true }
}

export const ReplaceNetworkAclAssociation: Ec2Operation = (input, call) => {
  const acl = call.resource('network-acl', needValue(input, 'NetworkAclId'))
  const id = needValue(input, 'AssociationId')
  const subnet = call.network.all('subnet').find(({ networkAcl }) => networkAcl.id === id)
  if (subnet === undefined) refuse('InvalidAssociationID.NotFound', `The association '${id}' does not exist`)
  call.authorize(subnet.id)
  checkSameVpc(acl.vpc, subnet)
  const networkAcl = { id: newNetworkId('aclassoc'), target: acl.id }
  call.network.put({ ...subnet, networkAcl })
  return { newAssociationId: networkAcl.id }
}

// -------------------------------------------------------------- entries

type EntryKey = Pick<AclEntry, 'isEgress' | 'number'>

const parseKey = (input: FormNode): EntryKey => ({
  isEgress: flagOf(input, 'Egress') ?? false,
  number: needInteger(input, 'RuleNumber', 1, LAST_NUMBER - 1),
})

function parseEntry(input: FormNode): AclEntry {
  const protocol =
    PROTOCOLS.get(needValue(input, 'Protocol').toLowerCase()) ?? `${needInteger(input, 'Protocol', -1, BYTE_MAX)}`
  const action = choiceOf(input, 'RuleAction', ['allow', 'deny'])
  if (action === undefined) throw missingParameter('RuleAction')
  const entry = {
    ...parseKey(input),
    protocol,
    action,
    cidr: canonicalRange(eitherRange(input, 'CidrBlock', 'Ipv6CidrBlock')),
  }
  if (ICMP.includes(protocol)) {
    const icmp = {
      type: needInteger(input, 'Icmp.Type', -1, BYTE_MAX),
      code: needInteger(input, 'Icmp.Code', -1, BYTE_MAX),
    }
    return { ...entry, icmp }
  }
  if (!WITH_PORTS.includes(protocol)) return entry
  const from = needInteger(input, 'PortRange.From', 0, PORT_MAX)
  return { ...entry, ports: { from, to: needInteger(input, 'PortRange.To', from, PORT_MAX) } }
}

/** @throws ApiError `InvalidNetworkAclEntry.NotFound` */
function entriesWithout({ id, entries }: NetworkAcl, { isEgress, number }: EntryKey): readonly AclEntry[] {
  const others = entries.filter((entry) => entry.isEgress !== isEgress || entry.number !== number)
  if (others.length === entries.length)
    refuse('InvalidNetworkAclEntry.NotFound', `The network ACL ${id} has no entry ${number}`)
  return others
}

export const CreateNetworkAclEntry: Ec2Operation = (input, call) => {
  const acl = call.resource('network-acl', needValue(input, 'NetworkAclId'))
  const entry = parseEntry(input)
  const others = acl.entries.filter(({ isEgress }) => isEgress === entry.isEgress)
  if (others.some(({ number }) => number === entry.number))
    refuse('NetworkAclEntryAlreadyExists', `The network ACL entry identified by ${entry.number} already exists.`)
  if (others.length >= ENTRIES_MAX)
    refuse('NetworkAclEntryLimitExceeded', `A network ACL can have ${ENTRIES_MAX} entries in each direction`)
  call.network.put({ ...acl, entries: [...acl.entries, entry] })
  return { return: true }
}

export const ReplaceNetworkAclEntry: Ec2Operation = (input, call) => {
  const acl = call.resource('network-acl', needValue(input, 'NetworkAclId'))
  const entry = parseEntry(input)
  call.network.put({ ...acl, entries: [...entriesWithout(acl, entry), entry] })
  return { return: true }
}

export const DeleteNetworkAclEntry: Ec2Operation = (input, call) => {
  const acl = call.resource('network-acl', needValue(input, 'NetworkAclId'))
  call.network.put({ ...acl, entries: entriesWithout(acl, parseKey(input)) })
  return { return: true }
}

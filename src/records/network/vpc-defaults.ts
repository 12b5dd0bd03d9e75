/**
 * The resources that each VPC has from its creation, and the default VPC of an account. Pure: ids follow from the id of the
 * VPC.
 */
import { DEFAULT_VPC } from '../../network/table.ts'
import type {
  AclEntry,
  NetworkAcl,
  RouteTable,
  RuleSource,
  SecurityGroup,
  SecurityRule,
  Subnet,
  Vpc,
} from './network-resources.ts'

export { DEFAULT_VPC }
export const DEFAULT_GROUP_NAME = 'default'
const EVERYWHERE = '0.0.0.0/0'

/** The 17 hexadecimal digits of the ids of a VPC's own resources. */
const digitsOf = (account: string, vpc: string): string =>
  vpc === DEFAULT_VPC ? `0defa${account}` : vpc.slice('vpc-'.length)

export const defaultGroupId = (account: string, vpc: string): string => `sg-${digitsOf(account, vpc)}`
/** Whether it is the default group of any account's default VPC. */
export const isOpenGroupId = (id: string): boolean => /^sg-0defa\d{12}$/.test(id)
export const defaultAclId = (account: string, vpc: string): string => `acl-${digitsOf(account, vpc)}`
export const defaultSubnetId = (zone: string): string => `subnet-${zone}`

export const allTraffic = (
  id: string,
  isEgress: boolean,
  source: RuleSource,
  description: string | null = null,
): SecurityRule => ({ id, isEgress, protocol: '-1', fromPort: -1, toPort: -1, source, description })

/** AWS adds this rule to each new group; clients that manage all rules remove it. */
export const everythingOut = (id: string): SecurityRule => allTraffic(id, true, { kind: 'ipv4', cidr: EVERYWHERE })

function defaultGroup(account: string, vpc: string): SecurityGroup {
  const id = defaultGroupId(account, vpc)
  const ruleId = (index: number): string => `sgr-${index}${digitsOf(account, vpc).slice(1)}`
  // Unlike on AWS, because `up --listen` is meant to be reached without further steps.
  const note = 'Clients of borealis up --listen'
  const open = [
    allTraffic(ruleId(3), false, { kind: 'ipv4', cidr: EVERYWHERE }, note),
    allTraffic(ruleId(4), false, { kind: 'ipv6', cidr: '::/0' }, note),
  ]
  const rules = [everythingOut(ruleId(1)), allTraffic(ruleId(2), false, { kind: 'group', id })]
  return {
    ...{ id, vpc, name: DEFAULT_GROUP_NAME, description: 'default VPC security group' },
    rules: vpc === DEFAULT_VPC ? [...rules, ...open] : rules,
  }
}

const allowAll = (isEgress: boolean): AclEntry => ({
  isEgress,
  number: 100,
  protocol: '-1',
  action: 'allow',
  cidr: EVERYWHERE,
})

export function newVpc(
  account: string,
  id: string,
  cidr: string,
): readonly [Vpc, RouteTable, NetworkAcl, SecurityGroup] {
  const digits = digitsOf(account, id)
  const routeTable = `rtb-${digits}`
  return [
    {
      id,
      ranges: [{ id: id.replace('vpc-', 'vpc-cidr-assoc-'), cidr }],
      enableDnsSupport: true,
      enableDnsHostnames: id === DEFAULT_VPC,
      enableNetworkAddressUsageMetrics: false,
      mainRouteTable: { id: `rtbassoc-${digits}`, target: routeTable },
    },
    { id: routeTable, vpc: id, routes: [] },
    { id: defaultAclId(account, id), vpc: id, entries: [allowAll(false), allowAll(true)] },
    defaultGroup(account, id),
  ]
}

export const newSubnet = (account: string, place: Pick<Subnet, 'id' | 'vpc' | 'cidr' | 'zone'>): Subnet => ({
  ...place,
  mapPublicIpOnLaunch: false,
  hostnameType: 'ip-name',
  hasDnsRecords: false,
  routeTable: null,
  networkAcl: { id: place.id.replace('subnet-', 'aclassoc-'), target: defaultAclId(account, place.vpc) },
})

/** The default VPC stands for the machine. It has a subnet in each zone. */
export const defaultNetwork = (account: string, zones: readonly string[]): readonly { readonly id: string }[] => [
  ...newVpc(account, DEFAULT_VPC, '127.20.0.0/16'),
  ...zones.map((zone, i) =>
    newSubnet(account, { id: defaultSubnetId(zone), vpc: DEFAULT_VPC, cidr: `127.20.${i * 64}.0/18`, zone }),
  ),
]

/** Applies VPCs and security groups to a connection, as AWS does. Pure. */
import { prefixOf } from '../system/network/address-ranges.ts'
import { isInRange } from './addresses.ts'
import type { Decision, Group, Member, NetworkInterface, Placement, Rule } from './table.ts'

export type Verdict = Omit<Decision, 'target'>

export const allow = (reason: string): Verdict => ({ isAllowed: true, reason })
export const refuse = (reason: string): Verdict => ({ isAllowed: false, reason })

/** The side that opens a connection. */
export interface Client extends Placement {
  readonly privateAddress: string
}

/** The other side of a connection, as a rule sees it. */
interface Peer {
  /** null: a public IPv4 address that is not known. */
  readonly address: string | null
  readonly groups: readonly string[] | null
}

/** Traffic between VPCs uses public addresses, to which rules that name a group do not apply. */
const INTERNET: Peer = { address: null, groups: null }

export const coversPort = ({ fromPort, toPort }: Rule, port: number): boolean => fromPort <= port && port <= toPort
export const namesGroup = ({ peer }: Rule): boolean => !peer.includes('/')

function matches(rule: Rule, port: number, { address, groups }: Peer): boolean {
  const { peer } = rule
  if (!coversPort(rule, port)) return false
  if (namesGroup(rule)) return groups?.includes(peer) ?? false
  return address === null ? prefixOf(peer) === 0 && isInRange(peer, '0.0.0.0') : isInRange(peer, address)
}

/** Looks for a rule in the groups of one side. */
export function checkRules(
  groups: readonly Group[],
  { groups: own }: Placement,
  direction: 'inbound' | 'outbound',
  port: number,
  peer: Peer,
): Verdict {
  if (own === null) return allow(`no security group filters ${direction} traffic`)
  const traffic = `TCP port ${port} ${direction === 'inbound' ? 'from' : 'to'}`
  for (const group of groups) {
    const rule = own.includes(group.id) ? group[direction].find((each) => matches(each, port, peer)) : undefined
    if (rule !== undefined) return allow(`${group.id} allows ${direction} ${traffic} ${rule.peer}`)
  }
  const peers = [...(peer.groups ?? []), peer.address ?? '0.0.0.0/0']
  return refuse(`no ${direction} rule of ${own.join(' or ')} allows ${traffic} ${peers.join(' or ')}`)
}

function checkInterface(groups: readonly Group[], client: Client, member: Member, to: NetworkInterface): Verdict {
  const isSameAccount = client.account === member.account
  const isSameVpc = isSameAccount && client.vpc === member.vpc
  if (!isSameVpc && !to.isPublic)
    return refuse(
      isSameAccount
        ? `${to.name} is in ${member.vpc}, not in ${client.vpc}, and is not publicly accessible`
        : 'it is not publicly accessible',
    )
  const target = isSameVpc ? { address: to.privateAddress, groups: member.groups } : INTERNET
  const source = isSameVpc ? { address: client.privateAddress, groups: client.groups } : INTERNET
  const outbound = checkRules(groups, client, 'outbound', member.port, target)
  const inbound = checkRules(groups, member, 'inbound', member.port, source)
  const foreign = `the target ${inbound.isAllowed ? 'admits' : 'does not admit'} public clients`
  const isAllowed = outbound.isAllowed && inbound.isAllowed
  const reasons = [outbound, isSameAccount ? inbound : { ...inbound, reason: foreign }]
    .filter((each) => each.isAllowed === isAllowed)
    .map(({ reason }) => reason)
  return { isAllowed, reason: reasons.join('; ') }
}

/** Returns the first refusal, or else the first verdict. */
export const strictest = (verdicts: readonly Verdict[]): Verdict =>
  verdicts.find(({ isAllowed }) => !isAllowed) ?? verdicts[0] ?? refuse('the cluster has no instances')

/** Allows a connection that can end at any of `interfaces` only if the rules allow it to all of them. */
export const checkMember = (
  groups: readonly Group[],
  client: Client,
  member: Member,
  interfaces: readonly NetworkInterface[] = member.interfaces,
): Verdict => strictest(interfaces.map((each) => checkInterface(groups, client, member, each)))

/** Decides for all interfaces of both members. */
export const checkMembers = (groups: readonly Group[], from: Member, to: Member): Verdict =>
  strictest(from.interfaces.map(({ privateAddress }) => checkMember(groups, { ...from, privateAddress }, to)))

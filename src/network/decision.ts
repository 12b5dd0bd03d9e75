/** Decides whether an instance or a program may open a TCP connection (docs/use/networks.md#what-is-reachable). Pure. */
import { destinationOf, formatAddress } from './addresses.ts'
import { type Destination, findDestination, findOwner, type Owner } from './destination.ts'
import { allow, type Client, checkMember, checkRules, refuse, type Verdict } from './security-groups.ts'
import { DEFAULT_VPC, type Decision, type Member, type NetworkTable, type Source, type Target } from './table.ts'

interface Caller extends Client {
  /** undefined for a program. */
  readonly cluster?: Member
}

/** Endpoints of other accounts get the same refusal as unused addresses, so that they cannot be discovered. */
const NO_ENDPOINT: Verdict = {
  ...refuse('it is neither an endpoint of this account in this region, nor a public one that the rules allow'),
  isUnknown: true,
}

function callerOf({ members }: NetworkTable, source: Source): Caller | undefined {
  if (source.kind === 'program') return source
  const { member, interfaces: [own] = [] } = findOwner(members, source.address) ?? {}
  return member && own && { ...member, privateAddress: own.privateAddress, cluster: member }
}

function isImportSource({ resolved }: NetworkTable, { cluster }: Caller, address: string, port: number): boolean {
  const source = cluster?.importSource
  return source?.port === port && resolved.some((each) => each.host === source.host && each.addresses.includes(address))
}

/** Returns why a cluster needs no rules to reach a member, if it needs none. */
export function exemption(from: Member, to: Member): Verdict | undefined {
  if (from.id === to.id) return allow('a cluster reaches its own instances')
  if (from.deployment !== undefined && from.deployment === to.deployment)
    return allow('the two sides of a blue/green deployment reach each other')
  return undefined
}

function toMember({ groups }: NetworkTable, caller: Caller, { member, interfaces, isInternal }: Owner): Verdict {
  const verdict =
    (caller.cluster && exemption(caller.cluster, member)) ??
    (isInternal ? refuse('it is an internal instance') : checkMember(groups, caller, member, interfaces))
  return verdict.isAllowed || member.account === caller.account ? verdict : NO_ENDPOINT
}

const toHost = ({ vpc }: Caller): Verdict =>
  vpc === DEFAULT_VPC
    ? allow(`${DEFAULT_VPC} contains the other servers of the region's hosts`)
    : refuse(`the region's hosts are reachable only from ${DEFAULT_VPC}, not from ${vpc}`)

function judge(table: NetworkTable, caller: Caller, to: Destination, address: string, port: number): Verdict {
  const isProgram = caller.cluster === undefined
  if (caller.cluster?.isTemporary && !(to.is === 'member' && to.member.id === caller.cluster.id))
    return { ...refuse('a temporary cluster reaches only its own instances'), isAlwaysEnforced: true }
  if (to.is === 'link-local') return refuse('link-local addresses are never reachable')
  if (to.is === 'service')
    return isProgram && (to.service === 'API' || to.service === 'DNS server')
      ? allow(`programs reach the region's ${to.service}`)
      : refuse(`it is the port of the region's ${to.service}`)
  if (isImportSource(table, caller, address, port)) return allow("it is the source of the cluster's import")
  switch (to.is) {
    case 'member':
      return toMember(table, caller, to)
    case 'group port':
      if (to.member.id === caller.cluster?.id) return allow('a cluster reaches its own instances')
      return caller.vpc === DEFAULT_VPC || isProgram ? refuse('it is an internal port of the region') : toHost(caller)
    case 'login server':
      return isProgram ? refuse("it is the port of the region's login server") : allow('it verifies IAM tokens')
    case 'unlisted':
      return NO_ENDPOINT
    case 'this host':
      return isProgram ? allow('programs reach the other servers of their own host') : toHost(caller)
    case 'other host':
      return toHost(caller)
    case 'outside':
      return checkRules(table.groups, caller, 'outbound', port, { address, groups: null })
  }
}

export function decide(table: NetworkTable, source: Source, target: Target): Decision {
  const address = destinationOf(target.address)
  const place = formatAddress(address, target.port)
  const caller = callerOf(table, source)
  if (caller === undefined)
    return { ...refuse("the instance is not in this host's network table"), target: place, isUnknown: true }
  const to = findDestination(table, target)
  const isVisible = to.is === 'member' && to.member.account === caller.account
  return {
    ...judge(table, caller, to, address, target.port),
    target: isVisible ? `${to.member.kind} ${to.member.name} (${place})` : place,
  }
}

/** Translates an account's subnets and security groups for the network table. Each record is read once. */

import type { Group, ProgramSource } from '../../network/table.ts'
import { Network, type NetworkOwner } from '../../records/network/network.ts'
import type { Subnet } from '../../records/network/network-resources.ts'
import { defaultSubnetId } from '../../records/network/vpc-defaults.ts'
import { subnetGroups } from '../../records/resources/subnet-groups.ts'
import { UserError } from '../../system/user-error.ts'
import { securityGroupIds, tcpRules } from './connection-rules.ts'
import { programAddress } from './private-addresses.ts'

/** AWS's limit for a network interface. */
const GROUPS_MAX = 16

export class AccountNetwork {
  readonly account: string
  readonly #owner: NetworkOwner
  readonly #network: Network
  readonly #groups = new Map<string, Group | undefined>()
  readonly #subnets = new Map<string, Subnet | undefined>()
  #subnetGroups: ReadonlyMap<string, readonly string[]> | undefined

  constructor(owner: NetworkOwner) {
    this.account = owner.account
    this.#owner = owner
    this.#network = new Network(owner)
  }

  group(id: string): Group | undefined {
    return this.#groups.getOrInsertComputed(id, () => {
      const group = this.#network.find('security-group', id)
      return group && { id, inbound: tcpRules(group, 'inbound'), outbound: tcpRules(group, 'outbound') }
    })
  }

  /** Lists all groups, as programs can be in those that no cluster has. */
  groups(): Group[] {
    return this.#network.all('security-group').flatMap(({ id }) => this.group(id) ?? [])
  }

  /** @returns null if none of them exists, which earlier versions accepted */
  groupIds(placement: Parameters<typeof securityGroupIds>[1]): readonly string[] | null {
    const ids = securityGroupIds(this.account, placement)
    return placement.securityGroups.length > 0 && ids.every((id) => this.group(id) === undefined) ? null : ids
  }

  #subnet(id: string): Subnet | undefined {
    return this.#subnets.getOrInsertComputed(id, () => this.#network.find('subnet', id))
  }

  /** Returns the default subnets if none of these exists, which earlier versions accepted. */
  subnets(ids: readonly string[]): Subnet[] {
    const found = ids.flatMap((id) => this.#subnet(id) ?? [])
    return found.length > 0 ? found : this.#owner.zones.flatMap((zone) => this.#subnet(defaultSubnetId(zone)) ?? [])
  }

  /** Returns a DB subnet group's subnet in a zone, or its first one if it has none there. */
  subnetIn(subnetGroup: string, zone: string): Subnet {
    const { database, zones } = this.#owner
    this.#subnetGroups ??= new Map(subnetGroups(database, zones).map(({ name, subnets }) => [name, subnets]))
    const subnets = this.subnets(this.#subnetGroups.get(subnetGroup) ?? [])
    const subnet = subnets.find((each) => each.zone.endsWith(zone)) ?? subnets[0]
    if (subnet === undefined) throw new TypeError('the region has no zones')
    return subnet
  }

  /** @param securityGroups ids or names; empty: the VPC's default group @throws UserError */
  programSource(subnetId: string, securityGroups: readonly string[]): ProgramSource {
    const { account } = this
    const subnet = this.#network.find('subnet', subnetId)
    if (subnet === undefined)
      throw new UserError(`account ${account} has no subnet ${JSON.stringify(subnetId)}: see aws ec2 describe-subnets`)
    if (securityGroups.length > GROUPS_MAX) throw new UserError(`at most ${GROUPS_MAX} security groups are allowed`)
    const { vpc } = subnet
    const candidates = this.#network.all('security-group').filter((each) => each.vpc === vpc)
    const ids = securityGroups.map((given) => {
      const group = candidates.find(({ id }) => id === given) ?? candidates.find(({ name }) => name === given)
      if (group !== undefined) return group.id
      throw new UserError(
        `${vpc}, the VPC of ${subnetId}, has no security group ${JSON.stringify(given)}: see aws ec2 describe-security-groups`,
      )
    })
    return {
      kind: 'program',
      account,
      vpc,
      subnet: subnetId,
      groups: securityGroupIds(account, { vpc, securityGroups: [...new Set(ids)] }),
      privateAddress: programAddress(subnet),
    }
  }
}

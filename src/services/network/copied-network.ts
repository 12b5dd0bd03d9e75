/** The network of a cluster that a command or the console copies. Unlike with the API's defaults, no further client may reach it. */
import { Network, type NetworkOwner } from '../../records/network/network.ts'
import { newNetworkId } from '../../records/network/network-resources.ts'
import { DEFAULT_VPC, isOpenGroupId } from '../../records/network/vpc-defaults.ts'
import { DEFAULT_SUBNET_GROUP, subnetGroup, vpcOfSubnets } from '../../records/resources/subnet-groups.ts'
import type { ClusterSettings } from '../../records/settings/cluster-settings.ts'
import { vpcOf } from './connection-rules.ts'

export type NetworkSettings = Pick<ClusterSettings, 'subnetGroup' | 'vpc' | 'securityGroups'>

export const DEFAULT_NETWORK: NetworkSettings = {
  subnetGroup: DEFAULT_SUBNET_GROUP,
  vpc: DEFAULT_VPC,
  securityGroups: [],
}

/** Whether a cluster is anywhere but in the default group of the default VPC. */
export const isRestricted = (settings: NetworkSettings): boolean =>
  vpcOf(settings) !== DEFAULT_VPC || !settings.securityGroups.every(isOpenGroupId)

/** @returns the source's network; undefined if the owner lacks a part of it, as after a deletion or in another region */
export function sameNetwork(owner: NetworkOwner, source: NetworkSettings): NetworkSettings | undefined {
  const network = new Network(owner)
  const vpc = vpcOf(source)
  const subnets = [source.subnetGroup, DEFAULT_SUBNET_GROUP]
    .map((name) => subnetGroup(owner.database, name, owner.zones))
    .find((group) => group !== undefined && vpcOfSubnets(network, group.subnets) === vpc)
  const securityGroups = isRestricted(source) ? source.securityGroups : []
  const hasGroups = securityGroups.every((id) => network.find('security-group', id)?.vpc === vpc)
  return subnets !== undefined && hasGroups ? { subnetGroup: subnets.name, vpc, securityGroups } : undefined
}

/** Gives a copy a security group without rules, so that a missing network neither exposes data nor prevents a recovery. */
export function closedNetwork(owner: NetworkOwner, cluster: string, say: (line: string) => void): NetworkSettings {
  const network = new Network(owner)
  const prefix = `copy-${cluster}-`
  // An earlier attempt may have left one.
  let { id } =
    network
      .all('security-group')
      .find(({ vpc, name, rules }) => vpc === DEFAULT_VPC && name.startsWith(`${prefix}sg-`) && rules.length === 0) ??
    {}
  if (id === undefined) {
    id = newNetworkId('sg')
    network.put({
      id,
      vpc: DEFAULT_VPC,
      name: prefix + id,
      description: 'Replaces the network of its source',
      rules: [],
    })
  }
  say(
    `warning: the source's network does not exist here, so ${cluster} gets the security group ${id}, which has no rules (docs/use/networks.md#copies-of-a-cluster)`,
  )
  return { ...DEFAULT_NETWORK, securityGroups: [id] }
}

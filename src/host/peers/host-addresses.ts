/** The IP addresses behind the addresses that hosts advertise (docs/spec/relay.md#dns-names). */
import { lookup } from 'node:dns/promises'
import { BlockList, isIP } from 'node:net'
import { knownAddress } from '../../system/network/known-addresses.ts'
import type { Home } from '../home/home.ts'
import type { Machine } from './machine.ts'
import { ownMachine, peerFiles, readMembership } from './membership.ts'

export const hasDnsName = ({ address }: Pick<Machine, 'address'>): boolean => isIP(address) === 0

/** Whether other machines could reach an IP address. Debian's `/etc/hosts` gives a machine's own name the address 127.0.1.1. */
export function isRoutable(address: string): boolean {
  const unreachable = new BlockList()
  for (const network of ['0.0.0.0', '127.0.0.0']) unreachable.addSubnet(network, 8)
  unreachable.addSubnet('::', 127, 'ipv6')
  unreachable.addSubnet('fe80::', 10, 'ipv6')
  return !unreachable.check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4')
}

/** Asks DNS. All hosts prefer IPv4, so that they choose the same address. @returns none if the lookup fails */
export async function resolveHost(name: string): Promise<string[]> {
  const found = (await lookup(name, { all: true }).catch(() => [])).filter(({ address }) => isRoutable(address))
  const family = found.some((each) => each.family === 4) ? 4 : 6
  return [...new Set(found.flatMap((each) => (each.family === family ? each.address : [])))]
}

/** Returns the IP address at which this host has last found a machine; undefined if it never has. */
export const ipAddressOf = (home: Pick<Home, 'peers'>, { address }: Pick<Machine, 'address'>): string | undefined =>
  knownAddress(peerFiles(home).addresses, address)

/** @returns undefined on a single machine */
export function ownIpAddress(home: Pick<Home, 'peers'>): string | undefined {
  const membership = readMembership(home)
  const own = membership && ownMachine(membership)
  return own && ipAddressOf(home, own)
}

/** Returns this host's machine with the IP address at which it listens. `checkOwnHome` records that at each start. */
export function boundMachine(home: Pick<Home, 'peers'>, machine: Machine): Machine {
  const address = ipAddressOf(home, machine)
  if (address === undefined) throw new Error(`${peerFiles(home).addresses} lacks ${machine.address}: restart this host`)
  return { ...machine, address }
}

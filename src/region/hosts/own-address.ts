/** Checks the address at which other hosts reach this machine. */

import { isIP, SocketAddress } from 'node:net'
import { isLabel, NAME_CHARS_MAX } from '../../gateway/endpoint-name.ts'
import type { Home } from '../../host/home/home.ts'
import { hasDnsName, ipAddressOf, isRoutable, resolveHost } from '../../host/peers/host-addresses.ts'
import { etcdClientPort, etcdPeerPort, type Machine } from '../../host/peers/machine.ts'
import { type Membership, ownMachine, peerFiles } from '../../host/peers/membership.ts'
import { recordAddresses } from '../../system/network/known-addresses.ts'
import { listenError } from '../../system/network/listen-error.ts'
import { within } from '../../system/time/within.ts'
import { UsageError, UserError } from '../../system/user-error.ts'

/** A start does not wait longer for the names of other hosts. The relay goes on asking. */
const RESOLVE_MS_MAX = 2000

function parseDnsName(text: string): string {
  const name = text.toLowerCase().replace(/\.$/, '')
  const labels = name.split('.')
  const last = labels.at(-1) ?? ''
  // The resolver takes names such as 10.1 and 0x7f for IPv4 addresses.
  if (name.length > NAME_CHARS_MAX || !labels.every(isLabel) || /^(?:\d+|0x[\da-f]*)$/.test(last))
    throw new UsageError(`--address ${JSON.stringify(text)}: the value must be a DNS name or an IP address`)
  if (last === 'localhost') throw new UsageError(`--address ${text}: other hosts cannot reach it`)
  // Removing that host would revoke this one's certificate too (`etcd-trust.ts`).
  if (/^host-\d+$/.test(last))
    throw new UsageError(`--address ${text}: the region names its hosts like that, so add a domain`)
  return name
}

/** @returns a DNS name in lower case, or an IP address as the kernel writes it @throws UsageError unless other machines could reach it */
export function parseHostAddress(text: string): string {
  if (isIP(text) === 0 || text.includes('%')) return parseDnsName(text)
  if (!isRoutable(text)) throw new UsageError(`--address ${text}: other hosts cannot reach it`)
  return new SocketAddress({ address: text, family: isIP(text) === 6 ? 'ipv6' : 'ipv4' }).address
}

/** @returns the IP address of this machine that an advertised address stands for, or why there is none */
async function findOwnAddress(advertised: string): Promise<string | { readonly problem: string }> {
  const [address, ...others] = isIP(advertised) === 0 ? await resolveHost(advertised) : [advertised]
  if (address === undefined) return { problem: 'does not resolve to an address that other hosts can reach' }
  // The name could then stand for a host and its copy.
  if (others.length > 0) return { problem: `resolves to several addresses (${[address, ...others].join(', ')})` }
  if ((await listenError(address, 0)) === undefined) return address
  return { problem: `${address === advertised ? '' : `resolves to ${address}, which `}is not an address of this host` }
}

/** Checks that the relay and etcd can listen. @throws UserError */
export async function checkPorts(machine: Pick<Machine, 'address' | 'port'>): Promise<void> {
  const address = await findOwnAddress(machine.address)
  if (typeof address !== 'string') throw new UserError(`${machine.address} ${address.problem}`)
  for (const port of [machine.port, etcdClientPort(machine), etcdPeerPort(machine)]) {
    const code = await listenError(address, port)
    if (code !== undefined)
      throw new UserError(`port ${port} of ${address} cannot be used (${code}): choose another --port`)
  }
}

/**
 * Two machines with the same storage nodes and member of etcd would break every quorum. It also records the present IP addresses of
 * the hosts with DNS names. @throws UserError
 */
export async function checkOwnHome(home: Home, membership: Membership): Promise<void> {
  const { self, machines } = membership
  const own = ownMachine(membership)
  if (own === undefined) throw new UserError(`${self} was removed from its region: delete its home, ${home.root}`)
  const address = await findOwnAddress(own.address)
  if (typeof address !== 'string')
    throw new UserError(
      `${home.root} is the home of ${self}, whose address ${own.address} ${address.problem}; a new host needs an empty home and borealis host join`,
    )
  const record = async (machine: Machine): Promise<void> => {
    const [found] = machine === own ? [address] : ((await within(RESOLVE_MS_MAX, resolveHost(machine.address))) ?? [])
    if (found !== undefined) recordAddresses(peerFiles(home).addresses, { [machine.address]: found })
  }
  await Promise.all(machines.filter(hasDnsName).map(record))
}

/** Whether this host's DNS name now stands for another of its addresses than the one at which it listens, as after a new DHCP lease. */
export async function hasNewAddress(home: Home, machine: Machine): Promise<boolean> {
  const address = hasDnsName(machine) && (await findOwnAddress(machine.address))
  return typeof address === 'string' && address !== ipAddressOf(home, machine)
}

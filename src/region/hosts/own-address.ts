/** Checks the address at which other hosts reach this machine. */

import { BlockList, isIP, SocketAddress } from 'node:net'
import type { Home } from '../../host/home/home.ts'
import { etcdClientPort, etcdPeerPort, type Machine } from '../../host/peers/machine.ts'
import { type Membership, ownMachine } from '../../host/peers/membership.ts'
import { listenError } from '../../system/network/listen-error.ts'
import { UsageError, UserError } from '../../system/user-error.ts'

/** @returns the address as the kernel writes it @throws UsageError unless other machines could reach it */
export function parseHostAddress(text: string): string {
  if (isIP(text) === 0 || text.includes('%'))
    throw new UsageError(`--address ${JSON.stringify(text)}: the value must be an IP address, such as 10.0.0.1`)
  const family = isIP(text) === 6 ? 'ipv6' : 'ipv4'
  const unreachable = new BlockList()
  for (const network of ['0.0.0.0', '127.0.0.0']) unreachable.addSubnet(network, 8)
  unreachable.addSubnet('::', 127, 'ipv6')
  if (unreachable.check(text, family)) throw new UsageError(`--address ${text}: other hosts cannot reach it`)
  return new SocketAddress({ address: text, family }).address
}

const isOwnAddress = async (address: string): Promise<boolean> => (await listenError(address, 0)) === undefined

/** Checks that the relay and etcd can listen. @throws UserError */
export async function checkPorts(machine: Pick<Machine, 'address' | 'port'>): Promise<void> {
  const { address } = machine
  if (!(await isOwnAddress(address))) throw new UserError(`${address} is not an address of this host`)
  for (const port of [machine.port, etcdClientPort(machine), etcdPeerPort(machine)]) {
    const code = await listenError(address, port)
    if (code !== undefined)
      throw new UserError(`port ${port} of ${address} cannot be used (${code}): choose another --port`)
  }
}

/** Two machines with the same storage nodes and member of etcd would break every quorum. @throws UserError */
export async function checkOwnHome({ root }: Home, membership: Membership): Promise<void> {
  const { self } = membership
  const address = ownMachine(membership)?.address
  if (address === undefined) throw new UserError(`${self} was removed from its region: delete its home, ${root}`)
  if (await isOwnAddress(address)) return
  throw new UserError(
    `${root} is the home of ${self}, whose address ${address} is not an address of this host; a new host needs an empty home and borealis host join`,
  )
}

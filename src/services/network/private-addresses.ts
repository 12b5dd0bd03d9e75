/**
 * Assigns the private addresses that CIDR rules match. An address is derived from a resource id, so only an interface that was
 * displaced by another one needs a record. Pure.
 */
import { crc32 } from 'node:zlib'
import type { DisplacedAddresses } from '../../records/machines/displaced-addresses.ts'
import type { Subnet } from '../../records/network/network-resources.ts'
import { addressBytes } from '../../system/crypto/der.ts'
import { prefixOf } from '../../system/network/address-ranges.ts'

/** AWS reserves the first four addresses of a subnet, and the last one. */
const RESERVED = { first: 4, all: 5 }

/** The network interface of an instance or a proxy endpoint. */
export interface AddressClaim {
  readonly account: string
  readonly subnet: Subnet
  readonly resourceId: string
  readonly createdMs: number
}

export const claimKey = ({ resourceId, subnet }: AddressClaim): string => `${resourceId} ${subnet.id}`

const usableCount = ({ cidr }: Subnet): number => 2 ** (32 - prefixOf(cidr)) - RESERVED.all
const networkAddress = ({ cidr }: Subnet): string => cidr.replace(/\/.*/, '')

function derivedAddress(subnet: Subnet, id: string, probes = 0): string {
  const bytes = addressBytes(networkAddress(subnet))
  bytes.writeUInt32BE(bytes.readUInt32BE() + RESERVED.first + ((crc32(id) + probes) % usableCount(subnet)))
  return bytes.join('.')
}

/** Returns the address that all programs of `borealis exec` have in a subnet, like the processes of one EC2 instance. */
export const programAddress = (subnet: Subnet): string => derivedAddress(subnet, 'program')

export const privateAddress = (claim: AddressClaim, displaced: DisplacedAddresses): string =>
  displaced.get(claimKey(claim)) ?? derivedAddress(claim.subnet, claim.resourceId)

/** @returns the network address if the subnet is full: rules for the subnet match it, and those for another interface do not */
function freeAddress({ subnet, resourceId }: AddressClaim, taken: ReadonlySet<string>): string {
  for (let probes = 1; probes < usableCount(subnet); probes++) {
    const address = derivedAddress(subnet, resourceId, probes)
    if (!taken.has(address)) return address
  }
  return networkAddress(subnet)
}

/**
 * Displaces each interface whose address is taken. One that has an address keeps it; otherwise the older one wins.
 * @param settled the keys of the claims at the last call
 */
export function resolveCollisions(
  claims: readonly AddressClaim[],
  before: DisplacedAddresses,
  settled: ReadonlySet<string>,
): DisplacedAddresses {
  const rank = (claim: AddressClaim): number => (before.has(claimKey(claim)) || settled.has(claimKey(claim)) ? 0 : 1)
  const ordered = claims.toSorted((a, b) => rank(a) - rank(b) || a.createdMs - b.createdMs)
  const displaced = new Map<string, string>()
  for (const neighbours of Map.groupBy(ordered, ({ account, subnet }) => `${account} ${subnet.id}`).values()) {
    const taken = new Set([programAddress(neighbours[0]!.subnet)])
    const colliding: AddressClaim[] = []
    for (const claim of neighbours) {
      const address = privateAddress(claim, before)
      if (taken.has(address)) colliding.push(claim)
      else if (before.has(claimKey(claim))) displaced.set(claimKey(claim), address)
      if (address !== networkAddress(claim.subnet)) taken.add(address)
    }
    for (const claim of colliding) {
      const address = freeAddress(claim, taken)
      taken.add(address)
      displaced.set(claimKey(claim), address)
    }
  }
  return displaced
}

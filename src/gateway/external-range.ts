/**
 * The settings `BOREALIS_EXTERNAL_RANGE` and `BOREALIS_EXTERNAL_DNS`, and the address that each endpoint has in that range of a
 * host. Pure.
 *
 * Each endpoint needs an address of its own, as clusters share ports and MySQL's server speaks before a client could name it.
 * Each host has a range of its own and its DNS server names only that, so hosts need not agree on anything.
 */
import { isIPv4 } from 'node:net'
import { canonicalRange, includesAddress, prefixOf } from '../system/network/address-ranges.ts'
import { UserError } from '../system/user-error.ts'
import { parseAddressAndPort, type SocketAddress } from './socket-address.ts'

export interface ExternalRange {
  /** `10.0.1.0/24` */
  readonly range: string
  /** null: there is no DNS server for it. */
  readonly dns: SocketAddress | null
}

/** 4,093 endpoints, each with a listening socket; and enough for one cluster with three instances. */
const PREFIX = { min: 20, max: 29 }
/** Ranges for unspecified, loopback, link-local, multicast and reserved addresses. */
const UNUSABLE = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3']
const DNS_PORT = 53

/** Lists a range without its first and last address, which may be those of the network around it. */
export function rangeAddresses(range: string): string[] {
  const [a, b, c = 0, d = 0] = range.split(/[./]/).map(Number)
  return Array.from({ length: 2 ** (32 - prefixOf(range)) - 2 }, (_, i) => {
    const number = 256 * c + d + i + 1
    return `${a}.${b}.${number >> 8}.${number & 0xff}`
  })
}

function rangeProblem(range: string): string | undefined {
  const [, address = ''] = /^(.*)\/[1-9]\d?$/.exec(range) ?? []
  if (!isIPv4(address)) return 'it must be a range of IPv4 addresses, such as 10.0.1.0/24'
  const prefix = prefixOf(range)
  if (prefix < PREFIX.min || prefix > PREFIX.max) return `its prefix must be from /${PREFIX.min} to /${PREFIX.max}`
  if (canonicalRange(range) !== range) return `it must begin with its first address, as ${canonicalRange(range)} does`
  return UNUSABLE.some((each) => includesAddress(each, address))
    ? 'other machines cannot use these addresses'
    : undefined
}

/** @returns undefined: other machines cannot reach the endpoints through this host @throws UserError */
export function configuredExternalRange(
  env: Readonly<Record<string, string | undefined>> = process.env,
): ExternalRange | undefined {
  const [range, dns] = [env.BOREALIS_EXTERNAL_RANGE?.trim(), env.BOREALIS_EXTERNAL_DNS?.trim()]
  if (!range) {
    if (dns && dns !== 'none') throw new UserError('BOREALIS_EXTERNAL_DNS needs BOREALIS_EXTERNAL_RANGE')
    return undefined
  }
  const problem = rangeProblem(range)
  if (problem !== undefined) throw new UserError(`BOREALIS_EXTERNAL_RANGE=${range}: ${problem}`)
  if (dns === 'none') return { range, dns: null }
  const [first = ''] = rangeAddresses(range)
  const address = dns ? parseAddressAndPort(dns) : { address: first, port: DNS_PORT }
  // Answers from a socket for all addresses may have another source than the one that was asked.
  if (address === undefined || !isIPv4(address.address) || address.address === '0.0.0.0')
    throw new UserError(
      `BOREALIS_EXTERNAL_DNS=${dns}: it must be one IPv4 ADDRESS:PORT, such as ${first}:5300, or none`,
    )
  return { range, dns: address }
}

/** Addresses by the DNS name of their endpoint. Deleted endpoints come first, in the order of their deletion. */
export type Assignments = ReadonlyMap<string, string>

/**
 * Gives an address to each new name, as far as there are any. A name keeps its address, and that of a deleted one is used last, as
 * clients may have cached it.
 * @param names those of all endpoints
 * @param addresses all that endpoints may have
 */
export function assignAddresses(
  before: Assignments,
  names: readonly string[],
  addresses: readonly string[],
): Assignments {
  const [current, usable, used] = [new Set(names), new Set(addresses), new Set(before.values())]
  const valid = [...before].filter(([, address]) => usable.has(address))
  const deleted = valid.filter(([name]) => !current.has(name))
  const assigned = new Map(valid.filter(([name]) => current.has(name)))
  const unused = addresses.values().filter((address) => !used.has(address))
  for (const name of names) {
    const address = assigned.get(name) ?? unused.next().value ?? deleted.shift()?.[1]
    if (address !== undefined) assigned.set(name, address)
  }
  return new Map([...deleted, ...assigned])
}

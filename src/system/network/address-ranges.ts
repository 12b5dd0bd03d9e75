/** Address ranges in CIDR notation. Pure. */
import { BlockList, isIPv6 } from 'node:net'

export type AddressFamily = 'ipv4' | 'ipv6'

const addressOf = (cidr: string): string => cidr.split('/')[0] ?? ''
export const prefixOf = (cidr: string): number => Number(cidr.split('/')[1])
export const familyOf = (cidr: string): AddressFamily => (isIPv6(addressOf(cidr)) ? 'ipv6' : 'ipv4')

/** @returns why `10.0.0.0/8` is not a valid range; undefined: it is */
export function cidrProblem(family: AddressFamily, cidr: string): string | undefined {
  const [address = '', prefix = '', more] = cidr.split('/')
  try {
    if (!/^\d+$/.test(prefix) || more !== undefined) throw new TypeError('no prefix')
    new BlockList().addSubnet(address, Number(prefix), family)
    return undefined
  } catch {
    return `CIDR block ${cidr} is malformed`
  }
}

export function includesAddress(cidr: string, address: string): boolean {
  const list = new BlockList()
  list.addSubnet(addressOf(cidr), prefixOf(cidr), familyOf(cidr))
  return list.check(address, familyOf(address))
}

export const includesRange = (outer: string, inner: string): boolean =>
  prefixOf(outer) <= prefixOf(inner) && includesAddress(outer, addressOf(inner))

/** Two ranges are either disjoint, or one includes the other. */
export const overlap = (a: string, b: string): boolean => includesRange(a, b) || includesRange(b, a)

/** Clears the bits behind the prefix of an IPv4 range, as AWS does: `10.0.0.18/24` is `10.0.0.0/24`. */
export function canonicalRange(cidr: string): string {
  if (familyOf(cidr) === 'ipv6') return cidr
  const prefix = prefixOf(cidr)
  const bytes = addressOf(cidr)
    .split('.')
    .map((byte, i) => Number(byte) & (0xff00 >> Math.min(8, Math.max(0, prefix - 8 * i))))
  return `${bytes.join('.')}/${prefix}`
}

const PRIVATE = [
  ...['10.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16'],
  ...['::1/128', 'fc00::/7', 'fe80::/10'],
]

/** Whether an address belongs to a local network. */
export const isPrivateAddress = (address: string): boolean => PRIVATE.some((cidr) => includesAddress(cidr, address))

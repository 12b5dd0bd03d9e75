/** The IPv4 ranges of new VPCs and subnets. */

import { canonicalRange, prefixOf } from '../../../system/network/address-ranges.ts'
import { refuse } from '../../errors/api-error.ts'
import type { FormNode } from '../../query/form.ts'
import { checkRange, needValue, refuseParameters } from './ec2-input.ts'

/** AWS's limits. */
const PREFIX_MIN = 16
const PREFIX_MAX = 28

const IPV6 = [
  'AmazonProvidedIpv6CidrBlock',
  'Ipv6CidrBlock',
  'Ipv6Pool',
  'Ipv6IpamPoolId',
  'Ipv6NetmaskLength',
  'Ipv6Native',
]

/** @param code AWS's error for a range that is too large or too small */
export function parseCidrBlock(input: FormNode, code: string): string {
  refuseParameters(input, [...IPV6, 'Ipv4IpamPoolId', 'Ipv4NetmaskLength'], 'specify an IPv4 range as CidrBlock')
  const cidr = checkRange('ipv4', needValue(input, 'CidrBlock'))
  if (prefixOf(cidr) < PREFIX_MIN || prefixOf(cidr) > PREFIX_MAX)
    refuse(code, `The CIDR '${cidr}' is invalid: its size must be between /${PREFIX_MIN} and /${PREFIX_MAX}`)
  return canonicalRange(cidr)
}

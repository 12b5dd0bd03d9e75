/** The description that a region gives to its paired regions. */
import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { integer, invalidField, list, record, text } from '../../system/text/json-fields.ts'

export interface LinkAddress {
  /** An IP address or a host name. */
  readonly address: string
  readonly port: number
}

export interface RegionAccount {
  /** Twelve digits. */
  readonly id: string
  /** null: the first account. Accounts of two regions correspond if their names are equal, in any case. */
  readonly name: string | null
}

export interface PairedRegion {
  /** `eu-west-1` */
  readonly name: string
  /** The unique part of the names of its endpoints. */
  readonly hash: string
  /** The suffix of the names of its endpoints. */
  readonly domain: string
  /** An address for each host that may run the active manager. Only that one listens. */
  readonly addresses: readonly LinkAddress[]
  /** PEM: the authority that signs its certificates for links. It identifies the region, and is never replaced. */
  readonly linkAuthority: string
  /** PEM: the authorities of its database servers, as in its `authority.crt`. */
  readonly serverAuthorities: string
  readonly accounts: readonly RegionAccount[]
  /** The newest record format that its secondaries read. Missing up to 0.4.0. */
  readonly recordFormat?: number
  /** The limit that this region has recorded for the pairing, never a part of the other one's description. Missing: `full`. */
  readonly role?: PairingRole
}

/** `witness`: each region can only be the witness of the other one's global and DSQL clusters. */
export type PairingRole = 'full' | 'witness'

export const isFullPair = ({ role = 'full' }: Pick<PairedRegion, 'role'>): boolean => role === 'full'

const ADDRESSES_MAX = 16
const HOST_NAME = /^(?=.{1,253}$)[a-z0-9_-]{1,63}(?:\.[a-z0-9_-]{1,63})*$/i
const CERTIFICATES = /^(?:-----BEGIN CERTIFICATE-----[\w+/=\s]+-----END CERTIFICATE-----\n?)+$/

export const isLinkHost = (address: string): boolean =>
  isIP(address) === 0 ? HOST_NAME.test(address) : !address.includes('%')

export const addressText = ({ address, port }: LinkAddress): string =>
  `${address.includes(':') ? `[${address}]` : address}:${port}`

export function matching(value: unknown, path: string, pattern: RegExp, expected: string): string {
  const found = text(value, path)
  return pattern.test(found) ? found : invalidField(path, expected)
}

export const parseRegionName = (value: unknown, path: string): string =>
  matching(value, path, /^[a-z]{2,12}(?:-[a-z]{1,12}){0,3}-\d{1,2}$/, 'a name such as eu-west-1')

function parseAddress(value: unknown, path: string): LinkAddress {
  const fields = record(value, path)
  const address = text(fields.address, `${path}.address`)
  if (!isLinkHost(address)) invalidField(`${path}.address`, 'an IP address or a host name')
  return { address, port: integer(fields.port, `${path}.port`, 1, 65_535) }
}

export function parseAccount(value: unknown, path: string): RegionAccount {
  const { id, name } = record(value, path)
  return {
    id: matching(id, `${path}.id`, /^\d{12}$/, 'twelve digits'),
    name: name === null ? null : matching(name, `${path}.name`, /^\P{Cc}{1,128}$/u, 'the name of an account'),
  }
}

function parseAuthority(value: unknown, path: string): string {
  const pem = text(value, path)
  try {
    // Drops any further certificate.
    return new X509Certificate(pem).toString()
  } catch {
    return invalidField(path, 'a certificate in PEM')
  }
}

/** Ignores unknown fields, so that the next version can add some. @throws SystemError `InvalidField` */
export function parsePairedRegion(value: unknown, path = 'region'): PairedRegion {
  const fields = record(value, path)
  const addresses = list(fields.addresses, `${path}.addresses`, parseAddress)
  if (addresses.length === 0 || addresses.length > ADDRESSES_MAX)
    invalidField(`${path}.addresses`, `a list of 1 to ${ADDRESSES_MAX} addresses`)
  return {
    name: parseRegionName(fields.name, `${path}.name`),
    hash: matching(fields.hash, `${path}.hash`, /^[a-z0-9]{1,63}$/, 'letters and digits'),
    domain: matching(fields.domain, `${path}.domain`, HOST_NAME, 'a domain'),
    addresses,
    linkAuthority: parseAuthority(fields.linkAuthority, `${path}.linkAuthority`),
    serverAuthorities: matching(fields.serverAuthorities, `${path}.serverAuthorities`, CERTIFICATES, 'certificates'),
    accounts: list(fields.accounts, `${path}.accounts`, parseAccount),
    ...(fields.recordFormat !== undefined && { recordFormat: integer(fields.recordFormat, `${path}.recordFormat`, 1) }),
  }
}

/** Finds the account of a region that corresponds to one of another region. */
export const counterpartIn = (
  accounts: readonly RegionAccount[],
  { name }: Pick<RegionAccount, 'name'>,
): RegionAccount | undefined => accounts.find((each) => each.name?.toLowerCase() === name?.toLowerCase())

/** The token of an invitation: where the region is, how to recognise it, and a secret that admits a host or pairs a region. */
import { createHash, randomBytes } from 'node:crypto'
import { isIP } from 'node:net'
import { crc32 } from 'node:zlib'
import { UsageError } from '../../system/user-error.ts'

export interface Invitation {
  readonly address: string
  readonly port: number
  /** SHA-256 of the certificate of the authority of hosts or links, in hex. */
  readonly authorityHash: string
  readonly secret: string
}

/** Long enough to log in to some machines. A token admits any number of hosts in this time. */
export const INVITATION_MS = 15 * 60_000

export interface TokenKind {
  readonly prefix: string
  /** The command that prints it. */
  readonly command: string
  isAddress(address: string): boolean
}

const HOST_TOKEN: TokenKind = {
  prefix: 'borealis1-',
  command: 'borealis host invite',
  isAddress: (text) => isIP(text) !== 0 || /^[a-z\d.-]+$/.test(text),
}

const HASH_BYTES = 32
const SECRET_BYTES = 16
const PORT_AT = HASH_BYTES + SECRET_BYTES
const ADDRESS_AT = PORT_AT + 2
const CHECKSUM_BYTES = 4

export const newSecret = (): string => randomBytes(SECRET_BYTES).toString('hex')

/** The control plane stores only this. */
export const secretHash = (secret: string): string => createHash('sha256').update(secret).digest('hex')

function checksumOf(bytes: Buffer): Buffer {
  const checksum = Buffer.alloc(CHECKSUM_BYTES)
  checksum.writeUInt32BE(crc32(bytes))
  return checksum
}

export function formatToken({ address, port, authorityHash, secret }: Invitation, { prefix } = HOST_TOKEN): string {
  const content = Buffer.from(`${authorityHash}${secret}0000${Buffer.from(address).toString('hex')}`, 'hex')
  content.writeUInt16BE(port, PORT_AT)
  return prefix + Buffer.concat([content, checksumOf(content)]).toString('base64url')
}

/** Ignores white space, which terminals and mail add to long lines. @throws UsageError, which does not quote the token */
export function parseToken(token: string, { prefix, command, isAddress } = HOST_TOKEN): Invitation {
  const text = token.replace(/\s/g, '')
  const bytes = Buffer.from(text.slice(prefix.length), 'base64url')
  const content = bytes.subarray(0, -CHECKSUM_BYTES)
  const address = content.subarray(ADDRESS_AT).toString()
  if (!text.startsWith(prefix) || !isAddress(address) || !checksumOf(content).equals(bytes.subarray(-CHECKSUM_BYTES)))
    throw new UsageError(`the token is incomplete or damaged: copy all of it from the output of ${command}`)
  return {
    address,
    port: content.readUInt16BE(PORT_AT),
    authorityHash: content.toString('hex', 0, HASH_BYTES),
    secret: content.toString('hex', HASH_BYTES, PORT_AT),
  }
}

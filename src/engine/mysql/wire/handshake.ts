/** The payloads of a server's greeting and of a client's login. Pure. */
import { CAPABILITY, CHARACTER_SET, ERROR, integerBytes, PACKET_BYTES_MAX, STATUS, stringEnd } from './messages.ts'

export const DEFAULT_PLUGIN = 'caching_sha2_password'
export const SCRAMBLE_BYTES = 20
const SCRAMBLE_FIRST_BYTES = 8
const PROTOCOL_VERSION = 10

/** Offsets in a greeting, from the end of the server's version. The scramble and the capabilities each have two parts. */
const AT = { scramble: 4, capabilities: 13, characterSet: 15, status: 16, upperCapabilities: 18, scrambleLength: 20 }
const SCRAMBLE_REST_AT = 31
/** A login begins with capabilities, the largest packet, a character set and reserved bytes. A TLS request has nothing else. */
const HEAD_BYTES = 32

const BASIC_CAPABILITIES =
  CAPABILITY.longPassword |
  CAPABILITY.protocol41 |
  CAPABILITY.transactions |
  CAPABILITY.secureConnection |
  CAPABILITY.pluginAuth

/** The capabilities that hide packets from a proxy. */
export const COMPRESSION = CAPABILITY.compress | CAPABILITY.zstd
/** The capabilities of our own sessions. */
export const OWN_CAPABILITIES = BASIC_CAPABILITIES | CAPABILITY.deprecateEof

/** Returns the offset behind a string that ends with a zero. */
function terminatedEnd(payload: Buffer, at: number): number {
  const end = payload.indexOf(0, at)
  if (end < 0) throw new RangeError('the handshake is incomplete')
  return end + 1
}

export interface Greeting {
  readonly connectionId: number
  /** The release series of the server, such as 9.7. */
  readonly series: number
  readonly scramble: Buffer
  readonly plugin: string
}

/** @returns undefined for an error, which the server may send instead */
export function readGreeting(greeting: Buffer): Greeting | undefined {
  if (greeting[0] === ERROR) return undefined
  const fields = greeting.subarray(terminatedEnd(greeting, 1))
  const pluginAt = terminatedEnd(fields, SCRAMBLE_REST_AT + SCRAMBLE_BYTES - SCRAMBLE_FIRST_BYTES)
  const first = fields.subarray(AT.scramble, AT.scramble + SCRAMBLE_FIRST_BYTES)
  return {
    connectionId: fields.readUInt32LE(0),
    series: Number.parseFloat(greeting.toString('latin1', 1)),
    scramble: Buffer.concat([first, fields.subarray(SCRAMBLE_REST_AT)], SCRAMBLE_BYTES),
    plugin: fields.toString('latin1', pluginAt, terminatedEnd(fields, pluginAt) - 1),
  }
}

/** Returns a greeting that offers no compression, with another connection id and scramble. */
export function rewriteGreeting(original: Buffer, changed: Pick<Greeting, 'connectionId' | 'scramble'>): Buffer {
  const greeting = Buffer.from(original)
  const fields = greeting.subarray(terminatedEnd(greeting, 1))
  fields.writeUInt32LE(changed.connectionId)
  changed.scramble.copy(fields, AT.scramble, 0, SCRAMBLE_FIRST_BYTES)
  changed.scramble.copy(fields, SCRAMBLE_REST_AT, SCRAMBLE_FIRST_BYTES)
  fields.writeUInt16LE(fields.readUInt16LE(AT.capabilities) & ~COMPRESSION, AT.capabilities)
  fields.writeUInt16LE(fields.readUInt16LE(AT.upperCapabilities) & ~(COMPRESSION >>> 16), AT.upperCapabilities)
  return greeting
}

/** Returns the greeting of a server without TLS. */
export function encodeGreeting(version: string, scramble: Buffer): Buffer {
  const fields = Buffer.alloc(SCRAMBLE_REST_AT + SCRAMBLE_BYTES - SCRAMBLE_FIRST_BYTES)
  fields.writeUInt16LE(BASIC_CAPABILITIES & 0xffff, AT.capabilities)
  fields.writeUInt8(CHARACTER_SET, AT.characterSet)
  fields.writeUInt16LE(STATUS.autocommit, AT.status)
  fields.writeUInt16LE(BASIC_CAPABILITIES >>> 16, AT.upperCapabilities)
  fields.writeUInt8(SCRAMBLE_BYTES + 1, AT.scrambleLength)
  const parts = [Buffer.of(PROTOCOL_VERSION), Buffer.from(`${version}\0`), fields, Buffer.from(`\0${DEFAULT_PLUGIN}\0`)]
  return rewriteGreeting(Buffer.concat(parts), { connectionId: 1, scramble })
}

export const capabilitiesOf = (login: Buffer): number => (login.length < 4 ? 0 : login.readUInt32LE(0))

export const isTlsRequest = (login: Buffer): boolean =>
  login.length === HEAD_BYTES && (capabilitiesOf(login) & CAPABILITY.tls) !== 0

/** Whether the client can be asked to authenticate with another plugin. */
export const supportsAuthSwitch = (login: Buffer): boolean => (capabilitiesOf(login) & CAPABILITY.pluginAuth) !== 0

export const userOf = (login: Buffer): string =>
  login.toString('utf8', HEAD_BYTES, terminatedEnd(login, HEAD_BYTES) - 1)

/** Finds the client's response to the scramble. `at` is the offset of its length. */
function findAuthResponse(login: Buffer): { at: number; start: number; end: number } {
  const at = terminatedEnd(login, HEAD_BYTES)
  return capabilitiesOf(login) & CAPABILITY.lengthEncodedAuth
    ? { at, start: at + integerBytes(login[at]), end: stringEnd(login, at) }
    : { at, start: at + 1, end: at + 1 + login.readUInt8(at) }
}

export function authResponseOf(login: Buffer): Buffer {
  const { start, end } = findAuthResponse(login)
  return login.subarray(start, end)
}

/** Returns the same login for another plugin. @param response to the scramble, of fewer than 251 bytes */
export function rewriteLogin(login: Buffer, plugin: string, response: Buffer): Buffer {
  const { at, end } = findAuthResponse(login)
  const pluginAt = capabilitiesOf(login) & CAPABILITY.withDatabase ? terminatedEnd(login, end) : end
  return Buffer.concat([
    login.subarray(0, at),
    Buffer.of(response.length),
    response,
    login.subarray(end, pluginAt),
    Buffer.from(`${plugin}\0`),
    login.subarray(terminatedEnd(login, pluginAt)),
  ])
}

/** Returns a login with an empty password. */
export function encodeLogin(user: string): Buffer {
  const head = Buffer.alloc(HEAD_BYTES)
  head.writeUInt32LE(OWN_CAPABILITIES, 0)
  head.writeUInt32LE(PACKET_BYTES_MAX, 4)
  head[8] = CHARACTER_SET
  return Buffer.concat([head, Buffer.from(`${user}\0\0${DEFAULT_PLUGIN}\0`)])
}

/** The payloads of a server's greeting and of a client's login. Pure. */
import { CAPABILITY, CHARACTER_SET, ERROR, integerBytes, PACKET_BYTES_MAX, STATUS, stringEnd } from './messages.ts'

export const DEFAULT_PLUGIN = 'caching_sha2_password'
export const NATIVE_PLUGIN = 'mysql_native_password'
export const CLEARTEXT_PLUGIN = 'mysql_clear_password'
export const SCRAMBLE_BYTES = 20
const SCRAMBLE_FIRST_BYTES = 8
const PROTOCOL_VERSION = 10

/** Offsets in a greeting, from the end of the server's version. The scramble and the capabilities each have two parts. */
const AT = { scramble: 4, capabilities: 13, characterSet: 15, status: 16, upperCapabilities: 18, scrambleLength: 20 }
const SCRAMBLE_REST_AT = 31
/** A login begins with capabilities, the largest packet, a character set and reserved bytes. A TLS request has nothing else. */
const HEAD_BYTES = 32
const CHARACTER_SET_AT = 8

export const BASIC_CAPABILITIES =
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

/** The part of a greeting that is the same for all clients of a server. */
export interface ServerOffer {
  readonly version: string
  readonly capabilities: number
  readonly characterSet: number
}

export function readOffer(greeting: Buffer): ServerOffer {
  const at = terminatedEnd(greeting, 1)
  return {
    version: greeting.toString('latin1', 1, at - 1),
    capabilities:
      greeting.readUInt16LE(at + AT.capabilities) | (greeting.readUInt16LE(at + AT.upperCapabilities) << 16),
    characterSet: greeting.readUInt8(at + AT.characterSet),
  }
}

/** Returns a greeting, by default that of a server without TLS. */
export function encodeGreeting(
  version: string,
  scramble: Buffer,
  { capabilities = BASIC_CAPABILITIES, characterSet = CHARACTER_SET, connectionId = 1 } = {},
): Buffer {
  const fields = Buffer.alloc(SCRAMBLE_REST_AT + SCRAMBLE_BYTES - SCRAMBLE_FIRST_BYTES)
  fields.writeUInt16LE(capabilities & 0xffff, AT.capabilities)
  fields.writeUInt8(characterSet, AT.characterSet)
  fields.writeUInt16LE(STATUS.autocommit, AT.status)
  fields.writeUInt16LE(capabilities >>> 16, AT.upperCapabilities)
  fields.writeUInt8(SCRAMBLE_BYTES + 1, AT.scrambleLength)
  const parts = [Buffer.of(PROTOCOL_VERSION), Buffer.from(`${version}\0`), fields, Buffer.from(`\0${DEFAULT_PLUGIN}\0`)]
  return rewriteGreeting(Buffer.concat(parts), { connectionId, scramble })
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

/** The fields of a login or of `COM_CHANGE_USER`. */
export interface LoginRequest {
  readonly capabilities: number
  /** The id of a collation. */
  readonly characterSet: number
  readonly user: string
  /** The name as bytes (`latin1`); may be empty. */
  readonly database: string
  readonly plugin: string
  readonly response: Buffer
  readonly isChangeOfUser?: true
}

/** Reads a string that ends with a zero or with the payload, as clients omit trailing fields. */
function trailingString(payload: Buffer, at: number): string {
  const end = payload.indexOf(0, at)
  return payload.toString('latin1', at, end < 0 ? payload.length : end)
}

export function readLogin(login: Buffer): LoginRequest {
  const capabilities = capabilitiesOf(login)
  const { start, end } = findAuthResponse(login)
  const hasDatabase = (capabilities & CAPABILITY.withDatabase) !== 0
  const database = hasDatabase ? trailingString(login, end) : ''
  const plugin = supportsAuthSwitch(login)
    ? trailingString(login, hasDatabase ? end + database.length + 1 : end)
    : NATIVE_PLUGIN
  const response = Buffer.from(login.subarray(start, end))
  return {
    capabilities,
    characterSet: login.readUInt8(CHARACTER_SET_AT),
    user: userOf(login),
    database,
    plugin,
    response,
  }
}

/** @param previous supplies the fields that the command lacks */
export function readChangeUser(command: Buffer, previous: LoginRequest): LoginRequest {
  const responseAt = terminatedEnd(command, 1) + 1
  const databaseAt = responseAt + command.readUInt8(responseAt - 1)
  const restAt = terminatedEnd(command, databaseAt)
  return {
    capabilities: previous.capabilities,
    characterSet: (restAt + 2 <= command.length && command.readUInt16LE(restAt)) || previous.characterSet,
    user: command.toString('utf8', 1, responseAt - 2),
    database: trailingString(command, databaseAt),
    plugin: previous.capabilities & CAPABILITY.pluginAuth ? trailingString(command, restAt + 2) : NATIVE_PLUGIN,
    response: Buffer.from(command.subarray(responseAt, databaseAt)),
    isChangeOfUser: true,
  }
}

/** Returns a login with an empty password. */
export function encodeLogin(
  user: string,
  { capabilities = OWN_CAPABILITIES, characterSet = CHARACTER_SET } = {},
): Buffer {
  const head = Buffer.alloc(HEAD_BYTES)
  head.writeUInt32LE(capabilities, 0)
  head.writeUInt32LE(PACKET_BYTES_MAX, 4)
  head[CHARACTER_SET_AT] = characterSet
  return Buffer.concat([head, Buffer.from(`${user}\0\0${DEFAULT_PLUGIN}\0`)])
}

/** Returns the request that precedes a login with TLS. */
export const tlsRequestOf = (login: Buffer): Buffer => login.subarray(0, HEAD_BYTES)

/**
 * The messages of LDAP (RFC 4511) that a login needs: StartTLS, a simple bind, and their answers. Messages are in BER: a tag, a length
 * and a value, which may contain other elements.
 */

export interface BindRequest {
  readonly id: number
  readonly name: string
  readonly password: string
}

export const ResultCode = { success: 0, protocolError: 2, invalidCredentials: 49 } as const

const INTEGER = 0x02
const OCTET_STRING = 0x04
const ENUMERATED = 0x0a
const SEQUENCE = 0x30
const BIND_REQUEST = 0x60
const BIND_RESPONSE = 0x61
const EXTENDED_REQUEST = 0x77
const EXTENDED_RESPONSE = 0x78
const SIMPLE_PASSWORD = 0x80
const REQUEST_NAME = 0x80
const START_TLS = '1.3.6.1.4.1.1466.20037'

/** A login has some 2,000 bytes. */
export const MESSAGE_BYTES_MAX = 65_536

interface Element {
  readonly tag: number
  readonly value: Buffer
  /** The bytes behind it. */
  readonly rest: Buffer
}

/** @returns undefined if the element is incomplete @throws RangeError if it is too large */
function readElement(bytes: Buffer): Element | undefined {
  const [tag, first] = bytes
  if (tag === undefined || first === undefined) return undefined
  const lengthBytes = first < 0x80 ? 0 : first & 0x7f
  if (first >= 0x80 && (lengthBytes === 0 || lengthBytes > 4))
    throw new RangeError('the length of an element is invalid')
  const start = 2 + lengthBytes
  if (bytes.length < start) return undefined
  const length = lengthBytes === 0 ? first : bytes.readUIntBE(2, lengthBytes)
  if (length > MESSAGE_BYTES_MAX) throw new RangeError(`a message of ${length} bytes is too long`)
  if (bytes.length < start + length) return undefined
  return { tag, value: bytes.subarray(start, start + length), rest: bytes.subarray(start + length) }
}

/** @throws RangeError unless the first element has this tag and is complete */
function need(bytes: Buffer, tag: number): Element {
  const element = readElement(bytes)
  if (element?.tag !== tag) throw new RangeError('the message is not the expected one')
  return element
}

const integerOf = ({ value }: Element): number =>
  value.length > 0 && value.length <= 4 ? value.readIntBE(0, value.length) : Number.NaN

/**
 * @param bytes what has been received
 * @returns the first message, and what follows it; undefined while it is incomplete. `request` is undefined for other messages,
 *   such as the end of the connection
 * @throws RangeError for bytes that are no message
 */
export function readMessage(
  bytes: Buffer,
): { readonly request: BindRequest | undefined; readonly rest: Buffer } | undefined {
  const message = readElement(bytes)
  if (message === undefined) return undefined
  if (message.tag !== SEQUENCE) throw new RangeError('the message is not LDAP')
  const id = need(message.value, INTEGER)
  if (id.rest[0] !== BIND_REQUEST) return { request: undefined, rest: message.rest }
  const version = need(need(id.rest, BIND_REQUEST).value, INTEGER)
  const name = need(version.rest, OCTET_STRING)
  const password = need(name.rest, SIMPLE_PASSWORD)
  const request = { id: integerOf(id), name: name.value.toString(), password: password.value.toString() }
  return { request, rest: message.rest }
}

/** @returns the number of the message; undefined while it is incomplete @throws RangeError unless the bytes are only StartTLS */
export function readStartTls(bytes: Buffer): number | undefined {
  if (readElement(bytes) === undefined) return undefined
  const message = need(bytes, SEQUENCE)
  const id = need(message.value, INTEGER)
  const name = need(need(id.rest, EXTENDED_REQUEST).value, REQUEST_NAME)
  if (name.value.toString() !== START_TLS || message.rest.length > 0)
    throw new RangeError('the message is not StartTLS')
  return integerOf(id)
}

function element(tag: number, value: Buffer): Buffer {
  const { length } = value
  const head = length < 0x80 ? [length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.from([tag, ...head]), value])
}

function integer(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}

function response(tag: number, id: number, code: number, message: string): Buffer {
  const result = [
    element(ENUMERATED, Buffer.from([code])),
    element(OCTET_STRING, Buffer.alloc(0)),
    element(OCTET_STRING, Buffer.from(message)),
  ]
  return element(SEQUENCE, Buffer.concat([element(INTEGER, integer(id)), element(tag, Buffer.concat(result))]))
}

export const bindResponse = (id: number, code: number, message: string): Buffer =>
  response(BIND_RESPONSE, id, code, message)

export const startTlsResponse = (id: number): Buffer => response(EXTENDED_RESPONSE, id, ResultCode.success, '')

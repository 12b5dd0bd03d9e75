/** The parts of MySQL's client protocol that the proxy reads or writes itself; all packets without their headers. */

/** Capabilities of client and server. */
export const CAPABILITY = {
  compress: 0x20,
  tls: 0x800,
  deprecateEof: 1 << 24,
  zstd: 1 << 26,
  queryAttributes: 1 << 27,
} as const

/** The proxy would have to unpack everything. */
const REMOVED = CAPABILITY.compress | CAPABILITY.zstd

export const COMMAND = { quit: 0x01, query: 0x03, prepare: 0x16, sendLongData: 0x18, closeStatement: 0x19 } as const

export const OK = 0x00
export const ERROR = 0xff

export interface Greeting {
  /** The server's id of the session. */
  readonly session: number
  /** The release series of the server, such as 9.7. */
  readonly series: number
  /** The greeting without what the proxy cannot pass on. */
  readonly packet: Buffer
}

/** @returns undefined for an error, which the server may send instead */
export function readGreeting(original: Buffer): Greeting | undefined {
  if (original[0] === ERROR) return undefined
  const packet = Buffer.from(original)
  const session = packet.indexOf(0, 1) + 1
  // The id, 8 bytes of the scramble, and a zero come before the lower half; character set and status before the upper half.
  const [lower, upper] = [session + 13, session + 18]
  if (session === 0 || packet.length < upper + 2) throw new RangeError('the server sent no greeting')
  packet.writeUInt16LE(packet.readUInt16LE(lower) & ~REMOVED & 0xffff, lower)
  packet.writeUInt16LE(packet.readUInt16LE(upper) & ~(REMOVED >>> 16) & 0xffff, upper)
  const series = Number.parseFloat(packet.toString('latin1', 1, session))
  return { session: packet.readUInt32LE(session), series, packet }
}

/** A request for TLS has the same beginning as a login, and nothing else. */
const TLS_REQUEST_BYTES = 32

export const isTlsRequest = (packet: Buffer): boolean =>
  packet.length === TLS_REQUEST_BYTES && (packet.readUInt32LE(0) & CAPABILITY.tls) !== 0

export const capabilitiesOf = (login: Buffer): number => (login.length < 4 ? 0 : login.readUInt32LE(0))

export function errorPacket(number: number, state: string, message: string): Buffer {
  const head = Buffer.from([ERROR, 0, 0])
  head.writeUInt16LE(number, 1)
  return Buffer.concat([head, Buffer.from(`#${state}${message}`)])
}

const SYNTAX_ERROR = 1064

/** Returns the syntax error for a statement that only Aurora has. */
export const syntaxError = (problem: string): Buffer =>
  errorPacket(SYNTAX_ERROR, '42000', `You have an error in your SQL syntax for Aurora: ${problem}`)

const ACCESS_DENIED = 1227

export const refusal = (reason: string): Buffer => errorPacket(ACCESS_DENIED, '42000', `Access denied; ${reason}`)

export const accessDenied = (needed: string): Buffer => refusal(`you need ${needed} for this operation`)

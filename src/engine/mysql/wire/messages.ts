/**
 * The packets of MySQL's client protocol (MySQL Internals, "Client/Server Protocol"). A *packet* has a header with a length and a
 * sequence number; a *payload* has none. Readers throw a `RangeError` for bytes that end too early.
 */
import type { Duplex } from 'node:stream'
import { FrameReader, readBytes } from '../../../ipc/frames.ts'

export const HEADER_BYTES = 4
/** A payload of this size continues in the next packet. */
export const PACKET_BYTES_MAX = 0xff_ff_ff
/** The largest value of `max_allowed_packet`. */
export const PAYLOAD_BYTES_MAX = 2 ** 30
/** The limit for greetings and logins, which contain tokens and connection attributes. */
export const LOGIN_BYTES_MAX = 1 << 17

/** The first bytes of a server's payloads. */
export const OK = 0x00
export const LOCAL_FILE = 0xfb
export const EOF = 0xfe
export const ERROR = 0xff
export const NULL_VALUE = 0xfb

export const CAPABILITY = {
  longPassword: 0x1,
  foundRows: 0x2,
  longFlag: 0x4,
  withDatabase: 0x8,
  compress: 0x20,
  localFiles: 0x80,
  ignoreSpace: 0x100,
  protocol41: 0x200,
  tls: 0x800,
  transactions: 0x2000,
  secureConnection: 0x8000,
  multiStatements: 1 << 16,
  multiResults: 1 << 17,
  preparedMultiResults: 1 << 18,
  pluginAuth: 1 << 19,
  connectAttributes: 1 << 20,
  lengthEncodedAuth: 1 << 21,
  sessionTrack: 1 << 23,
  deprecateEof: 1 << 24,
  optionalMetadata: 1 << 25,
  zstd: 1 << 26,
  queryAttributes: 1 << 27,
} as const

export const COMMAND = {
  quit: 0x01,
  initDatabase: 0x02,
  query: 0x03,
  fieldList: 0x04,
  statistics: 0x09,
  processInfo: 0x0a,
  kill: 0x0c,
  ping: 0x0e,
  changeUser: 0x11,
  dump: 0x12,
  registerReplica: 0x15,
  prepare: 0x16,
  execute: 0x17,
  sendLongData: 0x18,
  closeStatement: 0x19,
  resetStatement: 0x1a,
  setOption: 0x1b,
  fetch: 0x1c,
  dumpByGtid: 0x1e,
  resetConnection: 0x1f,
} as const

/** utf8mb4_general_ci, which all versions know. */
export const CHARACTER_SET = 45
export const STATUS = {
  inTransaction: 0x1,
  autocommit: 0x2,
  moreResults: 0x8,
  cursorExists: 0x40,
  lastRowSent: 0x80,
  noBackslashEscapes: 0x200,
  outParameters: 0x1000,
  inReadOnlyTransaction: 0x2000,
  stateChanged: 0x4000,
} as const

// ---------------------------------------------------------------- packets

/** Returns the length of the payload whose header begins at `at`. */
export const payloadBytes = (bytes: Buffer, at = 0): number =>
  bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16)

export const sequenceOf = (bytes: Buffer, at = 0): number => bytes[at + 3]!
export const payloadOf = (whole: Buffer): Buffer => whole.subarray(HEADER_BYTES)

export const packetHeader = (sequence: number, length: number): Buffer =>
  Buffer.from([length, length >> 8, length >> 16, sequence])

/** @param sequence is taken modulo 256 */
export function packet(sequence: number, payload: Uint8Array): Buffer {
  if (payload.length >= PACKET_BYTES_MAX) throw new RangeError('the statement is too long')
  return Buffer.concat([packetHeader(sequence, payload.length), payload])
}

/** Splits a command of any length into packets. */
function commandPackets(payload: Buffer): Buffer {
  const parts: Buffer[] = []
  for (let at = 0; at <= payload.length; at += PACKET_BYTES_MAX) {
    const part = payload.subarray(at, at + PACKET_BYTES_MAX)
    parts.push(packetHeader(at / PACKET_BYTES_MAX, part.length), part)
  }
  return Buffer.concat(parts)
}

export interface ReceivedPacket {
  readonly sequence: number
  readonly payload: Buffer
}

/** Returns the first packet and what follows it; undefined if it is incomplete. */
export function splitPacket(bytes: Buffer): (ReceivedPacket & { readonly rest: Buffer }) | undefined {
  const end = HEADER_BYTES + payloadBytes(bytes)
  if (bytes.length < end) return undefined
  return { sequence: sequenceOf(bytes), payload: bytes.subarray(HEADER_BYTES, end), rest: bytes.subarray(end) }
}

/** Reads one packet, and leaves what follows in the stream, where TLS finds it. @throws Error when the connection ends before */
export async function readPacket(stream: Duplex, bytesMax = LOGIN_BYTES_MAX): Promise<ReceivedPacket> {
  const header = await readBytes(stream, HEADER_BYTES)
  if (payloadBytes(header) > bytesMax) throw new RangeError('a packet of the login is too long')
  return { sequence: sequenceOf(header), payload: await readBytes(stream, payloadBytes(header)) }
}

/** Splits what a server sends into payloads. */
export class PacketReader {
  readonly #frames: FrameReader
  readonly #cutsPayloads: boolean
  readonly #bytesMax: number
  #parts: Buffer[] = []

  /**
   * @param joinsPackets whether a payload may continue in the next packet, which lets it have any length
   * @param cutsPayloads whether it may continue, but only its first packet is kept
   * @param bytesMax the limit for joined payloads
   */
  constructor({ joinsPackets = false, cutsPayloads = false, bytesMax = Number.POSITIVE_INFINITY } = {}) {
    this.#bytesMax = bytesMax
    this.#cutsPayloads = cutsPayloads
    this.#frames = new FrameReader(HEADER_BYTES, (header) => {
      const length = payloadBytes(header)
      if (length === PACKET_BYTES_MAX && !joinsPackets && !cutsPayloads) throw new RangeError('a value is too long')
      return HEADER_BYTES + length
    })
  }

  /** @throws RangeError if a payload is too long */
  push(bytes: Buffer): readonly Buffer[] {
    const payloads: Buffer[] = []
    for (const frame of this.#frames.push(bytes)) {
      const part = payloadOf(frame)
      if (this.#parts.length * PACKET_BYTES_MAX > this.#bytesMax) throw new RangeError('a row is too long')
      if (!this.#cutsPayloads || this.#parts.length === 0) this.#parts.push(part)
      if (part.length === PACKET_BYTES_MAX) continue
      payloads.push(this.#parts.length === 1 ? this.#parts[0]! : Buffer.concat(this.#parts))
      this.#parts = []
    }
    return payloads
  }
}

// ---------------------------------------------------------------- length-encoded values

/** Returns the size of a length-encoded integer from its first byte. */
export const integerBytes = (first = 0): number => (first < 0xfc ? 1 : first === 0xfc ? 3 : first === 0xfd ? 4 : 9)

/** Reads a length-encoded integer, modulo 2^48: only lengths and counts are needed. */
export function readInteger(bytes: Buffer, at: number): number {
  const first = bytes[at]
  if (first !== undefined && first < 0xfc) return first
  return bytes.readUIntLE(at + 1, first === 0xfc ? 2 : first === 0xfd ? 3 : 6)
}

/** Returns the end of a length-encoded string. */
export const stringEnd = (bytes: Buffer, at: number): number => at + integerBytes(bytes[at]) + readInteger(bytes, at)

/** Reads a length-encoded string, or as much of it as a truncated row has. */
export const readString = (bytes: Buffer, at: number, encoding: BufferEncoding): string =>
  bytes.toString(encoding, at + integerBytes(bytes[at]), stringEnd(bytes, at))

/** @param length less than 16 MiB */
function encodeLength(length: number): Buffer {
  if (length < NULL_VALUE) return Buffer.of(length)
  return length < 1 << 16 ? Buffer.of(0xfc, length, length >> 8) : Buffer.of(0xfd, length, length >> 8, length >> 16)
}

/** @param text as bytes (`latin1`) */
export const encodeString = (text: string): Buffer =>
  Buffer.concat([encodeLength(text.length), Buffer.from(text, 'latin1')])

// ---------------------------------------------------------------- commands

/** The first packet of a command. */
export interface Command {
  readonly type: number | undefined
  /** The length of its payload. */
  readonly length: number
  /** The SQL that it runs or prepares, as bytes (`latin1`); undefined if it has none, or continues in the next packet. */
  readonly text: string | undefined
  /** The prepared statement that it executes or closes. */
  readonly statementId: number | undefined
}

/** The sizes of values by their types: TINY, SHORT, LONG, FLOAT, DOUBLE, NULL, LONGLONG, INT24, YEAR. Others begin with their length. */
const VALUE_BYTES: Readonly<Record<number, number>> = { 1: 1, 2: 2, 3: 4, 4: 4, 5: 8, 6: 0, 8: 8, 9: 4, 13: 2 }

/** Measures the attributes of `COM_QUERY`, which tracing libraries send with every statement. @returns Infinity if malformed */
function attributeBytes(bytes: Buffer): number {
  try {
    const count = readInteger(bytes, 0)
    // The number of parameter sets follows.
    const nulls = integerBytes(bytes[0]) + integerBytes(bytes[integerBytes(bytes[0])])
    if (count === 0) return nulls
    // After the bitmap of nulls, a byte says that types follow, each with a name.
    let at = nulls + Math.ceil(count / 8) + 1
    const types: number[] = []
    for (; types.length < count; at = stringEnd(bytes, at + 2)) types.push(bytes.readUInt8(at))
    for (const [i, type] of types.entries())
      if ((bytes[nulls + (i >> 3)]! & (1 << (i & 7))) === 0) at += VALUE_BYTES[type] ?? stringEnd(bytes, at) - at
    return at
  } catch {
    return Number.POSITIVE_INFINITY
  }
}

/** Reads the packet from `start` to `end`, and keeps no reference to it. Hot path of `npm run bench -- mysql-proxy`. */
export function readCommand(bytes: Buffer, start: number, end: number, capabilities: number): Command {
  const length = end - start - HEADER_BYTES
  const type = length > 0 ? bytes[start + HEADER_BYTES] : undefined
  let at = start + HEADER_BYTES + 1
  const hasId = (type === COMMAND.execute || type === COMMAND.closeStatement) && at + 4 <= end
  const statementId = hasId ? bytes.readUInt32LE(at) : undefined
  if (type === COMMAND.query && capabilities & CAPABILITY.queryAttributes) at += attributeBytes(bytes.subarray(at, end))
  const hasText = (type === COMMAND.query || type === COMMAND.prepare) && at <= end && length < PACKET_BYTES_MAX
  return { type, length, text: hasText ? bytes.toString('latin1', at, end) : undefined, statementId }
}

/** Replaces the SQL of a command's packet. Both texts are bytes (`latin1`). */
export const replaceText = (command: Buffer, text: string, replacement: string): Buffer =>
  packet(
    0,
    Buffer.concat([command.subarray(HEADER_BYTES, command.length - text.length), Buffer.from(replacement, 'latin1')]),
  )

export type QueryAttributes = Readonly<Record<string, string>>

/** Encodes what `attributeBytes` measures: strings, in one set. */
function encodeAttributes(attributes: QueryAttributes): Buffer[] {
  const names = Object.keys(attributes)
  const head = Buffer.of(...encodeLength(names.length), 1)
  if (names.length === 0) return [head]
  const types = names.flatMap((name) => [Buffer.of(VAR_STRING, 0), encodeString(name)])
  const values = Object.values(attributes).flatMap((text) => {
    const value = Buffer.from(text)
    return [encodeLength(value.length), value]
  })
  return [head, Buffer.alloc(Math.ceil(names.length / 8)), Buffer.of(1), ...types, ...values]
}

export function queryPacket(statement: string | Buffer, capabilities = 0, attributes?: QueryAttributes): Buffer {
  const hasAttributes = (capabilities & CAPABILITY.queryAttributes) !== 0
  if (attributes !== undefined && !hasAttributes) throw new RangeError('the session cannot send query attributes')
  const head = hasAttributes ? encodeAttributes(attributes ?? {}) : []
  return packet(0, Buffer.concat([Buffer.of(COMMAND.query), ...head, Buffer.from(statement)]))
}

/** Encodes a statement that may be longer than a packet. */
export const longQueryPackets = (statement: Buffer): Buffer =>
  commandPackets(Buffer.concat([Buffer.of(COMMAND.query), statement]))

export const commandPacket = (type: number, argument: Buffer = Buffer.alloc(0)): Buffer =>
  packet(0, Buffer.concat([Buffer.of(type), argument]))

export const preparePacket = (statement: Buffer): Buffer => commandPacket(COMMAND.prepare, statement)

export const closeStatementPacket = (id: number): Buffer =>
  packet(0, Buffer.from([COMMAND.closeStatement, id, id >> 8, id >> 16, id >> 24]))

// ---------------------------------------------------------------- responses

export class MysqlError extends Error {
  /** The error number, as in MySQL's reference: 1045, 1290. */
  readonly number: number
  constructor(number: number, message: string) {
    super(message)
    this.name = 'MysqlError'
    this.number = number
  }
}

/** @param state the SQLSTATE; null for an error in place of the greeting, which has none */
export const errorPayload = (number: number, state: string | null, message: string): Buffer =>
  Buffer.concat([
    Buffer.from([ERROR, number, number >> 8]),
    Buffer.from(state === null ? message : `#${state}${message}`),
  ])

/** @returns undefined for a payload that is not an error */
export function errorIn(payload: Buffer): MysqlError | undefined {
  if (payload[0] !== ERROR) return undefined
  const hasState = payload[3] === '#'.charCodeAt(0)
  return new MysqlError(payload.readUInt16LE(1), payload.toString('utf8', hasState ? 9 : 3))
}

export const okPayload = (status: number): Buffer => Buffer.of(OK, 0, 0, status, status >> 8, 0, 0)

/** A response without rows, in a session that commits each statement. */
export const OK_PAYLOAD = okPayload(STATUS.autocommit)

/** Returns the payloads of a result from those of its column definitions and rows. @param columns fewer than 251 */
export function encodeResult(
  columns: readonly Buffer[],
  rows: readonly Buffer[],
  status: number,
  capabilities: number,
): readonly Buffer[] {
  const head = [Buffer.of(columns.length), ...columns]
  if (capabilities & CAPABILITY.deprecateEof) return [...head, ...rows, okPayload(status).fill(EOF, 0, 1)]
  const eof = Buffer.of(EOF, 0, 0, status, status >> 8)
  return [...head, eof, ...rows, eof]
}

const VAR_STRING = 0xfd
/** A column definition ends with its type, flags, decimals and two reserved bytes. */
const TYPE_FROM_END = 6

/** Returns the payloads of a result with one string, for a client without `deprecateEof`. */
export function singleValueResult(value: string): readonly Buffer[] {
  const names = ['def', '', '', '', 'value', ''].map(encodeString)
  const column = Buffer.concat([...names, Buffer.of(12, CHARACTER_SET, 0, 255, 0, 0, 0, VAR_STRING, 0, 0, 0, 0, 0)])
  return encodeResult([column], [encodeString(value)], STATUS.autocommit, 0)
}

/** Skips the catalog, the schema, the table and the original table of a column definition. */
function nameOffset(definition: Buffer): number {
  let at = 0
  for (let i = 0; i < 4; i++) at = stringEnd(definition, at)
  return at
}

export const readColumn = (definition: Buffer, encoding: BufferEncoding): { name: string; type: number } => ({
  name: readString(definition, nameOffset(definition), encoding),
  type: definition.readUInt8(definition.length - TYPE_FROM_END),
})

/** Returns the id of a column's collation, which its length separates from its type. */
export const collationIdOf = (definition: Buffer): number =>
  definition.readUInt16LE(definition.length - TYPE_FROM_END - 6)

const UNSIGNED_FLAG = 0x20

export const isUnsigned = (definition: Buffer): boolean =>
  (definition.readUInt8(definition.length - TYPE_FROM_END + 1) & UNSIGNED_FLAG) !== 0

export function renameColumn(definition: Buffer, rename: (name: string) => string): Buffer {
  const at = nameOffset(definition)
  const name = encodeString(rename(readString(definition, at, 'latin1')))
  return Buffer.concat([definition.subarray(0, at), name, definition.subarray(stringEnd(definition, at))])
}

/** A row by column names; all values are strings. */
export type Row = Readonly<Record<string, string | null>>

/** Reads the first `count` values of a row of the text protocol. */
export function readValues(row: Buffer, count: number, encoding: BufferEncoding): (string | null)[] {
  let next = 0
  return Array.from({ length: count }, () => {
    const at = next
    next = row[at] === NULL_VALUE ? at + 1 : stringEnd(row, at)
    return row[at] === NULL_VALUE ? null : readString(row, at, encoding)
  })
}

export const readRow = (row: Buffer, columns: readonly string[]): Row =>
  Object.fromEntries(readValues(row, columns.length, 'utf8').map((value, i) => [columns[i], value]))

/** The client's side of one request. It gets each payload of the response, and throws a `MysqlError` for an error. */
export interface Reply<T> {
  push(payload: Buffer): Progress<T>
}

export type Progress<T> = { readonly done: false; readonly send?: Buffer } | { readonly done: true; readonly value: T }

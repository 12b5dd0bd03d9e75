/** The messages of version 3.0 of PostgreSQL's protocol that the endpoint reads or writes itself. */
import { isUtf8 } from 'node:buffer'
import type { TextRow } from '../interface/transaction.ts'
import { SqlStateError } from '../rules/errors.ts'
import { HEADER_BYTES } from './message-reader.ts'

export const PROTOCOL_VERSION = 3 << 16
export const CANCEL_REQUEST = 80877102
export const SSL_REQUEST = 80877103
export const GSS_REQUEST = 80877104

/** PostgreSQL compares only this many bytes of the names of statements and portals. */
const NAME_BYTES_MAX = 63
const TEXT_TYPE_OID = 25

export type TransactionStatus = 'I' | 'T' | 'E'
export type ErrorFields = Readonly<Record<string, string>>

export const protocolViolation = (message: string): SqlStateError => new SqlStateError({ sqlState: '08P01', message })

export const typeOf = (message: Buffer): string => String.fromCharCode(message[0]!)

/** Reads the fields of a message in order. @throws SqlStateError if they do not fit */
export class FieldReader {
  readonly #bytes: Buffer
  #offset: number

  constructor(message: Buffer, offset = HEADER_BYTES) {
    this.#bytes = message
    this.#offset = offset
  }

  bytes(length: number): Buffer {
    if (this.#offset + length > this.#bytes.length) throw protocolViolation('insufficient data left in message')
    this.#offset += length
    return this.#bytes.subarray(this.#offset - length, this.#offset)
  }

  character(): string {
    return this.bytes(1).toString('latin1')
  }

  int16(): number {
    return this.bytes(2).readUInt16BE()
  }

  int32(): number {
    return this.bytes(4).readInt32BE()
  }

  /** Reads the bytes up to the next zero. */
  terminated(): Buffer {
    const end = this.#bytes.indexOf(0, this.#offset)
    if (end < 0) throw protocolViolation('invalid string in message')
    return this.bytes(end + 1 - this.#offset).subarray(0, -1)
  }

  text(): string {
    const bytes = this.terminated()
    if (isUtf8(bytes)) return bytes.toString()
    throw new SqlStateError({ sqlState: '22021', message: 'invalid byte sequence for encoding "UTF8"' })
  }

  /** Reads the name of a statement or portal, in the form of `nameKey`. */
  name(): string {
    return this.terminated().toString('latin1', 0, NAME_BYTES_MAX)
  }
}

/** Returns the bytes by which the server knows a statement or portal, one character each. */
export const nameKey = (name: string): string => Buffer.from(name).toString('latin1', 0, NAME_BYTES_MAX)
export const nameOfKey = (key: string): string => Buffer.from(key, 'latin1').toString()

export function int32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeInt32BE(value)
  return bytes
}

const int16 = (value: number): Buffer => int32(value).subarray(2)

/** Builds a message. Strings get their terminating zero. An empty type gives one of the first messages, which have none. */
export function message(type: string, ...fields: readonly (Buffer | string)[]): Buffer {
  const body = fields.map((field) =>
    typeof field === 'string' ? Buffer.from(`${field.replaceAll('\0', '')}\0`) : field,
  )
  const length = body.reduce((sum, field) => sum + field.length, 4)
  return Buffer.concat([Buffer.from(type), int32(length), ...body])
}

export const SYNC = message('S')
export const FLUSH = message('H')
export const TERMINATE = message('X')
/** The messages that run the unnamed statement, without parameters and with results in text. */
export const BIND_UNNAMED = message('B', '', '', int16(0), int16(0), int16(0))
export const DESCRIBE_UNNAMED = message('D', Buffer.from('P'), '')
export const EXECUTE_UNNAMED = message('E', '', int32(0))

export const parseUnnamed = (text: string): Buffer => message('P', '', text, int16(0))
export const closeStatement = (key: string): Buffer => message('C', Buffer.from(`S${key}\0`, 'latin1'))

export const AUTHENTICATION_OK = message('R', int32(0))
export const PASSWORD_REQUEST = message('R', int32(3))
export const PARSE_COMPLETE = message('1')
export const BIND_COMPLETE = message('2')
export const CLOSE_COMPLETE = message('3')
export const NO_DATA = message('n')
export const NO_PARAMETERS = message('t', int16(0))
export const EMPTY_QUERY = message('I')

export const commandComplete = (tag: string): Buffer => message('C', tag)
export const readyForQuery = (status: TransactionStatus): Buffer => message('Z', Buffer.from(status))

/** Describes a result with one column of type `text`, whose binary form is its text. */
export const describeTextColumn = (name: string, format: number): Buffer =>
  message('T', int16(1), name, int32(0), int16(0), int32(TEXT_TYPE_OID), int16(-1), int32(-1), int16(format))

export const rowOfText = (value: string): Buffer =>
  message('D', int16(1), int32(Buffer.byteLength(value)), Buffer.from(value))

export function readRow(row: Buffer): TextRow {
  const fields = new FieldReader(row)
  return Array.from({ length: fields.int16() }, () => {
    const length = fields.int32()
    return length < 0 ? null : fields.bytes(length).toString()
  })
}

/** Builds an ErrorResponse or a NoticeResponse. */
export const report = (type: 'E' | 'N', fields: ErrorFields): Buffer =>
  message(type, ...Object.entries(fields).map(([letter, value]) => `${letter}${value}`), '')

export function readReport(bytes: Buffer): ErrorFields {
  const reader = new FieldReader(bytes)
  const fields: Record<string, string> = {}
  for (let letter = reader.character(); letter !== '\0'; letter = reader.character())
    fields[letter] = reader.terminated().toString()
  return fields
}

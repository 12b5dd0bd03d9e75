/** Finds the tables that a part of the binary log changes, and how much it contains for each. */
import { zstdDecompressSync } from 'node:zlib'

/** The magic number at the start of each file. */
const MAGIC_BYTES = 4
const HEADER_BYTES = 19
const TYPE_AT = 4
const LENGTH_AT = 9
const QUERY = 2
const TABLE_MAP = 19
/** Several events, compressed (`binlog_transaction_compression`). */
const PAYLOAD = 40
/** Types of WRITE_ROWS, UPDATE_ROWS and DELETE_ROWS, in two versions, and PARTIAL_UPDATE_ROWS. */
const ROWS = [23, 24, 25, 30, 31, 32, 39]
const TABLE_ID_BYTES = 6
/** The position of the length of the database's name, behind the identifier and two bytes of flags. */
const DATABASE_AT = TABLE_ID_BYTES + 2

/** Positions in a QUERY event: the lengths of the database's name and of the status variables, and where these begin. */
const QUERY_DATABASE_AT = 8
const QUERY_STATUS_AT = 11
const QUERY_HEAD_BYTES = 13
/** Statements that change no existing table: parts of transactions, users and server settings, and whole tables. */
const OTHER_STATEMENT =
  /^\s*(?:begin|commit|rollback|savepoint|release|xa|start|set|flush|grant|revoke|analyze|(?:create|alter|drop|rename)\s+(?:user|role)|(?:create|drop)\s+(?:temporary\s+)?(?:table|database|schema|view))\b/i

const PAYLOAD_END = 0
const PAYLOAD_COMPRESSION = 2
const ZSTD = 0

/** A length-encoded integer. @returns the value, and where it ends */
function readInteger(bytes: Buffer, at: number): readonly [value: number, end: number] {
  const first = bytes[at] ?? 0
  if (first < 251) return [first, at + 1]
  const length = first === 252 ? 2 : first === 253 ? 3 : 6
  return [bytes.readUIntLE(at + 1, length), at + (first === 254 ? 9 : 1 + length)]
}

/** The events in a compressed transaction. */
function unpack(body: Buffer): Buffer {
  let isCompressed = true
  for (let at = 0; ; ) {
    const [type, lengthAt] = readInteger(body, at)
    if (type === PAYLOAD_END)
      return isCompressed ? zstdDecompressSync(body.subarray(lengthAt)) : body.subarray(lengthAt)
    const [length, valueAt] = readInteger(body, lengthAt)
    if (type === PAYLOAD_COMPRESSION) isCompressed = readInteger(body, valueAt)[0] === ZSTD
    at = valueAt + length
  }
}

export class LoggedTables {
  /** Bytes of rows, by `database/table`. */
  readonly written = new Map<string, number>()
  /** Whether there are statements that may have changed the definitions of tables. */
  hasDefinitions = false
  readonly #tables = new Map<number, string>()
  #unparsed: Buffer = Buffer.alloc(0)
  #skips: number

  /** @param isStart whether the log is read from the start of a file, and not from an event on */
  constructor(isStart: boolean) {
    this.#skips = isStart ? MAGIC_BYTES : 0
  }

  /** @param bytes the next part of the log */
  add(bytes: Buffer): void {
    this.#unparsed = Buffer.concat([this.#unparsed, bytes])
    const start = Math.min(this.#skips, this.#unparsed.length)
    this.#skips -= start
    this.#unparsed = this.#unparsed.subarray(start + this.#parse(this.#unparsed.subarray(start)))
  }

  /** @returns how many bytes were complete events */
  #parse(events: Buffer): number {
    let at = 0
    while (at + HEADER_BYTES <= events.length) {
      const length = events.readUInt32LE(at + LENGTH_AT)
      if (length < HEADER_BYTES || at + length > events.length) break
      this.#parseEvent(events[at + TYPE_AT] ?? 0, events.subarray(at + HEADER_BYTES, at + length))
      at += length
    }
    return at
  }

  #parseEvent(type: number, body: Buffer): void {
    if (type === PAYLOAD) this.#parse(unpack(body))
    else if (type === QUERY) {
      const status = body.readUInt16LE(QUERY_STATUS_AT)
      const start = QUERY_HEAD_BYTES + status + (body[QUERY_DATABASE_AT] ?? 0) + 1
      this.hasDefinitions ||= !OTHER_STATEMENT.test(body.toString('utf8', start, start + 100))
    } else if (type === TABLE_MAP) {
      const databaseEnd = DATABASE_AT + 1 + (body[DATABASE_AT] ?? 0)
      const tableAt = databaseEnd + 1
      const table = body.toString('utf8', tableAt + 1, tableAt + 1 + (body[tableAt] ?? 0))
      const key = `${body.toString('utf8', DATABASE_AT + 1, databaseEnd)}/${table}`
      this.#tables.set(body.readUIntLE(0, TABLE_ID_BYTES), key)
    } else if (ROWS.includes(type)) {
      const key = this.#tables.get(body.readUIntLE(0, TABLE_ID_BYTES))
      if (key !== undefined) this.written.set(key, (this.written.get(key) ?? 0) + body.length)
    }
  }
}

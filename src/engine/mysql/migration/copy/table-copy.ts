/**
 * Copies the rows of a table byte for byte. mysqldump cannot: it rounds `FLOAT` to 6 digits, and several of its processes cannot
 * share a snapshot.
 */

import { identifier } from '../../sql/session.ts'
import { integerBytes, NULL_VALUE, stringEnd } from '../../wire/messages.ts'
import {
  type Column,
  exactValue,
  isJson,
  quotedName,
  releasingLocks,
  type Table,
  writableColumns,
} from '../catalog/tables.ts'
import type { Session } from '../connection/session.ts'
import { exactJson } from '../load/exact-json.ts'

const QUOTE = 0x27
const BACKSLASH = 0x5c
const COMMA = 0x2c
const CLOSING = 0x29
const NULL = Buffer.from('NULL')
const ROW_START = Buffer.from(',(')
/** The most that surrounds a value. */
const AFFIX_BYTES_MAX = 24

/** Returns the text before and after a value. A binary string is stored unchanged in a column of any character set. */
function affixesOf({ type }: Column): readonly [string, string] {
  if (type === 'enum' || type === 'set') return ["CAST('", "' AS UNSIGNED)"]
  return /^(?:json|(?:tiny|small|medium|big)?int|decimal|float|double|date.*|time.*|year)$/.test(type)
    ? ["'", "'"]
    : ["_binary'", "'"]
}

/** Returns a function that turns a row of the text protocol into `,(VALUE,...)`. Its result is valid until the next call. */
function rowEncoder(columns: readonly Column[]): (row: Buffer) => Buffer {
  const affixes = columns.map((column) => {
    const [before, after] = affixesOf(column)
    return { before: Buffer.from(before), after: Buffer.from(after), isDocument: isJson(column) }
  })
  let output = Buffer.alloc(0)
  let length = 0
  const append = (bytes: Buffer): void => {
    for (let i = 0; i < bytes.length; i++) output[length++] = bytes[i]!
  }
  const appendEscaped = (row: Buffer, start: number, end: number): void => {
    if (end > row.length) throw new RangeError('a row is incomplete')
    // Local variables stay in registers.
    const bytes = output
    let to = length
    for (let at = start; at < end; at++) {
      const byte = row[at]!
      if (byte === QUOTE || byte === BACKSLASH) bytes[to++] = BACKSLASH
      bytes[to++] = byte
    }
    length = to
  }
  const appendExact = (document: string, reservedBytes: number): boolean => {
    const sql = exactJson(document)
    if (sql === undefined) return false
    const bytesMax = length + sql.length + reservedBytes
    if (output.length < bytesMax) output = Buffer.concat([output], bytesMax)
    length += output.write(sql, length, 'latin1')
    return true
  }
  return (row) => {
    const bytesMax = 2 * row.length + (columns.length + 1) * AFFIX_BYTES_MAX
    if (output.length < bytesMax) output = Buffer.allocUnsafe(bytesMax)
    length = 0
    append(ROW_START)
    let at = 0
    for (const { before, after, isDocument } of affixes) {
      if (at > 0) output[length++] = COMMA
      const end = row[at] === NULL_VALUE ? at + 1 : stringEnd(row, at)
      if (row[at] === NULL_VALUE) append(NULL)
      else if (!isDocument || !appendExact(row.toString('latin1', at + integerBytes(row[at]), end), bytesMax)) {
        append(before)
        appendEscaped(row, at + integerBytes(row[at]), end)
        append(after)
      }
      at = end
    }
    output[length++] = CLOSING
    return output.subarray(0, length)
  }
}

export function copyTable(reader: Session, writer: Session, table: Table, onCopied: (bytes: number) => void) {
  const columns = writableColumns(table)
  const into = `${quotedName(table)} (${columns.map(({ name }) => identifier(name)).join(', ')})`
  return copyRows(reader, writer, { ...table, columns }, into, onCopied)
}

/** @param reader is in a snapshot @param into a table with its columns @param onCopied gets the size of each committed batch */
export async function copyRows(
  reader: Session,
  writer: Session,
  table: Table,
  into: string,
  onCopied: (bytes: number) => void | Promise<void>,
) {
  const { columns } = table
  const select = `SELECT ${columns.map(exactValue).join(', ') || '1'} FROM ${quotedName(table)}`
  const insert = Buffer.from(`INSERT INTO ${into} VALUES `)
  await reader.run('SET character_set_results = binary')
  await releasingLocks(reader, async () => {
    for await (const { bytes } of reader.stream(select, rowEncoder(columns))) {
      await writer.run(Buffer.concat([insert, bytes.subarray(1)]))
      await onCopied(bytes.length)
    }
  })
}

/** An entry as bytes: the length of a JSON header (4 bytes), the header, and the body. */
import type { Entry } from '../interface/entry.ts'

const LENGTH_BYTES = 4

/** Encodes an entry or a request. */
export function encodeEntry(entry: Entry): Uint8Array {
  const header = JSON.stringify({ ...entry, body: undefined })
  const headerBytes = Buffer.byteLength(header)
  const bytes = Buffer.allocUnsafe(LENGTH_BYTES + headerBytes + entry.body.length)
  bytes.writeUInt32BE(headerBytes)
  bytes.write(header, LENGTH_BYTES)
  bytes.set(entry.body, LENGTH_BYTES + headerBytes)
  return bytes
}

const isKeys = (value: unknown): boolean => Array.isArray(value) && value.every((key) => typeof key === 'string')

const isHeader = ({ id, writeKeys, sharedKeys, changesSchema }: Record<string, unknown>): boolean =>
  typeof id === 'string' && isKeys(writeKeys) && isKeys(sharedKeys) && typeof changesSchema === 'boolean'

/** Decodes an entry, whose body remains a part of `encoded`. @throws when it is malformed */
export function decodeEntry(encoded: Uint8Array): Entry {
  const bytes = Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length)
  const bodyAt = LENGTH_BYTES + bytes.readUInt32BE()
  const header = JSON.parse(bytes.toString('utf8', LENGTH_BYTES, bodyAt))
  if (bodyAt > bytes.length || !isHeader(header)) throw new RangeError('an entry of the journal is malformed')
  header.body = bytes.subarray(bodyAt)
  return header
}

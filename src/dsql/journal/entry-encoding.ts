/** An entry as bytes: the length of a JSON header (4 bytes), the header, and the body of a commit. */
import type { Entry } from '../interface/entry.ts'

const LENGTH_BYTES = 4

/** Encodes an entry or a request. */
export function encodeEntry(entry: Entry): Uint8Array {
  const header = JSON.stringify({ ...entry, body: undefined })
  const headerBytes = Buffer.byteLength(header)
  const body = entry.kind === 'commit' ? entry.body : undefined
  const bytes = Buffer.allocUnsafe(LENGTH_BYTES + headerBytes + (body?.length ?? 0))
  bytes.writeUInt32BE(headerBytes)
  bytes.write(header, LENGTH_BYTES)
  if (body !== undefined) bytes.set(body, LENGTH_BYTES + headerBytes)
  return bytes
}

const isKeys = (value: unknown): boolean => Array.isArray(value) && value.every((key) => typeof key === 'string')
const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0

function isHeader({ kind, id, ...fields }: Record<string, unknown>): boolean {
  if (typeof id !== 'string') return false
  if (kind === 'commit')
    return isKeys(fields.writeKeys) && isKeys(fields.sharedKeys) && typeof fields.changesSchema === 'boolean'
  return kind === 'allocation' && typeof fields.counter === 'string' && isCount(fields.first) && isCount(fields.count)
}

/** Decodes an entry, whose body remains a part of `encoded`. @throws when it is malformed */
export function decodeEntry(encoded: Uint8Array): Entry {
  const bytes = Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length)
  const bodyAt = LENGTH_BYTES + bytes.readUInt32BE()
  const header = JSON.parse(bytes.toString('utf8', LENGTH_BYTES, bodyAt))
  if (bodyAt > bytes.length || !isHeader(header)) throw new RangeError('an entry of the journal is malformed')
  if (header.kind === 'commit') header.body = bytes.subarray(bodyAt)
  return header
}

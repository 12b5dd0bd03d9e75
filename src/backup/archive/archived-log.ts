/**
 * The content of a log object in an archive: consecutive records of a volume, as its nodes store them.
 *
 *     "BRL1" or "BRL2" | LSN of the record before the first one (8 bytes) | records
 */
import { type Lsn, lsn, readU64, writeU64 } from '../../protocol/lsn.ts'
import { decodeRecords, hasMoves, type RedoRecord } from '../../protocol/record.ts'
import { StoreError } from '../stores/store-error.ts'

/** The last character is the version of the format. */
const MAGIC = Buffer.from('BRL1')
/** Marks log that has deltas with moves, so that versions up to 0.4.0 ask for an upgrade. */
const MAGIC_WITH_MOVES = Buffer.from('BRL2')
const HEAD_BYTES = MAGIC.length + 8

export function encodeLog(after: Lsn, records: readonly RedoRecord[]): Uint8Array {
  const head = new Uint8Array(HEAD_BYTES)
  head.set(records.some(hasMoves) ? MAGIC_WITH_MOVES : MAGIC)
  writeU64(new DataView(head.buffer), MAGIC.length, after)
  return Buffer.concat([head, ...records.map(({ encoded }) => encoded)])
}

/** @throws StoreError `Corrupt`, VolumeError `Corrupt` */
export function decodeLog(content: Uint8Array): { readonly after: Lsn; readonly records: readonly RedoRecord[] } {
  const magic = content.subarray(0, MAGIC.length)
  if (content.length < HEAD_BYTES || !(MAGIC.equals(magic) || MAGIC_WITH_MOVES.equals(magic)))
    throw new StoreError('Corrupt', 'the log in this backup has another format: use a newer version of Borealis')
  const after = lsn(readU64(new DataView(content.buffer, content.byteOffset, content.byteLength), MAGIC.length))
  const records = decodeRecords(content.subarray(HEAD_BYTES))
  let last = after
  for (const record of records) {
    if (record.prevVolume !== last)
      throw new StoreError('Corrupt', `the log between ${last} and ${record.lsn} is missing`)
    last = record.lsn
  }
  return { after, records }
}

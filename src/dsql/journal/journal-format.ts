/**
 * The journal's format on a volume. Block 0 is the header. The other blocks of the first protection group are a ring with
 * the records, whose offsets count all bytes that were ever appended.
 *
 *   header: magic (4), version (4), first mark (16), end mark (16), confirmations (8), CRC-32 (4)
 *   record: length of the entry (4), position (8), entry, CRC-32 of all that (4), length again (4)
 */
import { crc32 } from 'node:zlib'
import { DsqlError } from '../interface/dsql-error.ts'
import type { Position } from '../interface/journal.ts'

/** The offset at which the record behind a position begins. */
export interface Mark {
  readonly position: Position
  readonly offset: number
}

export interface JournalHeader {
  readonly first: Mark
  readonly end: Mark
  /** Changes with each write, because the volume does not write a block that is unchanged. */
  readonly writes: number
}

const MAGIC = 0x44_53_51_4c // DSQL
const VERSION = 1
const NUMBERS_AT = 8
const HEADER_CRC_AT = 48
const ENTRY_AT = 12
export const RECORD_OVERHEAD_BYTES = 20

const damaged = (what: string): DsqlError => new DsqlError('Broken', `the journal is damaged: ${what}`)

export function encodeHeader({ first, end, writes }: JournalHeader, blockBytes: number): Uint8Array {
  const block = Buffer.alloc(blockBytes)
  block.writeUInt32BE(MAGIC)
  block.writeUInt32BE(VERSION, 4)
  for (const [i, number] of [first.position, first.offset, end.position, end.offset, writes].entries())
    block.writeDoubleBE(number, NUMBERS_AT + 8 * i)
  block.writeUInt32BE(crc32(block.subarray(0, HEADER_CRC_AT)), HEADER_CRC_AT)
  return block
}

/** Decodes the header. An empty volume is an empty journal. */
export function decodeHeader(bytes: Uint8Array): JournalHeader {
  const block = Buffer.from(bytes)
  if (block.some((byte) => byte !== 0)) {
    if (block.readUInt32BE() !== MAGIC) throw new DsqlError('Broken', 'the volume is not a journal')
    if (block.readUInt32BE(4) !== VERSION) throw new DsqlError('Broken', 'a later version has written the journal')
    if (block.readUInt32BE(HEADER_CRC_AT) !== crc32(block.subarray(0, HEADER_CRC_AT)))
      throw damaged('the checksum of its header is wrong')
  }
  const number = (i: number): number => block.readDoubleBE(NUMBERS_AT + 8 * i)
  return {
    first: { position: number(0), offset: number(1) },
    end: { position: number(2), offset: number(3) },
    writes: number(4),
  }
}

/** Writes the record of an entry into `target`. @returns the offset behind it */
export function writeRecord(target: Buffer, at: number, position: Position, entry: Uint8Array): number {
  const crcAt = at + ENTRY_AT + entry.length
  target.writeUInt32BE(entry.length, at)
  target.writeDoubleBE(position, at + 4)
  target.set(entry, at + ENTRY_AT)
  target.writeUInt32BE(crc32(target.subarray(at, crcAt)), crcAt)
  return target.writeUInt32BE(entry.length, crcAt + 4)
}

/** Returns the size of the record that begins at an offset. */
export const recordBytesAt = (bytes: Buffer, at: number): number => bytes.readUInt32BE(at) + RECORD_OVERHEAD_BYTES

/** Returns the size of the record that ends at an offset. */
export const recordBytesBefore = (bytes: Buffer, end: number): number => recordBytesAt(bytes, end - 4)

/** Returns the entry of a record. @throws DsqlError `Broken` */
export function readRecord(record: Buffer, position: Position): Buffer {
  const crcAt = record.length - 8
  if (record.readUInt32BE(crcAt) !== crc32(record.subarray(0, crcAt)) || record.readDoubleBE(4) !== position)
    throw damaged(`entry ${position} has a wrong checksum or position`)
  return record.subarray(ENTRY_AT, crcAt)
}

export const recordBeyondEnd = (position: Position): DsqlError => damaged(`entry ${position} has a wrong length`)

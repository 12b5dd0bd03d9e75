/** Decodes whole entries, to compare them with the records that they came from. The product reads fields in place. */
import { type GroupIndex, type Lsn, lsn, ZERO_LSN } from '../../../protocol/lsn.ts'
import { encodeRecord, recordBytes } from '../../../protocol/record.ts'
import {
  type EntryHead,
  entryFlags,
  entryKind,
  entryLength,
  entryLsn,
  FLAG_EXPANDED,
  IMAGE,
  readValue,
  WIDTH,
} from '../entry.ts'

interface Entry extends EntryHead {
  readonly block: number
  readonly payload: Uint8Array
}

/** Decodes the entry of `block` at `at`; its payload is a view of `bytes`. */
export function decodeEntry(bytes: Uint8Array, view: DataView, at: number, block: number): Entry {
  const own = entryLsn(view, at)
  const widths = (view.getUint32(at + 8, true) >>> 21) & 1023
  let from = at + 12
  const next = (shift: number): number => {
    const code = (widths >> shift) & 3
    const value = readValue(view, from, code)
    from += WIDTH[code]!
    return value
  }
  const link = (far: number): Lsn => (far === 0 ? ZERO_LSN : lsn(own - far))
  const toCpl = next(0)
  const volumeEpoch = next(2)
  const prevVolume = link(next(4))
  const prevGroup = link(next(6))
  const prevBlock = link(next(8))
  return {
    block,
    kind: entryKind(view, at),
    flags: entryFlags(view, at),
    lsn: lsn(own),
    toCpl,
    volumeEpoch,
    prevVolume,
    prevGroup,
    prevBlock,
    payload: bytes.subarray(from, at + entryLength(view, at)),
  }
}

/**
 * Restores the redo record of an entry.
 * @returns undefined for an image, and for the second and further entries of a TRIM record
 */
export function entryToRecord(entry: Entry, group: GroupIndex): Uint8Array | undefined {
  if (entry.kind === IMAGE || entry.flags & FLAG_EXPANDED) return undefined
  const into = new Uint8Array(recordBytes(entry.payload.length))
  encodeRecord(into, new DataView(into.buffer), 0, { ...entry, kind: entry.kind, group }, entry.payload)
  return into
}

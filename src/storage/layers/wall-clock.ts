/**
 * Finds an LSN by time. The writer adds a control record with the time once a second. Memtables and layers store these records as
 * entries of the block `CONTROL_BLOCK`.
 */
import { CONTROL_BLOCK, type Lsn, lsn } from '../../protocol/lsn.ts'
import { controlWallClockMs, RecordKind } from '../../protocol/record.ts'
import { Chain } from './chain.ts'
import { entryKind, entryLength, entryLsn, entryPayloadStart } from './entry.ts'
import { BLOCK_END, GROUP_HEADER_BYTES } from './layer-file.ts'
import type { LayerReader } from './layer-reader.ts'
import type { LayerRef } from './layer-ref.ts'
import type { BlockSource } from './read-block.ts'

export interface WallClockEntry {
  readonly lsn: Lsn
  /** Milliseconds since 1970, by the writer's clock. */
  readonly wallMs: number
}

type Times = Pick<BlockSource, 'memtables' | 'layers'>

function decode(bytes: Uint8Array, view: DataView, at: number): WallClockEntry {
  const payload = bytes.subarray(entryPayloadStart(view, at), at + entryLength(view, at))
  return { lsn: lsn(entryLsn(view, at)), wallMs: controlWallClockMs(payload) }
}

/** The control entries of a memtable, newest first. */
function* entriesOfMemtable(memtable: BlockSource['memtables'][number]): Generator<WallClockEntry> {
  const chain = new Chain()
  memtable.all(CONTROL_BLOCK, chain)
  for (let i = 0; i < chain.length; i++) {
    const { bytes, views, at } = chain
    if (entryKind(views[i]!, at[i]!) === RecordKind.CONTROL) yield decode(bytes[i]!, views[i]!, at[i]!)
  }
}

/** The control entries of a group, oldest first. */
function entriesOfGroup(reader: LayerReader, g: number): WallClockEntry[] {
  const bytes = reader.readGroup(g)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const entries: WallClockEntry[] = []
  for (let at = GROUP_HEADER_BYTES; at < bytes.length; at += entryLength(view, at))
    entries.push(decode(bytes, view, at))
  return entries
}

/** The layers whose control entries are visible, newest first. */
const layersWithTimes = (layers: BlockSource['layers']): LayerRef[] =>
  layers.refs.filter((ref) => ref.wallMs !== null && ref.toBlock === BLOCK_END)

/**
 * Finds the newest control record whose time is not after `wallMs`; undefined if there is none, because it was collected or is in the
 * parent. Reads the control entries of at most one layer, newest first (32 KiB contain about 18 minutes).
 * @throws VolumeError `Corrupt`
 */
export function lsnAt(source: Times, wallMs: number): WallClockEntry | undefined {
  for (const memtable of source.memtables) {
    for (const entry of entriesOfMemtable(memtable)) if (entry.wallMs <= wallMs) return entry
  }
  for (const ref of layersWithTimes(source.layers)) {
    if (ref.wallMs![0] > wallMs) continue
    const reader = source.layers.reader(ref)
    const { index } = reader
    for (let g = index.lastGroupOf(CONTROL_BLOCK); index.isGroupOf(g, CONTROL_BLOCK); g--) {
      const found = entriesOfGroup(reader, g).findLast((entry) => entry.wallMs <= wallMs)
      if (found !== undefined) return found
    }
  }
  return undefined
}

/** All control records, newest first. Layers are only read as far as the caller iterates. @throws VolumeError `Corrupt` */
export function* wallClock(source: Times): Generator<WallClockEntry, void> {
  for (const memtable of source.memtables) yield* entriesOfMemtable(memtable)
  for (const ref of layersWithTimes(source.layers)) {
    const reader = source.layers.reader(ref)
    const { index } = reader
    for (let g = index.lastGroupOf(CONTROL_BLOCK); index.isGroupOf(g, CONTROL_BLOCK); g--) {
      yield* entriesOfGroup(reader, g).reverse()
    }
  }
}

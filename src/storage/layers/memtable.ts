/**
 * The records of one segment that are chained (no record before them is missing) and not in a layer yet. Hot path: each received
 * record is inserted (measurements in `README.md`).
 *
 * Encoded entries are stored in a few large slabs, so that a flush only has to copy them. Typed arrays contain a list of entries for
 * each block, newest first. There is no object for each entry.
 */
import { invariant } from '../../protocol/errors.ts'
import { CONTROL_BLOCK, type Lsn, lsn } from '../../protocol/lsn.ts'
import { RecordKind, type RedoRecord, trimCount } from '../../protocol/record.ts'
import type { Chain } from './chain.ts'
import {
  ENTRY_HEAD_BYTES_MAX,
  entryKind,
  entryLength,
  entryLsn,
  entryVisibleFrom,
  FLAG_EXPANDED,
  isBase,
  writeEntry,
  writeImage,
} from './entry.ts'
import { newestTrim, type RangeTrim, TRIM_EXPANDED_MAX } from './range-trims.ts'

/** The maximum number of deltas above a base. After that, an image is added. */
export const DELTAS_MAX = 16

/** A memtable with more range trims should be flushed, as each read searches their list. */
const RANGE_TRIMS_MAX = 1024

/** Slabs have 4 MiB. The first ones are smaller, because a node has hundreds of segments, of which most are idle. */
const SLAB_BITS = 22
const FIRST_SLABS = [1 << 16, 1 << 18, 1 << 20]
const slabBytes = (index: number): number => FIRST_SLABS[index] ?? 1 << SLAB_BITS
/** The memory for an entry in the arrays, and for a block in the map. */
const ENTRY_OVERHEAD_BYTES = 9
const BLOCK_OVERHEAD_BYTES = 40

const EMPTY = new Uint8Array(0)

interface Slab {
  readonly bytes: Uint8Array
  readonly view: DataView
}

/**
 * Slabs of memtables that are in layers now, by size, for the next memtables of this thread. On virtual machines, the first use of
 * 4 KiB of new memory can take 8 to 12 us, several times as long as writing entries to it.
 */
const spareSlabs = new Map<number, Slab[]>()
/**
 * The spare slabs of each size. The largest ones have as much memory as a memtable that is written (`flushBytes` in
 * `node-options.ts`).
 */
const SPARE_SLABS_MAX = 8

/** The complete state of a memtable: values, and the bytes of its arrays. */
export interface SavedMemtable {
  readonly state: 'active' | 'frozen'
  readonly slabs: readonly Uint8Array[]
  readonly places: Uint8Array
  readonly older: Uint8Array
  readonly runs: Uint8Array
  /** Pairs of a block and 1 + its newest entry. */
  readonly newest: Uint8Array
  readonly trims: readonly RangeTrim[]
  readonly coalesce: readonly { readonly block: number; readonly entry: number }[]
  readonly bytes: number
  readonly entries: number
  readonly minLsn: number
  readonly maxLsn: number
}

/** Not zeroed, which would take as long as writing the entries. */
function newSlab(length: number): Slab {
  const bytes = new Uint8Array(Buffer.allocUnsafeSlow(length).buffer)
  return { bytes, view: new DataView(bytes.buffer) }
}

const bytesOf = (array: Uint32Array | Uint8Array | Float64Array): Uint8Array =>
  new Uint8Array(array.buffer, array.byteOffset, array.byteLength)

const ENTRIES_FIRST = 256

export class Memtable {
  #state: 'active' | 'frozen' = 'active'
  readonly #slabs: Slab[] = []
  #slabUsed = 0
  /** The place of each entry: slab << 22 | offset. */
  #place = new Uint32Array(ENTRIES_FIRST)
  /** The link of each entry: 1 + the next older entry of its block; 0 if there is none. */
  #older = new Uint32Array(ENTRIES_FIRST)
  /** The number of deltas up to each entry since the last base of its block in this memtable, including the entry; at most 255. */
  #run = new Uint8Array(ENTRIES_FIRST)
  #used = 0
  /** The head of each block's list: 1 + its newest entry. */
  readonly #newest = new Map<number, number>()
  #trims: RangeTrim[] = []
  #coalesce: { block: number; entry: number }[] = []
  #coalesceFrom = 0
  #bytes = 0
  #entries = 0
  #minLsn = 0
  #maxLsn = 0

  /** The result shares its arrays with the memtable, which must not change before they are written. */
  save(): SavedMemtable {
    const used = this.#used
    const last = this.#slabs.length - 1
    return {
      state: this.#state,
      slabs: this.#slabs.map(({ bytes }, i) => (i === last ? bytes.subarray(0, this.#slabUsed) : bytes)),
      places: bytesOf(this.#place.subarray(0, used)),
      older: bytesOf(this.#older.subarray(0, used)),
      runs: this.#run.subarray(0, used),
      newest: bytesOf(Float64Array.from([...this.#newest].flat())),
      trims: this.#trims,
      coalesce: this.#coalesce.slice(this.#coalesceFrom),
      bytes: this.#bytes,
      entries: this.#entries,
      minLsn: this.#minLsn,
      maxLsn: this.#maxLsn,
    }
  }

  /** @param saved the memtable takes over the slabs; the arrays must start at multiples of 8 */
  static restore(saved: SavedMemtable): Memtable {
    const { state, slabs, places, older, runs, newest, trims, coalesce, bytes, entries, minLsn, maxLsn } = saved
    const memtable = new Memtable()
    for (const slab of slabs)
      memtable.#slabs.push({ bytes: slab, view: new DataView(slab.buffer, slab.byteOffset, slab.byteLength) })
    memtable.#slabUsed = slabs.at(-1)?.length ?? 0
    const used = runs.length
    const room = Math.max(used, ENTRIES_FIRST)
    memtable.#place = new Uint32Array(room)
    memtable.#place.set(new Uint32Array(places.buffer, places.byteOffset, used))
    memtable.#older = new Uint32Array(room)
    memtable.#older.set(new Uint32Array(older.buffer, older.byteOffset, used))
    memtable.#run = new Uint8Array(room)
    memtable.#run.set(runs)
    memtable.#used = used
    const pairs = new Float64Array(newest.buffer, newest.byteOffset, newest.length / Float64Array.BYTES_PER_ELEMENT)
    for (let i = 0; i < pairs.length; i += 2) memtable.#newest.set(pairs[i]!, pairs[i + 1]!)
    memtable.#trims = [...trims]
    memtable.#coalesce = [...coalesce]
    memtable.#bytes = bytes
    memtable.#entries = entries
    memtable.#minLsn = minLsn
    memtable.#maxLsn = maxLsn
    memtable.#state = state
    return memtable
  }

  /** The memory that the memtable uses. */
  get bytes(): number {
    return this.#bytes + this.#newest.size * BLOCK_OVERHEAD_BYTES
  }
  /** The number of versions: records (a short TRIM counts once for each block) and images. 0: there is nothing to flush. */
  get entries(): number {
    return this.#entries + this.#trims.length
  }
  get blocks(): number {
    return this.#newest.size
  }
  /** The LSN of the first inserted record; 0 if there is none. The same applies to `maxLsn` and the last one. */
  get minLsn(): Lsn {
    return lsn(this.#minLsn)
  }
  get maxLsn(): Lsn {
    return lsn(this.#maxLsn)
  }
  /** Whether it should be flushed whatever its size, because it has too many range trims. */
  get full(): boolean {
    return this.#trims.length > RANGE_TRIMS_MAX
  }
  /** Sorted by LSN. */
  get rangeTrims(): readonly RangeTrim[] {
    return this.#trims
  }
  /** The number of blocks that need an image after their deltas (`coalesceOne`). */
  get coalesceQueue(): number {
    return this.#coalesce.length - this.#coalesceFrom
  }
  get state(): 'active' | 'frozen' {
    return this.#state
  }
  /** Prevents further insertions of records. Images can still be added. */
  freeze(): void {
    this.#state = 'frozen'
  }

  /** Gives its memory to later memtables. It must not be used afterwards. */
  release(): void {
    for (const [i, slab] of this.#slabs.entries()) {
      const size = slabBytes(i)
      // Not for an entry that needed a larger one, nor a part of the file from which the memtable was restored.
      if (slab.bytes.length !== size || slab.bytes.buffer.byteLength !== size) continue
      const spare = spareSlabs.get(size) ?? []
      if (spare.length < SPARE_SLABS_MAX) spare.push(slab)
      spareSlabs.set(size, spare)
    }
    this.#slabs.length = 0
    this.#newest.clear()
  }

  /** Inserts a record and copies its payload. Records must be inserted in LSN order. */
  insert(record: RedoRecord): void {
    invariant(this.#state === 'active', 'insertion into a frozen memtable')
    invariant(record.lsn > this.#maxLsn, () => `record ${record.lsn} inserted after ${this.#maxLsn}`)
    if (record.kind === RecordKind.TRIM) this.#insertTrim(record)
    else this.#append(record.block, record, record.flags, record.payload)
    if (this.#minLsn === 0) this.#minLsn = record.lsn
    this.#maxLsn = record.lsn
  }

  #insertTrim(record: RedoRecord): void {
    const end = Math.min(record.block + trimCount(record.payload), CONTROL_BLOCK)
    if (end - record.block > TRIM_EXPANDED_MAX) {
      const { lsn, toCpl, volumeEpoch, prevVolume, prevGroup } = record
      this.#trims.push({ first: record.block, end, lsn, toCpl, volumeEpoch, prevVolume, prevGroup })
      this.#bytes += 100
      return
    }
    for (let block = record.block; block < end; block++) {
      if (block === record.block) this.#append(block, record, record.flags, record.payload)
      else this.#append(block, record, record.flags | FLAG_EXPANDED, EMPTY)
    }
  }

  #append(block: number, record: RedoRecord, flags: number, payload: Uint8Array): void {
    const place = this.#reserve(ENTRY_HEAD_BYTES_MAX + payload.length)
    const slab = this.#slabs[this.#slabs.length - 1]!
    this.#slabUsed = writeEntry(slab.bytes, slab.view, this.#slabUsed, record, flags, payload)
    const older = this.#newest.get(block) ?? 0
    const entry = this.#addEntry(place, older)
    if (record.kind === RecordKind.DELTA) {
      const run = older === 0 ? 1 : Math.min(this.#run[older - 1]! + 1, 255)
      this.#run[entry] = run
      if (run === DELTAS_MAX) this.#coalesce.push({ block, entry })
    } else {
      this.#run[entry] = 0
    }
    this.#newest.set(block, entry + 1)
  }

  /** Ensures that there is space for an entry at the end of the last slab. @returns its place */
  #reserve(bytes: number): number {
    const last = this.#slabs[this.#slabs.length - 1]
    if (last === undefined || this.#slabUsed + bytes > last.bytes.length) {
      invariant(this.#slabs.length < 1 << (32 - SLAB_BITS), 'memtable of more than 4 GiB')
      const size = Math.max(slabBytes(this.#slabs.length), bytes)
      // The rest is saved as well when the node stops.
      last?.bytes.fill(0, this.#slabUsed)
      this.#slabs.push(spareSlabs.get(size)?.pop() ?? newSlab(size))
      this.#slabUsed = 0
    }
    return (((this.#slabs.length - 1) << SLAB_BITS) | this.#slabUsed) >>> 0
  }

  /** Adds the entry that was just written to the arrays. @returns its number */
  #addEntry(place: number, older: number): number {
    if (this.#used === this.#place.length) {
      const grow = <T extends Uint32Array | Uint8Array>(from: T, to: T): T => {
        to.set(from)
        return to
      }
      this.#place = grow(this.#place, new Uint32Array(this.#used * 2))
      this.#older = grow(this.#older, new Uint32Array(this.#used * 2))
      this.#run = grow(this.#run, new Uint8Array(this.#used * 2))
    }
    const entry = this.#used++
    this.#place[entry] = place
    this.#older[entry] = older
    this.#entries++
    this.#bytes += this.#lengthOf(entry) + ENTRY_OVERHEAD_BYTES
    return entry
  }

  #slabOf(entry: number): Slab {
    return this.#slabs[this.#place[entry]! >>> SLAB_BITS]!
  }
  #offsetOf(entry: number): number {
    return this.#place[entry]! & ((1 << SLAB_BITS) - 1)
  }
  #lengthOf(entry: number): number {
    return entryLength(this.#slabOf(entry).view, this.#offsetOf(entry))
  }
  #lsnOf(entry: number): number {
    return entryLsn(this.#slabOf(entry).view, this.#offsetOf(entry))
  }

  /**
   * Adds the entries of a block that are visible at `bound` to the chain, newest first, down to a base.
   * @param byLsn true: `bound` is the highest LSN to include; false: it is a read point
   */
  collect(block: number, bound: number, byLsn: boolean, chain: Chain): void {
    const trim = this.#trims.length === 0 ? 0 : newestTrim(this.#trims, block, bound, byLsn)
    for (let next = this.#newest.get(block) ?? 0; next !== 0; next = this.#older[next - 1]!) {
      const place = this.#place[next - 1]!
      const { bytes, view } = this.#slabs[place >>> SLAB_BITS]!
      const at = place & ((1 << SLAB_BITS) - 1)
      if (trim !== 0 && entryLsn(view, at) <= trim) break
      if ((byLsn ? entryLsn(view, at) : entryVisibleFrom(view, at)) > bound) continue
      const kind = entryKind(view, at)
      if (kind === RecordKind.TRIM) {
        chain.endInZeros(entryLsn(view, at))
        return
      }
      chain.push(bytes, view, at)
      if (isBase(kind)) {
        chain.based = true
        return
      }
    }
    if (trim !== 0) chain.endInZeros(trim)
  }

  /** Adds all entries of a block to the chain, newest first, including those below a base. Range trims are not included. */
  all(block: number, chain: Chain): void {
    for (let next = this.#newest.get(block) ?? 0; next !== 0; next = this.#older[next - 1]!) {
      const slab = this.#slabOf(next - 1)
      chain.push(slab.bytes, slab.view, this.#offsetOf(next - 1))
    }
  }

  /** The numbers of all blocks with entries, which may include `CONTROL_BLOCK`, in no particular order. */
  blockNumbers(): Iterable<number> {
    return this.#newest.keys()
  }

  /** The next block in the coalesce queue, and the LSN of its sixteenth delta. The block remains in the queue. */
  nextToCoalesce(): { readonly block: number; readonly lsn: Lsn } | undefined {
    const next = this.#coalesce[this.#coalesceFrom]
    return next && { block: next.block, lsn: lsn(this.#lsnOf(next.entry)) }
  }

  /** Removes the next block from the queue, because the base of its deltas cannot be read now. A flush adds an image later. */
  skipCoalesce(): void {
    this.#nextFromQueue()
  }

  #nextFromQueue(): { readonly block: number; readonly entry: number } {
    const next = this.#coalesce[this.#coalesceFrom]
    invariant(next !== undefined, 'no block waits for an image')
    this.#coalesceFrom++
    if (this.#coalesceFrom > 1024 && this.#coalesceFrom * 2 > this.#coalesce.length) {
      this.#coalesce.splice(0, this.#coalesceFrom)
      this.#coalesceFrom = 0
    }
    return next
  }

  /** Removes the next block from the queue, and adds an image with `content` after its sixteenth delta. */
  insertImage(content: Uint8Array): void {
    const { block, entry } = this.#nextFromQueue()
    const place = this.#reserve(ENTRY_HEAD_BYTES_MAX + content.length)
    const under = this.#slabOf(entry)
    const version = entryLsn(under.view, this.#offsetOf(entry))
    const toCpl = entryVisibleFrom(under.view, this.#offsetOf(entry)) - version
    const slab = this.#slabs[this.#slabs.length - 1]!
    this.#slabUsed = writeImage(slab.bytes, slab.view, this.#slabUsed, lsn(version), toCpl, content)
    const image = this.#addEntry(place, entry + 1)
    this.#run[image] = 0
    const above: number[] = []
    for (let e = this.#newest.get(block)! - 1; e !== entry; e = this.#older[e]! - 1) above.push(e)
    if (above.length === 0) this.#newest.set(block, image + 1)
    else this.#older[above[above.length - 1]!] = image + 1
    for (let i = above.length - 1, run = 0; i >= 0; i--) {
      if (this.#run[above[i]!] === 0) break
      run++
      this.#run[above[i]!] = Math.min(run, 255)
      if (run === DELTAS_MAX) this.#coalesce.push({ block, entry: above[i]! })
    }
  }

  /** Drops all records above `last`, which recovery has annulled. */
  dropAbove(last: Lsn): void {
    if (this.#maxLsn <= last) return
    this.#trims = this.#trims.filter((t) => t.lsn <= last)
    let highest = this.#trims.reduce((max, t) => Math.max(max, t.lsn), 0)
    for (const [block, newest] of this.#newest) {
      let next = newest
      while (next !== 0 && this.#lsnOf(next - 1) > last) {
        this.#entries--
        this.#bytes -= this.#lengthOf(next - 1) + ENTRY_OVERHEAD_BYTES
        next = this.#older[next - 1]!
      }
      if (next === 0) this.#newest.delete(block)
      else {
        this.#newest.set(block, next)
        highest = Math.max(highest, this.#lsnOf(next - 1))
      }
    }
    this.#coalesce = this.#coalesce.slice(this.#coalesceFrom).filter((c) => this.#lsnOf(c.entry) <= last)
    this.#coalesceFrom = 0
    this.#maxLsn = highest
    if (highest === 0) this.#minLsn = 0
  }
}

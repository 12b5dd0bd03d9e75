/**
 * The layers of one segment. For each block, it determines which files a read has to use.
 *
 * The layers that contain a block have LSN ranges that do not overlap, so they can be sorted from newest to oldest. The ends of all
 * layers divide the blocks into slices, and each slice has a stack of layers.
 */
import { invariant, VolumeError } from '../../protocol/errors.ts'
import type { Disk } from '../disk/disk.ts'
import type { Chain } from './chain.ts'
import type { LayerCache } from './layer-cache.ts'
import { LayerDamage } from './layer-damage.ts'
import { BLOCK_END, type SegmentIdentity } from './layer-file.ts'
import { LayerReader } from './layer-reader.ts'
import {
  EMPTY_LAYER_MANIFEST,
  type LayerEdit,
  type LayerManifest,
  type LayerRef,
  parseLayerManifest,
} from './layer-ref.ts'
import { LAYER_FILE_PREFIX } from './layer-writer.ts'

export interface LayerSetSetting extends SegmentIdentity {
  readonly disk: Disk
  /** The folder of the files. Names of other files in it must not start with `layer-`. */
  readonly folder: string
  /** The size of the data in one file; default: 64 MiB. A merge processes one file at a time and needs little more space. */
  readonly layerBytes?: number | undefined
  /** Shared by the segments of a node. */
  readonly cache: LayerCache
}

/** The blocks [from, to) and the layers that contain them, newest first. */
export interface LayerSlice {
  readonly from: number
  readonly to: number
  readonly stack: readonly LayerRef[]
}

/** Removes the blocks [from, to) of a layer from the references. The sizes of the remaining parts are estimated. */
function hide(refs: readonly LayerRef[], id: number, from: number, to: number, bytesIn: BytesIn): LayerRef[] {
  return refs.flatMap((ref) => {
    if (ref.id !== id || ref.fromBlock >= to || ref.toBlock <= from) return [ref]
    const part = (fromBlock: number, toBlock: number): LayerRef[] => {
      if (fromBlock >= toBlock) return []
      const bytes = bytesIn(ref, fromBlock, toBlock)
      const share = ref.bytes === 0 ? 0 : bytes / ref.bytes
      const pinned = ref.pinned.map(([at, n]) => [at, Math.round(n * share)] as const)
      const liveBytes = Math.round(ref.liveBytes * share)
      return [{ ...ref, fromBlock, toBlock, bytes, zeros: Math.round(ref.zeros * share), liveBytes, pinned }]
    }
    return [...part(ref.fromBlock, from), ...part(to, ref.toBlock)]
  })
}

type BytesIn = (ref: LayerRef, from: number, to: number) => number

export class LayerSet {
  readonly setting: LayerSetSetting
  #json: LayerManifest
  #nextId: number
  /** Newest first. */
  #refs: readonly LayerRef[] = []
  readonly #readers = new Map<number, LayerReader>()
  /** The start of each slice. The stack of slice s is #stack from #stackFrom[s] to #stackFrom[s + 1], with indexes in #refs. */
  #sliceFrom = new Float64Array(1)
  #stackFrom = new Uint32Array(2)
  #stack = new Uint32Array(0)
  #stackReaders: LayerReader[] = []
  #slices: readonly LayerSlice[] | undefined
  #fileBytes = 0
  #version = 0

  private constructor(manifest: LayerManifest, setting: LayerSetSetting) {
    this.setting = setting
    this.#json = manifest
    this.#nextId = manifest.nextId
    this.#buildSlices()
  }

  /**
   * Opens the layer set in a manifest. Reads no files.
   * @throws VolumeError `Corrupt`, `UnsupportedFormat` if it is not a result of `toManifest`
   */
  static fromManifest(manifest: unknown, setting: LayerSetSetting): LayerSet {
    return new LayerSet(parseLayerManifest(manifest), setting)
  }

  static emptyManifest(): LayerManifest {
    return EMPTY_LAYER_MANIFEST
  }

  toManifest(): LayerManifest {
    return { ...this.#json, nextId: this.#nextId }
  }

  /** Newest first. */
  get refs(): readonly LayerRef[] {
    return this.#refs
  }
  /** Incremented by each `install`. */
  get version(): number {
    return this.#version
  }
  /** All records up to this LSN are in layers. */
  get flushedTo(): number {
    return this.#json.flushedTo
  }
  /** The cutoff of the last garbage collection: trims up to this LSN may have been removed. */
  get collectedTo(): number {
    return this.#json.collectedTo
  }
  /** The size of all files, including hidden parts. */
  get fileBytes(): number {
    return this.#fileBytes
  }
  /** The maximum number of layers of a block. */
  get stackMax(): number {
    let most = 0
    for (let s = 0; s + 1 < this.#stackFrom.length; s++) {
      most = Math.max(most, this.#stackFrom[s + 1]! - this.#stackFrom[s]!)
    }
    return most
  }

  /** Returns an id for a new layer. `removeStrayFiles` removes files of layers that were never installed. */
  takeId(): number {
    return this.#nextId++
  }

  reader(ref: LayerRef): LayerReader {
    let reader = this.#readers.get(ref.id)
    if (reader === undefined) {
      const { disk, folder, cache } = this.setting
      reader = new LayerReader(disk, `${folder}/${ref.file}`, this.setting, ref, cache)
      this.#readers.set(ref.id, reader)
    }
    return reader
  }

  /** The size of the blocks [from, to) that are visible in `ref`. May load the index. */
  bytesIn(ref: LayerRef, from: number, to: number): number {
    if (from <= ref.fromBlock && to >= ref.toBlock) return ref.bytes
    if (ref.bytes === 0) return 0
    return this.reader(ref).index.bytesIn(Math.max(from, ref.fromBlock), Math.min(to, ref.toBlock))
  }

  /** Returns `bytesIn`, or the size of the whole layer if its index is damaged. */
  #bytesLeft(ref: LayerRef, from: number, to: number): number {
    try {
      return this.bytesIn(ref, from, to)
    } catch (error) {
      if (!(error instanceof LayerDamage)) throw error
      return ref.bytes
    }
  }

  /**
   * Applies an edit, makes it durable, and removes files without references.
   * @param persist writes `toManifest()` to stable storage. If it throws, the edit is reverted. After `DiskFull`, its
   *   files are removed; after other errors, the stored manifest may list them.
   */
  install(edit: LayerEdit, persist: () => void): void {
    let refs: readonly LayerRef[] = this.#refs
    for (const { id, fromBlock, toBlock } of edit.hide) {
      refs = hide(refs, id, fromBlock, toBlock, (ref, from, to) => this.#bytesLeft(ref, from, to))
    }
    const before = this.#json
    this.#json = {
      version: 1,
      nextId: this.#nextId,
      flushedTo: Math.max(this.flushedTo, edit.flushedTo ?? 0),
      collectedTo: Math.max(this.collectedTo, edit.collectedTo ?? 0),
      refs: [...refs, ...edit.add],
    }
    try {
      this.#buildSlices()
      persist()
    } catch (cause) {
      this.#json = before
      this.#buildSlices()
      if (cause instanceof VolumeError && cause.code === 'DiskFull') this.#removeUnreferenced(edit.add)
      throw cause
    }
    this.#removeUnreferenced(before.refs)
  }

  #removeUnreferenced(candidates: readonly LayerRef[]): void {
    const kept = new Set(this.#refs.map((ref) => ref.id))
    const { disk, folder } = this.setting
    let removed = false
    for (const ref of candidates) {
      if (kept.has(ref.id)) continue
      kept.add(ref.id)
      this.#readers.get(ref.id)?.close()
      this.#readers.delete(ref.id)
      disk.remove(`${folder}/${ref.file}`)
      removed = true
    }
    if (removed) disk.syncFolder(folder)
  }

  /**
   * Replaces all layers by copied ones. The caller must make this durable and then call `removeStrayFiles`. The copied files can have
   * any unused names that start with `layer-`. Running jobs must be ended (`return()`) first.
   * @throws VolumeError `Corrupt`, `UnsupportedFormat` as `fromManifest`
   */
  replace(manifest: unknown): void {
    const parsed = parseLayerManifest(manifest)
    this.close()
    this.#readers.clear()
    this.#json = parsed
    this.#nextId = Math.max(this.#nextId, parsed.nextId)
    this.#buildSlices()
  }

  /** Removes layer files without references, which interrupted jobs have left. Must not be called while a job is running. */
  removeStrayFiles(): void {
    const { disk, folder } = this.setting
    const kept = new Set(this.#refs.map((ref) => ref.file))
    for (const name of disk.list(folder)) {
      if (name.startsWith(LAYER_FILE_PREFIX) && !kept.has(name)) disk.remove(`${folder}/${name}`)
    }
  }

  /** Closes all files and drops their indexes. They are opened again when they are needed. */
  close(): void {
    for (const reader of this.#readers.values()) reader.close()
  }

  /** Sorts the references and divides the blocks into slices. */
  #buildSlices(): void {
    this.#refs = this.#json.refs.toSorted((a, b) => b.hi - a.hi || a.fromBlock - b.fromBlock)
    const edges = new Set([0])
    for (const ref of this.#refs) edges.add(ref.fromBlock).add(ref.toBlock)
    edges.delete(BLOCK_END)
    const sliceFrom = Float64Array.from(edges).sort()
    const count = new Uint32Array(sliceFrom.length + 1)
    const slices = (ref: LayerRef): [number, number] => [
      lowerBound(sliceFrom, ref.fromBlock),
      lowerBound(sliceFrom, ref.toBlock),
    ]
    for (const ref of this.#refs) {
      const [from, to] = slices(ref)
      for (let s = from; s < to; s++) count[s + 1]!++
    }
    for (let s = 1; s < count.length; s++) count[s]! += count[s - 1]!
    const filled = count.slice()
    const stack = new Uint32Array(count[count.length - 1]!)
    for (const [i, ref] of this.#refs.entries()) {
      const [from, to] = slices(ref)
      for (let s = from; s < to; s++) {
        const at = filled[s]!++
        stack[at] = i
        if (at > count[s]!) {
          const newer = this.#refs[stack[at - 1]!]!
          invariant(newer.lo >= ref.hi, () => `layers ${newer.id} and ${ref.id} overlap at block ${sliceFrom[s]}`)
        }
      }
    }
    this.#sliceFrom = sliceFrom
    this.#stackFrom = count
    this.#stack = stack
    this.#stackReaders = this.#refs.map((ref) => this.reader(ref))
    this.#slices = undefined
    const files = new Map(this.#refs.map((ref) => [ref.id, ref.fileBytes]))
    this.#fileBytes = files.values().reduce((sum, bytes) => sum + bytes, 0)
    this.#version++
  }

  #sliceOf(block: number): number {
    const starts = this.#sliceFrom
    let low = 0
    let high = starts.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (starts[middle]! <= block) low = middle + 1
      else high = middle
    }
    return low - 1
  }

  /** The layers that contain a block, newest first. */
  stackOf(block: number): LayerRef[] {
    const s = this.#sliceOf(block)
    return Array.from(this.#stack.subarray(this.#stackFrom[s], this.#stackFrom[s + 1]), (i) => this.#refs[i]!)
  }

  /** All slices, by block. */
  slices(): readonly LayerSlice[] {
    this.#slices ??= Array.from(this.#sliceFrom, (from, s) => ({
      from,
      to: this.#sliceFrom[s + 1] ?? BLOCK_END,
      stack: Array.from(this.#stack.subarray(this.#stackFrom[s], this.#stackFrom[s + 1]), (i) => this.#refs[i]!),
    }))
    return this.#slices
  }

  /** Adds the entries of a block to the chain, from the newest layer down to a base. Parameters as in `Memtable.collect`. */
  collect(block: number, bound: number, byLsn: boolean, chain: Chain): void {
    const s = this.#sliceOf(block)
    for (let at = this.#stackFrom[s]!; at < this.#stackFrom[s + 1]!; at++) {
      const i = this.#stack[at]!
      if (this.#refs[i]!.lo >= bound) continue
      this.#stackReaders[i]!.collect(block, bound, byLsn, chain)
      if (chain.based) return
    }
  }

  /** The number of deltas above the last base of a block. It comes from the indexes, and is at least the number that a read applies. */
  depth(block: number): number {
    const s = this.#sliceOf(block)
    let deltas = 0
    for (let at = this.#stackFrom[s]!; at < this.#stackFrom[s + 1]!; at++) {
      const depth = this.#stackReaders[this.#stack[at]!]!.depth(block)
      deltas += depth.deltas
      if (depth.based) break
    }
    return deltas
  }
}

/** The index of the first element in a sorted column that is not below `value`. */
function lowerBound(column: Float64Array, value: number): number {
  let low = 0
  let high = column.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (column[middle]! < value) low = middle + 1
    else high = middle
  }
  return low
}

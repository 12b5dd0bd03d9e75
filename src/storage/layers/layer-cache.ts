/** Limits the memory for pieces of layer indexes and the number of open layer files of a whole node. */
import { type DiskFile, tryRead } from '../disk/disk.ts'
import { GroupBuffers } from './group-buffers.ts'

/** An element of a cache. It can be evicted at any time, and its next use loads it again. */
export interface Cached {
  /** Set by each use. The cache clears it instead of evicting the element. */
  touched: boolean
  /** The element's share of the cache's limit. */
  readonly weight: number
  evict(): void
}

/** Evicts the least recently used elements by the clock algorithm: a use only sets a flag, so it costs reads almost nothing. */
export class ClockCache {
  readonly #weightMax: number
  readonly #ring: Cached[] = []
  readonly #places = new Map<Cached, number>()
  #hand = 0
  #weight = 0

  constructor(weightMax: number) {
    this.#weightMax = weightMax
  }

  get weight(): number {
    return this.#weight
  }

  /** Evicts others until the element fits. It is added even if it exceeds the limit alone. */
  add(element: Cached): void {
    while (this.#ring.length > 0 && this.#weight + element.weight > this.#weightMax) {
      this.#hand = (this.#hand + 1) % this.#ring.length
      const next = this.#ring[this.#hand]!
      if (next.touched) next.touched = false
      else this.remove(next)
    }
    this.#places.set(element, this.#ring.push(element) - 1)
    this.#weight += element.weight
  }

  remove(element: Cached): void {
    const place = this.#places.get(element)
    if (place === undefined) return
    const last = this.#ring.pop()!
    if (last !== element) {
      this.#ring[place] = last
      this.#places.set(last, place)
    }
    this.#places.delete(element)
    this.#weight -= element.weight
    element.evict()
  }
}

export interface LayerCacheLimits {
  /** Memory for pieces of indexes. */
  readonly bytesMax: number
  readonly filesMax: number
}

const DEFAULT_LIMITS: LayerCacheLimits = { bytesMax: 256 << 20, filesMax: 512 }

/** Pieces of 1,024 groups have 4 KiB in most columns. Smaller ones would save little: the disk decrypts 16 KiB at a time. */
const PIECE_BITS_MAX = 10
/** Pieces are smaller in a cache that could not hold 256 of them. */
const PIECES_MIN = 256

/** Ends a read that would wait for the disk. There is only one, as creating an error takes longer than the read. */
export const NOT_CACHED = new Error('the disk is loading the bytes')

export class LayerCache {
  /** Whether reads throw `NOT_CACHED` instead of waiting for the disk. Opening a layer always waits. */
  defersMisses = false
  /** The offset of the last read that has thrown. */
  missedOffset = 0
  readonly groups = new GroupBuffers()
  readonly pieces: ClockCache
  readonly files: ClockCache
  /** A piece of an index describes 2 ** `pieceBits` groups. */
  readonly pieceBits: number

  constructor(limits: Partial<LayerCacheLimits> = {}) {
    const { bytesMax, filesMax } = { ...DEFAULT_LIMITS, ...limits }
    this.pieces = new ClockCache(bytesMax)
    this.files = new ClockCache(filesMax)
    const groups = bytesMax / PIECES_MIN / Uint32Array.BYTES_PER_ELEMENT
    this.pieceBits = Math.max(1, Math.min(PIECE_BITS_MAX, Math.floor(Math.log2(groups))))
  }

  /** Reads from a layer's file, as `DiskFile.read` does. @throws NOT_CACHED */
  read(file: DiskFile, offset: number, length: number, into?: Uint8Array): Uint8Array {
    if (!this.defersMisses) return file.read(offset, length, into)
    const bytes = tryRead(file, offset, length, into ?? new Uint8Array(length))
    if (bytes !== undefined) return bytes
    this.missedOffset = offset
    throw NOT_CACHED
  }
}

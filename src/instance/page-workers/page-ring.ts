/**
 * A ring of pages in shared memory. The main thread submits pages and releases them in the same order. In between, one worker claims
 * each page, and replaces it with its result. Pages are numbered by a 32-bit counter that wraps around.
 *
 * Hot path (`npm run bench -- cold --only ceiling`).
 */

/** Four of the largest requests of 8 KiB pages, so that workers have pages while the main thread stores a request. A power of two. */
export const SLOTS = 512
/** A file name has at most 255 bytes, and engines keep pages at most two directories deep. */
export const PATH_BYTES_MAX = 768

/** Indexes of the counters, in separate cache lines. */
const SUBMITTED = 0
const CLAIMED = 16
const COUNTERS = 32

/** Results other than the length of a compressed page. */
const PENDING = 0
export const INCOMPRESSIBLE = -1
export const TORN = -2

export interface RingMemory {
  readonly pageBytes: number
  readonly counters: Int32Array
  readonly results: Int32Array
  readonly offsets: Float64Array
  readonly pathLengths: Int32Array
  readonly paths: SharedArrayBuffer
  readonly pages: SharedArrayBuffer
}

/** Compresses a page in place. @returns the new length, `INCOMPRESSIBLE` or `TORN` */
export type PreparePage = (page: Uint8Array, path: string, offset: number) => number

export const createRingMemory = (pageBytes: number): RingMemory => ({
  pageBytes,
  counters: new Int32Array(new SharedArrayBuffer(COUNTERS * Int32Array.BYTES_PER_ELEMENT)),
  results: new Int32Array(new SharedArrayBuffer(SLOTS * Int32Array.BYTES_PER_ELEMENT)),
  offsets: new Float64Array(new SharedArrayBuffer(SLOTS * Float64Array.BYTES_PER_ELEMENT)),
  pathLengths: new Int32Array(new SharedArrayBuffer(SLOTS * Int32Array.BYTES_PER_ELEMENT)),
  paths: new SharedArrayBuffer(SLOTS * PATH_BYTES_MAX),
  pages: new SharedArrayBuffer(SLOTS * pageBytes),
})

const slotOf = (page: number): number => page & (SLOTS - 1)

export class PageRing {
  readonly memory: RingMemory
  readonly #paths: Buffer
  readonly #pages: Buffer
  /** The number of the oldest page that is not released. Only the main thread uses it. */
  #oldest: number
  #length = 0

  constructor(memory: RingMemory) {
    this.memory = memory
    this.#paths = Buffer.from(memory.paths)
    this.#pages = Buffer.from(memory.pages)
    this.#oldest = Atomics.load(memory.counters, SUBMITTED)
  }

  /** The number of pages that are submitted and not released. Indexes of the methods below count from the oldest one. */
  get length(): number {
    return this.#length
  }

  /** Copies the page at `from` in `data` into a free slot. Sleeping workers notice it after `wakeWorkers`. */
  submit(data: Uint8Array, from: number, path: string, offset: number): void {
    const { pageBytes, counters, results, offsets, pathLengths } = this.memory
    const slot = slotOf(this.#oldest + this.#length++)
    this.#pages.set(data.subarray(from, from + pageBytes), slot * pageBytes)
    pathLengths[slot] = this.#paths.write(path, slot * PATH_BYTES_MAX, PATH_BYTES_MAX, 'latin1')
    offsets[slot] = offset
    Atomics.store(results, slot, PENDING)
    Atomics.add(counters, SUBMITTED, 1)
  }

  wakeWorkers(): void {
    Atomics.notify(this.memory.counters, SUBMITTED)
  }

  resultOf(index: number): number {
    return Atomics.load(this.memory.results, slotOf(this.#oldest + index))
  }

  /** The index of the last of the oldest `count` pages that has no result yet, or -1. */
  lastPending(count: number): number {
    let index = count - 1
    while (index >= 0 && this.resultOf(index) !== PENDING) index--
    return index
  }

  /** Resolves when a page has its result; undefined if it has it already. */
  whenPrepared(index: number): Promise<unknown> | undefined {
    const wait = Atomics.waitAsync(this.memory.results, slotOf(this.#oldest + index), PENDING)
    return wait.async ? wait.value : undefined
  }

  copyCompressed(index: number, length: number, into: Uint8Array): void {
    const from = slotOf(this.#oldest + index) * this.memory.pageBytes
    this.#pages.copy(into, 0, from, from + length)
  }

  /** Frees the slots of the oldest pages, which must have their results. */
  release(count: number): void {
    this.#oldest = (this.#oldest + count) | 0
    this.#length -= count
  }

  /** Runs in a worker: prepares the next page, or sleeps until there may be one. */
  work(prepare: PreparePage): void {
    const { pageBytes, counters, results, offsets, pathLengths } = this.memory
    const page = Atomics.load(counters, CLAIMED)
    if (Atomics.wait(counters, SUBMITTED, page) !== 'not-equal') return
    if (Atomics.compareExchange(counters, CLAIMED, page, page + 1) !== page) return
    const slot = slotOf(page)
    const path = this.#paths.toString('latin1', slot * PATH_BYTES_MAX, slot * PATH_BYTES_MAX + pathLengths[slot]!)
    const result = prepare(this.#pages.subarray(slot * pageBytes, (slot + 1) * pageBytes), path, offsets[slot]!)
    Atomics.store(results, slot, result)
    Atomics.notify(results, slot)
  }
}

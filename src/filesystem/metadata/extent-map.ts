/** The extents of one file, sorted by their position in the file, and its patches. About 100 bytes of memory for each. */

export interface Extent {
  /** The slot of its record in the extent table. */
  readonly slot: number
  /** The first chunk, as counted in the file. */
  logical: number
  /** The same chunk, as counted on the device. */
  physical: number
  /** Chunks. */
  count: number
}

/**
 * Blocks of a chunk of a file that are in another chunk of the device than its extent says, at the same positions. A file gets a
 * patch when it changes blocks of a chunk that it shares, so that their neighbours need not be copied.
 *
 * The patches of one chunk have different blocks. What a chunk of the device contains at the positions of other blocks is undefined.
 */
export interface Patch {
  /** The slot of its record in the extent table. */
  readonly slot: number
  /** The chunk of the device. */
  readonly physical: number
  /** Bit N is set for block N of the chunk. */
  readonly blocks: number
}

const NO_PATCHES: readonly Patch[] = []

export class ExtentMap {
  readonly #extents: Extent[] = []
  /** The patches by chunk of the file. Nearly all files have none. */
  #patches: Map<number, readonly Patch[]> | undefined
  #chunks = 0
  /** The result of the last search: the next access is often in the same extent. */
  #last = 0

  /** Chunks in all extents. */
  get chunks(): number {
    return this.#chunks
  }

  get length(): number {
    return this.#extents.length
  }

  at(index: number): Extent | undefined {
    return this.#extents[index]
  }

  [Symbol.iterator](): Iterator<Extent> {
    return this.#extents[Symbol.iterator]()
  }

  /** The index of the first extent that ends behind `chunk`: the extent that contains it, or else the next one. */
  indexFrom(chunk: number): number {
    const extents = this.#extents
    const last = extents[this.#last]
    if (last !== undefined && chunk >= last.logical && chunk < last.logical + last.count) return this.#last
    let low = 0
    let high = extents.length
    while (low < high) {
      const middle = (low + high) >> 1
      const { logical, count } = extents[middle] as Extent
      if (logical + count <= chunk) low = middle + 1
      else high = middle
    }
    if (low < extents.length) this.#last = low
    return low
  }

  /** The device chunk of a chunk of the file; undefined in a hole. */
  physical(chunk: number): number | undefined {
    const extent = this.#extents[this.indexFrom(chunk)]
    if (extent === undefined || extent.logical > chunk) return undefined
    return extent.physical + (chunk - extent.logical)
  }

  get patches(): ReadonlyMap<number, readonly Patch[]> | undefined {
    return this.#patches
  }

  /** The patches of a chunk, which then also is in an extent. */
  patchesOf(chunk: number): readonly Patch[] {
    return this.#patches?.get(chunk) ?? NO_PATCHES
  }

  setPatches(chunk: number, patches: readonly Patch[]): void {
    if (patches.length > 0) {
      this.#patches ??= new Map()
      this.#patches.set(chunk, patches)
      return
    }
    this.#patches?.delete(chunk)
    if (this.#patches?.size === 0) this.#patches = undefined
  }

  insert(extent: Extent): void {
    this.#extents.splice(this.indexFrom(extent.logical), 0, extent)
    this.#chunks += extent.count
  }

  remove(extent: Extent): void {
    const index = this.indexFrom(extent.logical)
    this.#extents.splice(index, 1)
    this.#chunks -= extent.count
  }

  /** Changes the start and length of an extent, which must stay between its neighbours. */
  reshape(extent: Extent, to: { readonly logical: number; readonly physical: number; readonly count: number }): void {
    this.#chunks += to.count - extent.count
    extent.logical = to.logical
    extent.physical = to.physical
    extent.count = to.count
  }
}

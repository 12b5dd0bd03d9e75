/**
 * While neighbouring blocks are read one after the other (`readRun`), their groups in a layer file are read from the disk
 * together. This holds them until the end of the run. Shared by the segments of a node, as a branch also reads layers of its
 * ancestors.
 */

/** The groups [from, to) of a layer; the first one starts at `offset` in the file. */
export interface HeldGroups {
  readonly from: number
  readonly to: number
  readonly offset: number
  readonly bytes: Uint8Array
}

/** Size of one read: 32 blocks that are not compressed. */
export const GROUP_READ_BYTES_MAX = 288 << 10
/** Buffers that are kept for later runs. Blocks that are updated often have deltas in most layers. */
const SPARE_BUFFERS_MAX = 16

export class GroupBuffers {
  /** The end of the blocks that are being read; 0 while single blocks are read. */
  #runEnd = 0
  readonly #held = new Map<object, HeldGroups>()
  #used: Uint8Array[] = []
  readonly #spare: Uint8Array[] = []
  /** Memory for single groups. */
  readonly #scratch = new Uint8Array(GROUP_READ_BYTES_MAX)
  #scratchBytes = 0

  get runEnd(): number {
    return this.#runEnd
  }

  /** The blocks up to `end` will be read in order. */
  startRun(end: number): void {
    this.#runEnd = end
  }

  /** Releases all groups. */
  endRun(): void {
    this.#runEnd = 0
    this.#scratchBytes = 0
    if (this.#used.length === 0) return
    this.#held.clear()
    for (const buffer of this.#used) if (this.#spare.length < SPARE_BUFFERS_MAX) this.#spare.push(buffer)
    this.#used = []
  }

  /** @param reader of the layer */
  of(reader: object): HeldGroups | undefined {
    return this.#held.get(reader)
  }

  hold(reader: object, groups: HeldGroups): void {
    this.#held.set(reader, groups)
  }

  /** Returns a buffer for one group, valid until the run ends; undefined outside a run, or if none is free. */
  takeScratch(length: number): Uint8Array | undefined {
    const from = this.#scratchBytes
    if (this.#runEnd === 0 || from + length > this.#scratch.length) return undefined
    // Entries are read in words.
    this.#scratchBytes = (from + length + 7) & ~7
    return this.#scratch.subarray(from, from + length)
  }

  /** Memory for one read, valid until the end of the run. */
  takeBuffer(): Uint8Array {
    const buffer = this.#spare.pop() ?? new Uint8Array(GROUP_READ_BYTES_MAX)
    this.#used.push(buffer)
    return buffer
  }
}

/**
 * A frame is an APPEND message with records of one group. It is built in place, and all members get the same bytes. Hot
 * path: only payloads are copied, and frames share memory. Allocating a growing buffer for each frame would take a
 * quarter of the driver's time, half of that in garbage collection (`npm run bench -- volume`, streaming).
 */
import type { Lsn } from '../../protocol/lsn.ts'
import { APPEND_HEADER_BYTES } from '../../protocol/message.ts'

/** A complete frame. It is kept for retransmission until a write quorum has it. */
export interface Frame {
  /** The previous record of the group. */
  readonly after: Lsn
  readonly last: Lsn
  readonly message: Uint8Array
}

/** Memory reserved for a frame in advance, at most. */
const RESERVED_BYTES_MAX = 1024 * 1024

/**
 * Frames are allocated one after the other in slabs. A slab is freed with its last frame. Large enough for pages of 2 MiB
 * (docs/decisions/0033-huge-pages.md): using new memory then takes 4 us for each 4 KiB instead of 13.
 */
const SLAB_BYTES = 4 * 1024 * 1024
/** Memory reserved for a frame at first: enough for a small change of the largest block. */
const RESERVED_BYTES_MIN = 16 * 1024

/** The memory of all frames of a writer, so that a volume with many groups does not need a slab for each. */
export class FrameMemory {
  #slab = new Uint8Array(0)
  #used = 0

  /** Allocates memory for a frame. */
  allocate(bytes: number): Uint8Array {
    // Not zeroed, as only written bytes are sent.
    if (this.#used + bytes > this.#slab.length) {
      this.#slab = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, bytes))
      this.#used = 0
    }
    const memory = this.#slab.subarray(this.#used, this.#used + bytes)
    this.#used += bytes
    return memory
  }

  /** Frees the end of `memory`, behind `length`, if nothing was allocated after it. */
  shrink(memory: Uint8Array, length: number): void {
    const end = memory.byteOffset + memory.length
    if (memory.buffer !== this.#slab.buffer || end !== this.#slab.byteOffset + this.#used) return
    // The next frame must be aligned, as its content is accessed in words.
    this.#used -= memory.length - Math.min(memory.length, (length + 7) & ~7)
  }
}

/** Builds the next frame of a group. */
export class FrameBuilder {
  bytes: Uint8Array = new Uint8Array(0)
  view: DataView = new DataView(new ArrayBuffer(0))
  length = 0
  after: Lsn = 0 as Lsn
  last: Lsn = 0 as Lsn
  readonly #memory: FrameMemory
  /** An estimate for the next frame. */
  #lastLength = 0

  constructor(memory: FrameMemory) {
    this.#memory = memory
  }

  get empty(): boolean {
    return this.length <= APPEND_HEADER_BYTES
  }

  /** Starts a frame behind record `after`. It gets new memory, as sent frames stay where they are. */
  begin(after: Lsn): void {
    if (this.length !== APPEND_HEADER_BYTES) {
      this.#use(this.#memory.allocate(Math.max(RESERVED_BYTES_MIN, Math.min(RESERVED_BYTES_MAX, this.#lastLength * 2))))
      this.length = APPEND_HEADER_BYTES
    }
    this.after = after
    this.last = after
  }

  /** Makes sure that `bytes` fit behind `length`. */
  reserve(bytes: number): void {
    const needed = this.length + bytes
    if (needed <= this.bytes.length) return
    let size = this.bytes.length * 2
    while (size < needed) size *= 2
    const larger = this.#memory.allocate(size)
    larger.set(this.bytes.subarray(0, this.length))
    this.#use(larger)
  }

  /** Returns the frame and empties the builder. */
  finish(): Frame {
    const frame = { after: this.after, last: this.last, message: this.bytes.subarray(0, this.length) }
    this.#memory.shrink(this.bytes, this.length)
    this.#lastLength = this.length
    this.length = 0
    return frame
  }

  #use(memory: Uint8Array): void {
    this.bytes = memory
    this.view = new DataView(memory.buffer, memory.byteOffset, memory.length)
  }
}

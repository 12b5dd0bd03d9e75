/** Allocates small buffers as parts of larger ones: an `ArrayBuffer` for each costs more than copying its content. */

const SLAB_BYTES = 256 << 10
const PART_BYTES_MAX = SLAB_BYTES / 8

let slab = new ArrayBuffer(0)
let used = 0

/** Returns zeroed bytes. Their memory is never handed out again. */
export function allocate(length: number): Uint8Array {
  if (length > PART_BYTES_MAX) return new Uint8Array(length)
  if (used + length > slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES)
    used = 0
  }
  const bytes = new Uint8Array(slab, used, length)
  // Aligned like a buffer of its own.
  used += (length + 7) & ~7
  return bytes
}

export function copyOf(bytes: Uint8Array): Uint8Array {
  const copy = allocate(bytes.length)
  copy.set(bytes)
  return copy
}

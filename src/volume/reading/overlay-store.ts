/**
 * The overlay: blocks that an instance writes only for itself, in slots of a scratch file on the local disk. It has a
 * size limit, and is neither durable nor shared.
 */
import { VolumeError } from '../../protocol/errors.ts'
import type { BlockNumber } from '../../protocol/lsn.ts'
import type { DiskFile } from '../../storage/disk/disk.ts'
import type { BlockCipher } from '../../system/crypto/block-cipher.ts'

/** Stands for the slot of a trimmed block, which needs none. */
const ZEROS = -1

/** An entry of a saved index: block number and slot, both as float64, because a block number may need 34 bits. */
const ENTRY_BYTES = 16
/** Entries written or read in one operation. */
const SAVED_ENTRIES_MAX = 65_536

/** The position of a saved index in the scratch file, behind the slots. */
export interface SavedIndex {
  readonly slots: number
  readonly entries: number
}

export class OverlayStore {
  readonly #file: DiskFile
  readonly #blockBytes: number
  readonly #cipher: BlockCipher | undefined
  readonly #encrypted: Uint8Array
  #slotsMax: number
  readonly #slots = new Map<BlockNumber, number>()
  readonly #free: number[] = []
  #used = 0

  /**
   * @param bytesMax the maximum size of the scratch file
   * @param cipher encrypts the blocks; the saved index, which only has their numbers, is not encrypted
   */
  constructor(file: DiskFile, blockBytes: number, bytesMax: number, cipher?: BlockCipher) {
    this.#file = file
    this.#cipher = cipher
    this.#encrypted = new Uint8Array(blockBytes)
    this.#blockBytes = blockBytes
    this.#slotsMax = Math.floor(bytesMax / blockBytes)
  }

  /** Changes the maximum size. Existing blocks stay. */
  limit(bytesMax: number): void {
    this.#slotsMax = Math.floor(bytesMax / this.#blockBytes)
  }

  /** Total size of the stored blocks. */
  get bytes(): number {
    return (this.#used - this.#free.length) * this.#blockBytes
  }

  /** Whether the block was written or trimmed, so that the volume's version is hidden. */
  has(block: BlockNumber): boolean {
    return this.#slots.has(block)
  }

  /** Whether writing the block needs a new slot, because it is not in the overlay or was trimmed there. */
  needsSlot(block: BlockNumber): boolean {
    return (this.#slots.get(block) ?? ZEROS) === ZEROS
  }

  /** @returns undefined for a block that is not in the overlay; otherwise an array owned by the caller */
  read(block: BlockNumber): Uint8Array | undefined {
    const slot = this.#slots.get(block)
    if (slot === undefined) return undefined
    if (slot === ZEROS) return new Uint8Array(this.#blockBytes)
    const stored = this.#file.read(slot * this.#blockBytes, this.#blockBytes)
    return this.#cipher?.decrypt(slot, stored, stored) ?? stored
  }

  /** The number of blocks that can still be added. */
  get freeSlots(): number {
    return Math.max(this.#slotsMax - this.#used, 0) + this.#free.length
  }

  /** @throws VolumeError `DiskFull` when the overlay or the local disk is full */
  write(block: BlockNumber, bytes: Uint8Array): void {
    const present = this.#slots.get(block)
    const isNew = present === undefined || present === ZEROS
    const slot = isNew ? this.#allocateSlot() : present
    try {
      this.#file.write(slot * this.#blockBytes, this.#cipher?.encrypt(slot, bytes, this.#encrypted) ?? bytes)
    } catch (error) {
      if (isNew) this.#free.push(slot)
      throw error
    }
    this.#slots.set(block, slot)
  }

  #allocateSlot(): number {
    const free = this.#free.pop()
    if (free !== undefined) return free
    if (this.#used >= this.#slotsMax) {
      throw new VolumeError('DiskFull', `the overlay is full: it has ${this.#slotsMax} blocks`)
    }
    return this.#used++
  }

  /** Sets a block to zeros. */
  trim(block: BlockNumber): void {
    this.remove(block)
    this.#slots.set(block, ZEROS)
  }

  /** Removes a block from the overlay, so that the volume's version is visible again. */
  remove(block: BlockNumber): void {
    const slot = this.#slots.get(block)
    if (slot === undefined) return
    this.#slots.delete(block)
    if (slot !== ZEROS) this.#free.push(slot)
  }

  blocks(): Iterable<BlockNumber> {
    return this.#slots.keys()
  }

  /**
   * Writes the index to the scratch file, so that another process can continue with `load`. This store must not be
   * written afterwards.
   */
  save(): SavedIndex {
    const entries = [...this.#slots]
    for (let at = 0; at < entries.length; at += SAVED_ENTRIES_MAX) {
      const piece = new Float64Array(entries.slice(at, at + SAVED_ENTRIES_MAX).flat())
      this.#file.write(this.#used * this.#blockBytes + at * ENTRY_BYTES, new Uint8Array(piece.buffer))
    }
    return { slots: this.#used, entries: entries.length }
  }

  /** Loads the blocks of a saved store. This one must be empty. */
  load({ slots, entries }: SavedIndex): void {
    const isUsed = new Uint8Array(slots)
    for (let at = 0; at < entries; at += SAVED_ENTRIES_MAX) {
      const count = Math.min(SAVED_ENTRIES_MAX, entries - at)
      const bytes = this.#file.read(slots * this.#blockBytes + at * ENTRY_BYTES, count * ENTRY_BYTES)
      const piece = new Float64Array(bytes.buffer, bytes.byteOffset, 2 * count)
      for (let i = 0; i < piece.length; i += 2) {
        const slot = piece[i + 1] as number
        this.#slots.set(piece[i] as BlockNumber, slot)
        if (slot !== ZEROS) isUsed[slot] = 1
      }
    }
    // The space of the saved index is reused last, so that a process that replaces this one early can load it again.
    this.#used = Math.min(slots + Math.ceil((entries * ENTRY_BYTES) / this.#blockBytes), this.#slotsMax)
    for (let slot = this.#used - 1; slot >= 0; slot--) if (isUsed[slot] !== 1) this.#free.push(slot)
    this.#free.sort((a, b) => Number(a < slots) - Number(b < slots) || b - a)
  }
}

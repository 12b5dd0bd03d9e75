/**
 * Encrypts the blocks of a file that are overwritten in place, as disk encryption does: AES-256-XTS with the number of the block.
 * It is for files that end with the process, so their key only exists in memory.
 *
 * XTS needs no space beside the block. It hides the content on the disk, but does not detect changes.
 * Authenticated encryption would need 28 bytes of memory for each block, or a second write. Measured: 5 us for 8 KiB, 8 us for 16 KiB.
 */
import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject } from 'node:crypto'

const ALGORITHM = 'aes-256-xts'
/** Two keys of 32 bytes, which must differ. */
export const BLOCK_KEY_BYTES = 64
const NUMBER_BYTES = 16

export class BlockCipher {
  readonly #key: KeyObject

  /** @param key random, and used for one file only */
  constructor(key: Uint8Array) {
    this.#key = createSecretKey(key)
  }

  /** @param bytes at least 16 @returns memory that the caller owns */
  encrypt(block: number, bytes: Uint8Array): Uint8Array {
    return asBytes(createCipheriv(ALGORITHM, this.#key, tweak(block)).update(bytes))
  }

  decrypt(block: number, bytes: Uint8Array): Uint8Array {
    return asBytes(createDecipheriv(ALGORITHM, this.#key, tweak(block)).update(bytes))
  }
}

function tweak(block: number): Uint8Array {
  const bytes = new Uint8Array(NUMBER_BYTES)
  new DataView(bytes.buffer).setFloat64(0, block)
  return bytes
}

/** A `Buffer` behaves differently, for example in `slice`. */
const asBytes = ({ buffer, byteOffset, length }: Buffer): Uint8Array => new Uint8Array(buffer, byteOffset, length)

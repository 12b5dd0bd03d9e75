/**
 * Encrypts the blocks of a file that are overwritten in place, as disk encryption does: AES-256-XTS with the number of the block.
 * It is for files that end with the process, so their key only exists in memory.
 *
 * XTS needs no space beside the block. It hides the content on the disk, but does not detect changes.
 * Authenticated encryption would need 28 bytes of memory for each block, or a second write.
 */
import { createSecretKey, type KeyObject } from 'node:crypto'
import { cipherContext } from './cipher-context.ts'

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

  /** @param input at least 16 bytes @param output may be the input */
  encrypt(block: number, input: Uint8Array, output: Uint8Array = new Uint8Array(input.length)): Uint8Array {
    cipherContext(ALGORITHM).encrypt({ key: this.#key, iv: tweakOf(block), input, output })
    return output
  }

  decrypt(block: number, input: Uint8Array, output: Uint8Array = new Uint8Array(input.length)): Uint8Array {
    cipherContext(ALGORITHM).decrypt({ key: this.#key, iv: tweakOf(block), input, output })
    return output
  }
}

const tweak = new Uint8Array(NUMBER_BYTES)
const tweakView = new DataView(tweak.buffer)

/** The memory is used again for the next block. */
function tweakOf(block: number): Uint8Array {
  tweakView.setFloat64(0, block)
  return tweak
}

/**
 * AES-256-GCM for everything that a storage node writes. Hot path: 3 to 4 us for 1 KiB, 7 us for 16 KiB.
 *
 * No pair of key and nonce is ever used for two messages:
 *
 * - Each *stream* has a key of its own, derived from the volume's data key and a salt of 16 random bytes. A stream is one layer
 *   file, or all log entries of a volume between two starts of a node. So branches, which share a data key, and copies of a disk
 *   that continue separately never use the same key.
 * - In a stream, a counter of 32 bits is part of the nonce. A stream of log entries ends before it would repeat.
 * - The other 64 bits are random, for a machine whose memory is restored twice from one image: both copies continue the same
 *   stream with the same counter.
 *
 * A message consists of a head (nonce, tag) and the ciphertext, which is as long as the plaintext.
 */
import { createCipheriv, createDecipheriv, createSecretKey, hkdfSync, type KeyObject } from 'node:crypto'
import { VolumeError } from '../../protocol/errors.ts'

export const SALT_BYTES = 16
export const NONCE_BYTES = 12
const COUNTER_BYTES = 4
const TAG_BYTES = 16
export const HEAD_BYTES = NONCE_BYTES + TAG_BYTES

export const MESSAGES_MAX = 2 ** (8 * COUNTER_BYTES)

/** Larger pieces get memory of their own from the system each time, which takes longer than encrypting them. */
const PIECE_BYTES = 32 << 10

const ALGORITHM = 'aes-256-gcm'
export const KEY_BYTES = 32
const PURPOSE = 'borealis storage'
const OPTIONS = { authTagLength: TAG_BYTES }

/** Fills an array with random bytes of the operating system. */
export type FillRandom = (bytes: Uint8Array) => void

export function streamKey(dataKey: KeyObject, salt: Uint8Array): KeyObject {
  const bytes = Buffer.from(hkdfSync('sha256', dataKey, salt, PURPOSE, KEY_BYTES))
  const key = createSecretKey(bytes)
  bytes.fill(0)
  return key
}

/** Encrypts the messages of one stream. */
export class StreamCipher {
  readonly salt: Uint8Array = new Uint8Array(SALT_BYTES)
  readonly key: KeyObject
  readonly #fillRandom: FillRandom
  #messages: number

  /** @param messages that were encrypted before, for tests */
  constructor(dataKey: KeyObject, fillRandom: FillRandom, messages = 0) {
    this.#messages = messages
    fillRandom(this.salt)
    this.key = streamKey(dataKey, this.salt)
    this.#fillRandom = fillRandom
  }

  get isUsedUp(): boolean {
    return this.#messages === MESSAGES_MAX
  }

  /**
   * @param context is authenticated, but not part of the message
   * @returns the head, and the ciphertext in pieces
   */
  encrypt(plaintext: Uint8Array, context: Uint8Array): Uint8Array[] {
    if (this.isUsedUp) throw new VolumeError('Invariant', 'a nonce would repeat')
    const head = new Uint8Array(HEAD_BYTES)
    const nonce = head.subarray(0, NONCE_BYTES)
    this.#fillRandom(nonce.subarray(COUNTER_BYTES))
    new DataView(head.buffer).setUint32(0, this.#messages++)
    const cipher = createCipheriv(ALGORITHM, this.key, nonce, OPTIONS).setAAD(context)
    const message = [head]
    for (let at = 0; at < plaintext.length; at += PIECE_BYTES)
      message.push(cipher.update(plaintext.subarray(at, at + PIECE_BYTES)))
    cipher.final()
    head.set(cipher.getAuthTag(), NONCE_BYTES)
    return message
  }
}

/** @returns undefined if the message was not encrypted with this key and context, or was changed */
export function decrypt(
  key: KeyObject,
  head: Uint8Array,
  ciphertext: Uint8Array,
  context: Uint8Array,
): Uint8Array | undefined {
  const decipher = createDecipheriv(ALGORITHM, key, head.subarray(0, NONCE_BYTES), OPTIONS)
    .setAAD(context)
    .setAuthTag(head.subarray(NONCE_BYTES, HEAD_BYTES))
  const plaintext = decipher.update(ciphertext)
  try {
    decipher.final()
    // Not a `Buffer`, whose `slice` does not copy.
    return new Uint8Array(plaintext.buffer, plaintext.byteOffset, plaintext.length)
  } catch {
    return undefined
  }
}

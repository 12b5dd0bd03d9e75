/**
 * AES-256-GCM for everything that a storage node writes. Hot path.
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
import { createSecretKey, hkdfSync, type KeyObject } from 'node:crypto'
import { VolumeError } from '../../protocol/errors.ts'
import { cipherContext } from '../../system/crypto/cipher-context.ts'

export const SALT_BYTES = 16
const NONCE_BYTES = 12
const COUNTER_BYTES = 4
const TAG_BYTES = 16
export const HEAD_BYTES = NONCE_BYTES + TAG_BYTES

export const MESSAGES_MAX = 2 ** (8 * COUNTER_BYTES)

const ALGORITHM = 'aes-256-gcm'
const KEY_BYTES = 32
const PURPOSE = 'borealis storage'

/** Fills an array with random bytes of the operating system. */
export type FillRandom = (bytes: Uint8Array) => void

export function streamKey(dataKey: KeyObject, salt: Uint8Array): KeyObject {
  const bytes = Buffer.from(hkdfSync('sha256', dataKey, salt, PURPOSE, KEY_BYTES))
  const key = createSecretKey(bytes)
  bytes.fill(0)
  return key
}

const nonce = new Uint8Array(NONCE_BYTES)
const nonceView = new DataView(nonce.buffer)
const randomPart = nonce.subarray(COUNTER_BYTES)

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
   * @param message receives the result; it is `HEAD_BYTES` longer than the plaintext
   */
  encrypt(plaintext: Uint8Array, context: Uint8Array, message: Uint8Array): void {
    if (this.isUsedUp) throw new VolumeError('Invariant', 'a nonce would repeat')
    this.#fillRandom(randomPart)
    nonceView.setUint32(0, this.#messages++)
    message.set(nonce)
    const [tag, output] = [message.subarray(NONCE_BYTES, HEAD_BYTES), message.subarray(HEAD_BYTES)]
    cipherContext(ALGORITHM).encrypt({ key: this.key, iv: nonce, input: plaintext, output, aad: context, tag })
  }
}

/**
 * @param into at least as long as the plaintext
 * @returns undefined if the message was not encrypted with this key and context, or was changed
 */
export function decrypt(
  key: KeyObject,
  message: Uint8Array,
  context: Uint8Array,
  into?: Uint8Array,
): Uint8Array | undefined {
  if (message.length < HEAD_BYTES) return undefined
  const [iv, tag] = [message.subarray(0, NONCE_BYTES), message.subarray(NONCE_BYTES, HEAD_BYTES)]
  const input = message.subarray(HEAD_BYTES)
  const output = into?.subarray(0, input.length) ?? new Uint8Array(input.length)
  return cipherContext(ALGORITHM).decrypt({ key, iv, input, output, aad: context, tag }) ? output : undefined
}

export const wipeLastKey = (): void => cipherContext(ALGORITHM).wipe()

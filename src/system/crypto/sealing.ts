/**
 * Authenticated encryption of short messages with AES-256-GCM, so that no pair of key and nonce is ever used for two messages
 * (docs/spec/keys.md#messages).
 *
 * Each message has a key of its own, derived from the caller's key and a salt. The salt is a message authentication code of
 * random bytes, the context and the plaintext. So even if the random bytes repeat, as on two machines that were restored from
 * one image, different messages have different keys, and the nonce can be constant.
 */
import { createCipheriv, createDecipheriv, createHmac, hkdfSync, randomBytes } from 'node:crypto'

export const KEY_BYTES = 32
export const SALT_BYTES = 32
const TAG_BYTES = 16
const NONCE = Buffer.alloc(12)
/** How much longer a sealed message is than its plaintext. */
export const SEAL_BYTES = SALT_BYTES + TAG_BYTES

const derive = (key: Uint8Array, salt: Uint8Array, purpose: string): Buffer =>
  Buffer.from(hkdfSync('sha256', key, salt, purpose, KEY_BYTES))

const EMPTY = Buffer.alloc(0)

function saltFor(key: Uint8Array, plaintext: Uint8Array, context: Uint8Array, random: Uint8Array): Buffer {
  const saltKey = derive(key, EMPTY, 'borealis salt')
  const lengths = Buffer.alloc(8)
  lengths.writeUInt32BE(random.length, 0)
  lengths.writeUInt32BE(context.length, 4)
  const salt = createHmac('sha256', saltKey).update(lengths).update(random).update(context).update(plaintext).digest()
  saltKey.fill(0)
  return salt
}

/**
 * @param context is authenticated, but not stored
 * @param random for tests
 */
export function seal(
  key: Uint8Array,
  plaintext: Uint8Array,
  context: Uint8Array,
  random: Uint8Array = randomBytes(SALT_BYTES),
): Buffer {
  const salt = saltFor(key, plaintext, context, random)
  const own = derive(key, salt, 'borealis message')
  const cipher = createCipheriv('aes-256-gcm', own, NONCE).setAAD(context)
  const sealed = Buffer.concat([salt, cipher.update(plaintext), cipher.final(), cipher.getAuthTag()])
  own.fill(0)
  return sealed
}

/** @returns undefined if key or context are different, or the message was changed */
export function unseal(key: Uint8Array, sealed: Uint8Array, context: Uint8Array): Buffer | undefined {
  if (sealed.length < SEAL_BYTES) return undefined
  const own = derive(key, sealed.subarray(0, SALT_BYTES), 'borealis message')
  const tagAt = sealed.length - TAG_BYTES
  const decipher = createDecipheriv('aes-256-gcm', own, NONCE, { authTagLength: TAG_BYTES })
    .setAAD(context)
    .setAuthTag(sealed.subarray(tagAt))
  own.fill(0)
  const plaintext = decipher.update(sealed.subarray(SALT_BYTES, tagAt))
  try {
    decipher.final()
    return plaintext
  } catch {
    plaintext.fill(0)
    return undefined
  }
}

/**
 * Encrypts a message in the format of the AWS Encryption SDK, which clients of activity streams use to decrypt it: version 1, suite
 * AES_256_GCM_IV12_TAG16_HKDF_SHA256, a single frame, and a raw AES key that encrypts the message's own key.
 *
 * Each message has a random key, whose two nonces are constant. The raw key encrypts these keys with random nonces of 96 bits, so it
 * must be replaced long before 2³² messages.
 */
import { createCipheriv, hkdfSync, randomBytes } from 'node:crypto'

const VERSION = 1
const CUSTOMER_AUTHENTICATED = 0x80
const SUITE = 0x0178
const FRAMED = 2
const KEY_BYTES = 32
const NONCE_BYTES = 12
const TAG_BYTES = 16
const MESSAGE_ID_BYTES = 16
const FINAL_FRAME = 0xffffffff

/** The names by which AWS's examples find the raw key. */
const PROVIDER = 'BC'
const KEY_NAME = 'DataKey'

const uint16 = (value: number): Buffer => {
  const bytes = Buffer.alloc(2)
  bytes.writeUInt16BE(value)
  return bytes
}

const uint32 = (value: number): Buffer => {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

const withLength = (content: Uint8Array): Buffer => Buffer.concat([uint16(content.length), content])

/** The nonce of a frame is its number; 0 is that of the header. */
function frameNonce(frame: number): Buffer {
  const nonce = Buffer.alloc(NONCE_BYTES)
  nonce.writeUInt32BE(frame, NONCE_BYTES - 4)
  return nonce
}

/** @returns the ciphertext and the tag */
function encrypt(key: Uint8Array, nonce: Uint8Array, plaintext: Uint8Array, authenticated: Uint8Array): Buffer {
  const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(authenticated)
  return Buffer.concat([cipher.update(plaintext), cipher.final(), cipher.getAuthTag()])
}

/** @param rawKey 32 bytes, which readers get from KMS */
export function encryptMessage(rawKey: Uint8Array, plaintext: Uint8Array): Buffer {
  const messageKey = randomBytes(KEY_BYTES)
  const messageId = randomBytes(MESSAGE_ID_BYTES)
  const keyNonce = randomBytes(NONCE_BYTES)
  const keyInfo = Buffer.concat([Buffer.from(KEY_NAME), uint32(TAG_BYTES * 8), uint32(NONCE_BYTES), keyNonce])
  const header = Buffer.concat([
    Buffer.from([VERSION, CUSTOMER_AUTHENTICATED]),
    uint16(SUITE),
    messageId,
    // No encryption context, one encrypted key.
    uint16(0),
    uint16(1),
    withLength(Buffer.from(PROVIDER)),
    withLength(keyInfo),
    withLength(encrypt(rawKey, keyNonce, messageKey, Buffer.alloc(0))),
    Buffer.from([FRAMED, 0, 0, 0, 0, NONCE_BYTES]),
    uint32(Math.max(plaintext.length, 1)),
  ])
  const info = Buffer.concat([uint16(SUITE), messageId])
  const key = Buffer.from(hkdfSync('sha256', messageKey, Buffer.alloc(0), info, KEY_BYTES))
  const length = Buffer.alloc(8)
  length.writeBigUInt64BE(BigInt(plaintext.length))
  const frame = Buffer.concat([messageId, Buffer.from('AWSKMSEncryptionClient Final Frame'), uint32(1), length])
  const message = Buffer.concat([
    header,
    frameNonce(0),
    encrypt(key, frameNonce(0), Buffer.alloc(0), header),
    uint32(FINAL_FRAME),
    uint32(1),
    frameNonce(1),
    uint32(plaintext.length),
    encrypt(key, frameNonce(1), plaintext, frame),
  ])
  messageKey.fill(0)
  key.fill(0)
  return message
}

/**
 * Compresses and encrypts objects (zstd, AES-256-GCM). An object can only be opened with the name under which it was sealed, so
 * that a store cannot exchange objects.
 *
 *     "BRB1" | nonce (12 bytes) | encrypted zstd frame | authentication tag (16 bytes)
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto'
import { promisify } from 'node:util'
import { zstdCompress, zstdDecompress } from 'node:zlib'
import { StoreError } from '../stores/store-error.ts'
import { deriveKey, type RecoveryKey } from './recovery-key.ts'

const compress = promisify(zstdCompress)
const decompress = promisify(zstdDecompress)

const ALGORITHM = 'aes-256-gcm'
/** The last character is the version of the format. */
const MAGIC = Buffer.from('BRB1')
const NONCE_BYTES = 12
const TAG_BYTES = 16
const HEAD_BYTES = MAGIC.length + NONCE_BYTES
/** Larger than any chunk or index. Limits the memory that a damaged frame can take. */
const CONTENT_BYTES_MAX = 64 << 20
/** Results are collected in pieces of this size. Many small ones would fragment the memory of the process. */
const PIECE_BYTES = 1 << 20

/** @param input the content, or its frame */
const pieceBytes = (input: Uint8Array): number => Math.min(PIECE_BYTES, Math.max(1024, input.length))

/** Encrypts and authenticates objects. */
export interface Seal {
  /** Returns a keyed hash of the content. */
  idOf(content: Uint8Array): string
  seal(name: string, content: Uint8Array): Promise<Uint8Array>
  /** @throws StoreError `Corrupt` for an object that is damaged, or was sealed with another name or key */
  open(name: string, sealed: Uint8Array): Promise<Uint8Array>
}

export class ObjectSeal implements Seal {
  readonly #encryptionKey: Buffer
  readonly #idKey: Buffer

  /** @throws StoreError `WrongKey` */
  constructor(key: RecoveryKey) {
    this.#encryptionKey = deriveKey(key, 'encryption')
    this.#idKey = deriveKey(key, 'content ids')
  }

  idOf(content: Uint8Array): string {
    return createHmac('sha256', this.#idKey).update(content).digest('hex')
  }

  async seal(name: string, content: Uint8Array): Promise<Uint8Array> {
    const nonce = randomBytes(NONCE_BYTES)
    const cipher = createCipheriv(ALGORITHM, this.#encryptionKey, nonce).setAAD(Buffer.from(name))
    const encrypted = cipher.update(await compress(content, { chunkSize: pieceBytes(content) }))
    return Buffer.concat([MAGIC, nonce, encrypted, cipher.final(), cipher.getAuthTag()])
  }

  async open(name: string, sealed: Uint8Array): Promise<Uint8Array> {
    if (sealed.length < HEAD_BYTES + TAG_BYTES || !MAGIC.equals(sealed.subarray(0, MAGIC.length)))
      throw new StoreError('Corrupt', `${name} is not a backup of this version of Borealis, or is incomplete`)
    const nonce = sealed.subarray(MAGIC.length, HEAD_BYTES)
    const tag = sealed.subarray(sealed.length - TAG_BYTES)
    const decipher = createDecipheriv(ALGORITHM, this.#encryptionKey, nonce).setAAD(Buffer.from(name)).setAuthTag(tag)
    try {
      const frame = Buffer.concat([decipher.update(sealed.subarray(HEAD_BYTES, -TAG_BYTES)), decipher.final()])
      return await decompress(frame, { maxOutputLength: CONTENT_BYTES_MAX, chunkSize: pieceBytes(frame) })
    } catch (cause) {
      throw new StoreError('Corrupt', `${name} is damaged, or was encrypted with another recovery key`, { cause })
    }
  }
}

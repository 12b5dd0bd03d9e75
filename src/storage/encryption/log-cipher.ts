/**
 * Encrypts entries of the hot log, which all volumes of a node share. Hot path.
 *
 * An entry is the body of an APPEND. Its header remains readable, so that a node without the key still knows to which segment an
 * entry belongs. The rest is encrypted with the volume's data key:
 *
 *     header of the APPEND | salt | head | encrypted records
 */
import type { KeyObject } from 'node:crypto'
import { VolumeError } from '../../protocol/errors.ts'
import { APPEND_HEADER_BYTES } from '../../protocol/message.ts'
import { decrypt, HEAD_BYTES, SALT_BYTES, StreamCipher, streamKey, wipeLastKey } from './message-cipher.ts'
import { needKey, type VolumeKeys } from './volume-keys.ts'

/** The header of an append, without the type byte of the message. */
const HEADER_BYTES = APPEND_HEADER_BYTES - 1
/** How much longer an encrypted entry is. */
export const ENTRY_CIPHER_BYTES = SALT_BYTES + HEAD_BYTES

/** Keys of streams that are kept. Each start of the node begins a stream for each volume. */
const STREAMS_MAX = 1000

const EMPTY = new Uint8Array(0)

type Allocate = (length: number) => Uint8Array

export class LogCipher {
  readonly #keys: VolumeKeys
  /** The version of the keys for which the streams are valid. */
  #version: number
  /** The stream of new entries by the id of the data key. */
  readonly #streams = new Map<string, StreamCipher>()
  /** Keys of streams that were read, by data key and salt. */
  readonly #read = new Map<string, KeyObject>()

  constructor(keys: VolumeKeys) {
    this.#keys = keys
    this.#version = keys.version
  }

  /** Forgets the keys of all streams when a data key was withdrawn. */
  #refresh(): void {
    if (this.#version === this.#keys.version) return
    this.#version = this.#keys.version
    this.#streams.clear()
    this.#read.clear()
    wipeLastKey()
  }

  #stream(keyId: string): StreamCipher {
    this.#refresh()
    let stream = this.#streams.get(keyId)
    if (stream === undefined || stream.isUsedUp) {
      stream = new StreamCipher(needKey(this.#keys, keyId), this.#keys.fillRandom)
      this.#streams.set(keyId, stream)
    }
    return stream
  }

  #keyOf(keyId: string, salt: Uint8Array): KeyObject {
    this.#refresh()
    const name = `${keyId} ${Buffer.from(salt).toString('hex')}`
    let key = this.#read.get(name)
    if (key === undefined) {
      key = streamKey(needKey(this.#keys, keyId), salt)
      if (this.#read.size >= STREAMS_MAX) this.#read.clear()
      this.#read.set(name, key)
    }
    return key
  }

  /** @param keyId undefined: the volume is not encrypted @throws VolumeError `KeyUnavailable` */
  encryptEntry(keyId: string | undefined, entry: Uint8Array, allocate?: Allocate): readonly Uint8Array[] {
    if (keyId === undefined) return [entry]
    const header = entry.subarray(0, HEADER_BYTES)
    return [header, ...this.encrypt(keyId, entry.subarray(HEADER_BYTES), header, allocate)]
  }

  /** @throws VolumeError `KeyUnavailable`, `Corrupt` */
  decryptEntry(keyId: string | undefined, entry: Uint8Array): Uint8Array {
    if (keyId === undefined) return entry
    const header = entry.subarray(0, HEADER_BYTES)
    const records = this.decrypt(keyId, entry.subarray(HEADER_BYTES), header)
    const plain = new Uint8Array(HEADER_BYTES + records.length)
    plain.set(header)
    plain.set(records, HEADER_BYTES)
    return plain
  }

  /** Encrypts any other bytes of a volume. @throws VolumeError `KeyUnavailable` */
  encrypt(keyId: string, bytes: Uint8Array, context: Uint8Array = EMPTY, allocate?: Allocate): Uint8Array[] {
    const stream = this.#stream(keyId)
    const message = allocate?.(HEAD_BYTES + bytes.length) ?? new Uint8Array(HEAD_BYTES + bytes.length)
    stream.encrypt(bytes, context, message)
    return [stream.salt, message]
  }

  /** @throws VolumeError `KeyUnavailable`, `Corrupt` */
  decrypt(keyId: string, message: Uint8Array, context: Uint8Array = EMPTY): Uint8Array {
    const plain = decrypt(this.#keyOf(keyId, message.subarray(0, SALT_BYTES)), message.subarray(SALT_BYTES), context)
    if (plain === undefined) throw new VolumeError('Corrupt', 'encrypted data was changed, or has another key')
    return plain
  }
}

/**
 * The data keys of encrypted volumes, in memory that the main thread of a zone writes and the thread of its nodes reads, because
 * that never returns to its event loop. Keys are nowhere else in the process, and never on a disk.
 */
import { createSecretKey, type KeyObject } from 'node:crypto'
import { VolumeError } from '../../protocol/errors.ts'
import { isVolumeKeyId, VOLUME_KEY_BYTES, volumeKeyId } from '../../protocol/volume-key.ts'
import { libc, libcFailure, NativeBytes } from '../../system/libc.ts'
import type { VolumeKeys } from '../encryption/volume-keys.ts'

/** Keys in base64, by id. */
export type KeyTable = Readonly<Record<string, string>>

/** The limit of keys, one for each encrypted cluster with its branches; a region has far fewer. */
export const KEYS_MAX = 10_000

/** Odd while the main thread writes. */
const VERSION = 0
const COUNT = 1
/** A buffer for random bytes, at a fixed address. */
const random = new NativeBytes(64)

/** Asks the kernel each time: it notices when a machine continues from an image, which a generator in the process would not. */
function fillRandom(bytes: Uint8Array): void {
  if (bytes.length > random.bytes.length || libc.getrandom(random.address, BigInt(bytes.length), 0) !== bytes.length)
    throw libcFailure('getrandom')
  bytes.set(random.bytes.subarray(0, bytes.length))
}

const HEADER_BYTES = 2 * Int32Array.BYTES_PER_ELEMENT

/** @throws VolumeError `BadRequest` */
export function parseKeyTable(raw: unknown): Buffer[] {
  const entries = typeof raw === 'object' && raw !== null ? Object.entries(raw) : undefined
  if (entries === undefined || entries.length > KEYS_MAX)
    throw new VolumeError('BadRequest', `volume keys must be an object with at most ${KEYS_MAX} members`)
  return entries.map(([id, text]) => {
    const key = Buffer.from(typeof text === 'string' ? text : '', 'base64')
    if (!isVolumeKeyId(id) || key.length !== VOLUME_KEY_BYTES || volumeKeyId(key) !== id)
      throw new VolumeError('BadRequest', 'a volume key does not match its id')
    return key
  })
}

export class KeyBoard implements VolumeKeys {
  readonly shared: SharedArrayBuffer
  readonly fillRandom = fillRandom
  readonly #cells: Int32Array
  readonly #bytes: Uint8Array
  /** The keys that `get` has read, and their version. */
  #known = new Map<string, KeyObject>()
  #version = 0

  constructor(shared = new SharedArrayBuffer(HEADER_BYTES + KEYS_MAX * VOLUME_KEY_BYTES)) {
    this.shared = shared
    this.#cells = new Int32Array(shared, 0, 2)
    this.#bytes = new Uint8Array(shared, HEADER_BYTES)
  }

  /** Replaces all keys. */
  set(keys: readonly Uint8Array[]): void {
    Atomics.add(this.#cells, VERSION, 1)
    this.#bytes.fill(0)
    keys.forEach((key, i) => {
      this.#bytes.set(key, i * VOLUME_KEY_BYTES)
    })
    this.#cells[COUNT] = keys.length
    Atomics.add(this.#cells, VERSION, 1)
  }

  get version(): number {
    return Atomics.load(this.#cells, VERSION)
  }

  get(id: string): KeyObject | undefined {
    while (this.#version !== this.version) this.#read()
    return this.#known.get(id)
  }

  /** Reads again if the main thread has written meanwhile. */
  #read(): void {
    const version = this.version
    if (version % 2 !== 0) return
    const known = new Map<string, KeyObject>()
    const key = Buffer.alloc(VOLUME_KEY_BYTES)
    for (let i = 0; i < (this.#cells[COUNT] ?? 0); i++) {
      key.set(this.#bytes.subarray(i * VOLUME_KEY_BYTES, (i + 1) * VOLUME_KEY_BYTES))
      known.set(volumeKeyId(key), createSecretKey(key))
    }
    key.fill(0)
    if (this.version !== version) return
    this.#known = known
    this.#version = version
  }
}

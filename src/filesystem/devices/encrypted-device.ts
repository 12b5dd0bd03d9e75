/**
 * Blocks in an encrypted file on the local disk, each at its own position. Freed blocks need no space. For files that end with
 * their instance: nothing is durable.
 *
 * A block that was never written is zeros in the file, too: the first 16 bytes of an encrypted block are zeros with a probability of
 * 2^-128.
 */
import { VolumeError } from '../../protocol/errors.ts'
import { type BlockNumber, type Lsn, lsn } from '../../protocol/lsn.ts'
import type { BlockCipher } from '../../system/crypto/block-cipher.ts'
import type { SparseFile } from '../../system/files/sparse-file.ts'
import { checkChanges } from '../../volume/records/change.ts'
import type { BlockDevice, Change } from '../interface/block-device.ts'

export interface EncryptedDeviceOptions {
  readonly file: Pick<SparseFile, 'read' | 'reserve' | 'write' | 'free'>
  readonly cipher: BlockCipher
  readonly blockBytes: number
  /** Called when the disk is full. Resolves when it is worth another try. */
  readonly waitForSpace: () => Promise<void>
}

interface Run {
  readonly first: BlockNumber
  readonly blocks: Uint8Array[]
}

type Write = Extract<Change, { readonly block: BlockNumber }>

function runsOf(writes: readonly Write[]): readonly Run[] {
  const runs: Run[] = []
  for (const { block, bytes } of writes) {
    const last = runs.at(-1)
    if (last !== undefined && last.first + last.blocks.length === block) last.blocks.push(bytes)
    else runs.push({ first: block, blocks: [bytes] })
  }
  return runs
}

export class EncryptedDevice implements BlockDevice {
  readonly blockBytes: number
  readonly readOnly = false
  readonly #options: EncryptedDeviceOptions
  /** A buffer for data from the file, until it is decrypted. */
  #stored = new Uint8Array(0)
  readonly #zeros: Uint8Array
  #appended = 0
  #isClosed = false

  constructor(options: EncryptedDeviceOptions) {
    this.#options = options
    this.blockBytes = options.blockBytes
    this.#zeros = new Uint8Array(this.blockBytes)
  }

  #read(first: number, count: number): readonly Uint8Array[] {
    const { blockBytes } = this
    const { file, cipher } = this.#options
    if (this.#stored.length < count * blockBytes) this.#stored = new Uint8Array(count * blockBytes)
    const stored = this.#stored.subarray(0, count * blockBytes)
    file.read(first * blockBytes, stored)
    return Array.from({ length: count }, (_, i) => {
      const block = stored.subarray(i * blockBytes, (i + 1) * blockBytes)
      const isWritten = block.subarray(0, 16).some((byte) => byte !== 0)
      return isWritten ? cipher.decrypt(first + i, block) : this.#zeros
    })
  }

  readInPlace<T>(block: BlockNumber, take: (bytes: Uint8Array) => T): T {
    return take(this.#read(block, 1)[0] as Uint8Array)
  }

  readRun(first: BlockNumber, count: number, take: (bytes: Uint8Array, index: number) => void): void {
    this.#read(first, count).forEach(take)
  }

  append(changes: readonly Change[], onAccepted?: () => void): Lsn | Promise<void> {
    if (this.#isClosed) throw new VolumeError('Closed', 'another process uses these files now')
    checkChanges(changes, this.blockBytes)
    const { file, cipher, waitForSpace } = this.#options
    const runs = runsOf(changes.filter((change) => 'block' in change))
    for (const { first, blocks } of runs) {
      if (!file.reserve(first * this.blockBytes, blocks.length * this.blockBytes)) return waitForSpace()
    }
    onAccepted?.()
    for (const change of changes)
      if ('trim' in change) file.free(change.trim * this.blockBytes, change.count * this.blockBytes)
    for (const { first, blocks } of runs) {
      const stored = blocks.map((bytes, i) => cipher.encrypt(first + i, bytes))
      file.write(first * this.blockBytes, stored)
    }
    return lsn(++this.#appended)
  }

  /** Refuses all later changes, because another process continues with the file. */
  close(): void {
    this.#isClosed = true
  }

  sync(): Promise<Lsn> {
    return Promise.resolve(lsn(this.#appended))
  }
}

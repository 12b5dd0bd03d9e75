/**
 * A volume's writer that merges small changes of metadata. An engine that creates a table makes a dozen of them in the same few
 * blocks, and six nodes would log each. Their blocks are *held* here, and appended as one mini-transaction before the next other
 * change, at a `sync`, or after some milliseconds. So the volume leaves out some states, but has no others, and no other order.
 */
import { VolumeError } from '../../protocol/errors.ts'
import { type BlockNumber, blockNumber, type Lsn } from '../../protocol/lsn.ts'
import type { VolumeWriter } from '../../volume/writing/writer.ts'
import type { BlockDevice, Change } from '../interface/block-device.ts'
import { andThen, type Eventual, untilDone } from '../interface/eventual.ts'

/** A page that is added to a new file changes up to three blocks of metadata. Longer writes are not copied. */
const CHANGES_MAX = 4
/** A `sync` may have to compare and compress all of them. */
const HELD_BLOCKS_MAX = 32
/** The time for which the writer keeps records that no `sync` waits for. */
const HOLD_MS = 20

type Writer = Pick<
  VolumeWriter,
  'blockBytes' | 'readInPlace' | 'readRun' | 'prefetch' | 'loadForDeltas' | 'prepare' | 'append' | 'sync'
>

const isWrite = (change: Change): change is Extract<Change, { readonly block: BlockNumber }> => 'block' in change

export class MergingDevice implements BlockDevice {
  readonly blockBytes: number
  readonly readOnly = false
  readonly #writer: Writer
  readonly #pause: (ms: number) => Promise<void>
  readonly #buffers: readonly Uint8Array[]
  /** The content of held blocks, in as many of the buffers, from the first one on. */
  readonly #held = new Map<BlockNumber, Uint8Array>()
  #isPausing = false

  constructor(writer: Writer, pause: (ms: number) => Promise<void>) {
    this.blockBytes = writer.blockBytes
    this.#writer = writer
    this.#pause = pause
    this.#buffers = Array.from({ length: HELD_BLOCKS_MAX }, () => new Uint8Array(writer.blockBytes))
  }

  readInPlace<T>(block: BlockNumber, take: (bytes: Uint8Array) => T): Eventual<T> {
    const held = this.#held.get(block)
    // It may also become held while the writer reads it.
    return held ? take(held) : this.#writer.readInPlace(block, (bytes) => take(this.#held.get(block) ?? bytes))
  }

  readRun(first: BlockNumber, count: number, take: (bytes: Uint8Array, index: number) => void): Eventual<void> {
    return this.#writer.readRun(first, count, (bytes, i) => take(this.#held.get(blockNumber(first + i)) ?? bytes, i))
  }

  prefetch(first: BlockNumber, count: number): void {
    this.#writer.prefetch(first, count)
  }

  loadForDeltas(first: BlockNumber, count: number): Promise<void> | undefined {
    return this.#writer.loadForDeltas(first, count)
  }

  append(changes: readonly Change[], onAccepted?: () => void): Lsn | Promise<void> {
    return this.#passOn() ?? this.#writer.append(changes, onAccepted)
  }

  appendMergeable(changes: readonly Change[], onAccepted?: () => void): Lsn | undefined | Promise<void> {
    if (changes.length > CHANGES_MAX || !changes.every(isWrite)) return this.append(changes, onAccepted)
    const hasRoom = this.#held.size + changes.length <= HELD_BLOCKS_MAX
    const wait = (hasRoom ? undefined : this.#passOn()) ?? this.#writer.prepare(changes)
    if (wait !== undefined) return wait
    onAccepted?.()
    for (const { block, bytes } of changes) this.#held.getOrInsert(block, this.#buffers[this.#held.size]!).set(bytes)
    if (!this.#isPausing) void this.#passOnLater()
    return undefined
  }

  async sync(): Promise<Lsn> {
    return andThen(this.#passOnWhenReady(), () => this.#writer.sync())
  }

  /** Appends the held blocks. @returns a promise if the writer is not ready: they are still held then */
  #passOn(): Promise<void> | undefined {
    if (this.#held.size === 0) return undefined
    const appended = this.#writer.append(Array.from(this.#held, ([block, bytes]) => ({ block, bytes })))
    if (appended instanceof Promise) return appended
    this.#held.clear()
    return undefined
  }

  #passOnWhenReady(): Eventual<void> {
    return untilDone(() => this.#passOn()?.then(() => false) ?? true)
  }

  async #passOnLater(): Promise<void> {
    this.#isPausing = true
    await this.#pause(HOLD_MS)
    this.#isPausing = false
    try {
      await this.#passOnWhenReady()
    } catch (error) {
      // Such a writer loses all that was not synced, and refuses each later `sync`.
      if (!(error instanceof VolumeError && (error.code === 'Fenced' || error.code === 'Closed'))) throw error
    }
  }
}

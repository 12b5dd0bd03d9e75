/**
 * Collects the changes of one operation, to append them as one mini-transaction, or to roll them back when the device is
 * not ready or refuses them. All of this happens in one turn of the event loop: no other operation runs in between.
 *
 * Metadata is changed in memory at once; `rollBack` restores bytes and objects.
 */
import type { BlockNumber } from '../../protocol/lsn.ts'
import type { Change } from '../interface/block-device.ts'

/** A block of metadata, which is always in memory. */
export interface MetadataBlock {
  readonly number: BlockNumber
  readonly bytes: Uint8Array
  readonly view: DataView
}

export function metadataBlock(number: BlockNumber, bytes: Uint8Array): MetadataBlock {
  return { number, bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength) }
}

interface Overwritten {
  readonly block: MetadataBlock
  readonly offset: number
  readonly bytes: Uint8Array
}

export class Transaction {
  readonly #trims: Change[] = []
  readonly #data: Change[] = []
  readonly #blocks = new Set<MetadataBlock>()
  readonly #overwritten: Overwritten[] = []
  readonly #rollbackActions: (() => void)[] = []
  readonly #encodeActions: (() => void)[] = []
  readonly #commitActions: (() => void)[] = []

  /** Saves the bytes of a part of a metadata block. Call it before they are changed. */
  willEdit(block: MetadataBlock, offset: number, length: number): void {
    this.#blocks.add(block)
    this.#overwritten.push({ block, offset, bytes: block.bytes.slice(offset, offset + length) })
  }

  /** `restore` reverts a change in memory that was just made. */
  onRollback(restore: () => void): void {
    this.#rollbackActions.push(restore)
  }

  /** `encode` is called once, before the changes are collected. It may still change metadata blocks. */
  beforeCommit(encode: () => void): void {
    this.#encodeActions.push(encode)
  }

  /** `action` is called after the changes were appended. */
  onCommit(action: () => void): void {
    this.#commitActions.push(action)
  }

  /** Writes a block of a file. The bytes must not change until the operation is done. */
  writeBlock(block: number, bytes: Uint8Array): void {
    this.#data.push({ block: block as BlockNumber, bytes })
  }

  /** Sets blocks to zeros. The same transaction may not write to them. */
  trim(first: number, count: number): void {
    if (count > 0) this.#trims.push({ trim: first as BlockNumber, count })
  }

  /** All changes, trims first. */
  changes(): Change[] {
    for (const encode of this.#encodeActions) encode()
    const changes = [...this.#trims, ...this.#data]
    for (const { number, bytes } of this.#blocks) changes.push({ block: number, bytes })
    return changes
  }

  /** Only known after `changes`. */
  get changesMetadata(): boolean {
    return this.#blocks.size > 0
  }

  commit(): void {
    for (const action of this.#commitActions) action()
  }

  rollBack(): void {
    for (let i = this.#overwritten.length - 1; i >= 0; i--) {
      const { block, offset, bytes } = this.#overwritten[i] as Overwritten
      block.bytes.set(bytes, offset)
    }
    for (let i = this.#rollbackActions.length - 1; i >= 0; i--) (this.#rollbackActions[i] as () => void)()
  }
}

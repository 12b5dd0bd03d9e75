/** The changes of one mini-transaction, as a program passes them to a writer. */
import { VolumeError } from '../../protocol/errors.ts'
import type { BlockNumber } from '../../protocol/lsn.ts'

export type Change =
  /** The whole new content of a block. */
  | { readonly block: BlockNumber; readonly bytes: Uint8Array }
  /** `count` blocks, starting with `trim`, become zeros and use no space. */
  | { readonly trim: BlockNumber; readonly count: number }

/** Blocks are compared as 4-byte words, so unaligned ones are copied (not by `slice`, which does not copy a Buffer). */
export const aligned = (bytes: Uint8Array): Uint8Array => (bytes.byteOffset % 4 === 0 ? bytes : new Uint8Array(bytes))

/** 128 TiB in blocks of 8 KiB, the maximum size of Aurora's volumes. */
export const BLOCKS_MAX = 2 ** 34

/**
 * Maximum size of the blocks in one mini-transaction. Everything that one turn of the event loop appends to a group is
 * one message and one entry of the hot log, and both are limited to 64 MiB.
 */
export const TRANSACTION_BYTES_MAX = 16 * 1024 * 1024

/**
 * @throws VolumeError `BadRequest` when a block number, a size or the number of blocks is invalid, or a block is
 *   written twice
 */
export function checkChanges(changes: readonly Change[], blockBytes: number): void {
  if (changes.length * blockBytes > TRANSACTION_BYTES_MAX) {
    throw new VolumeError('BadRequest', `a mini-transaction can change at most ${TRANSACTION_BYTES_MAX} bytes`)
  }
  const seen = changes.length > 1 ? new Set<BlockNumber>() : undefined
  for (const change of changes) {
    if ('trim' in change) checkTrim(change)
    else {
      checkBlock(change.block)
      if (change.bytes.length !== blockBytes) {
        throw new VolumeError('BadRequest', `a block must have ${blockBytes} bytes, not ${change.bytes.length}`)
      }
      if (seen?.has(change.block)) {
        throw new VolumeError('BadRequest', `the mini-transaction writes block ${change.block} twice`)
      }
      seen?.add(change.block)
    }
  }
}

/** @throws VolumeError `BadRequest` */
export function checkBlock(block: number): void {
  if (Number.isSafeInteger(block) && block >= 0 && block < BLOCKS_MAX) return
  throw new VolumeError('BadRequest', `${block} is not a block number between 0 and ${BLOCKS_MAX - 1}`)
}

function checkTrim({ trim, count }: { readonly trim: number; readonly count: number }): void {
  checkBlock(trim)
  if (Number.isSafeInteger(count) && count >= 1 && trim + count <= BLOCKS_MAX) return
  throw new VolumeError('BadRequest', `cannot trim ${count} blocks starting with ${trim}`)
}

/**
 * The interface below a file system: blocks that are changed by mini-transactions. A `VolumeWriter` implements it, and
 * so do the adapters in `devices/`: views of a volume, views with an overlay, scratch files.
 */
import type { BlockNumber, Lsn } from '../../protocol/lsn.ts'
import type { Change } from '../../volume/records/change.ts'
import { type Eventual, whenSettled } from './eventual.ts'
import { toFsError } from './fs-error.ts'

export type { Change }

/** Copies the bytes that `BlockDevice.readInPlace` passes, for a caller that keeps them. */
export const copyBytes = (bytes: Uint8Array): Uint8Array => bytes.slice()

export interface BlockDevice {
  /** Bytes per block: a power of two. */
  readonly blockBytes: number
  /** `append` always fails. */
  readonly readOnly: boolean
  /**
   * Passes the newest content of a block to `take`, whether durable or not; zeros if it was never written. The bytes are
   * valid during the call only and must not be changed: most blocks are copied straight to their destination.
   * @returns what `take` returns
   */
  readInPlace<T>(block: BlockNumber, take: (bytes: Uint8Array) => T): Eventual<T>
  /**
   * Reads `count` neighbouring blocks in place. `take` gets each once, in any order, with its position in the run.
   * Absent on devices that are as fast with single blocks.
   */
  readRun?(first: BlockNumber, count: number, take: (bytes: Uint8Array, index: number) => void): Eventual<void>
  /** Starts reading blocks that will probably be needed soon. Absent on devices without a cache. */
  prefetch?(first: BlockNumber, count: number): void
  /** Loads blocks that are about to be overwritten, and never fails. Absent on devices that store no deltas. */
  loadForDeltas?(first: BlockNumber, count: number): Promise<void> | undefined
  /**
   * Appends one mini-transaction, which becomes visible at once and as a whole; when it throws, nothing has changed. No
   * block may occur twice, and trims come first. The bytes are copied before it returns.
   * @param onAccepted called when the changes cannot be refused any more, before the work that they take. Devices without much
   * work ignore it
   * @returns its LSN; a promise when the device is not ready and nothing was appended: try again when it resolves
   */
  append(changes: readonly Change[], onAccepted?: () => void): Lsn | Promise<void>
  /**
   * Appends changes of metadata, which often follow each other in the same blocks. Unlike `append`, it may merge several into
   * one mini-transaction. @returns no LSN then
   */
  appendMergeable?(changes: readonly Change[], onAccepted?: () => void): Lsn | undefined | Promise<void>
  /** Resolves when everything appended before the call is durable. */
  sync(): Promise<Lsn>
}

const rethrow = (error: unknown): never => {
  throw toFsError(error)
}

function readSingly(
  device: BlockDevice,
  first: BlockNumber,
  count: number,
  take: (bytes: Uint8Array, index: number) => void,
): Eventual<void> {
  const waits: Promise<void>[] = []
  for (let i = 0; i < count; i++) {
    const done = device.readInPlace((first + i) as BlockNumber, (bytes) => take(bytes, i))
    if (done instanceof Promise) waits.push(done)
  }
  return whenSettled(waits)
}

/** Reads neighbouring blocks of any device, as `BlockDevice.readRun` does. @throws FsError */
export function readBlocks(
  device: BlockDevice,
  first: BlockNumber,
  count: number,
  take: (bytes: Uint8Array, index: number) => void,
): Eventual<void> {
  try {
    const done =
      count > 1 && device.readRun !== undefined
        ? device.readRun(first, count, take)
        : readSingly(device, first, count, take)
    return done instanceof Promise ? done.catch(rethrow) : done
  } catch (error) {
    return rethrow(error)
  }
}

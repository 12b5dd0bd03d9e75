/** Views of a volume and local scratch files as a `BlockDevice`. A `VolumeWriter` is one without an adapter. */
import { VolumeError } from '../../protocol/errors.ts'
import { type BlockNumber, type Lsn, lsn } from '../../protocol/lsn.ts'
import type { OverlayStore } from '../../volume/reading/overlay-store.ts'
import type { OverlayView } from '../../volume/reading/overlay-view.ts'
import type { BlockView } from '../../volume/reading/volume-view.ts'
import type { Change } from '../../volume/records/change.ts'
import { checkChanges } from '../../volume/records/change.ts'
import type { BlockDevice } from '../interface/block-device.ts'

/** A volume at the view's current LSN. The device stays at that LSN when the view follows the writer. */
export function viewDevice(view: BlockView): BlockDevice {
  const at = view.readPoint
  return {
    blockBytes: view.record.blockBytes,
    readOnly: true,
    readInPlace: (block, take) => view.read(block, at).then(take),
    readRun: (first, count, take) => view.readRun(first, count, take, at),
    append: () => {
      throw new VolumeError('BadRequest', 'a view of a volume is read-only')
    },
    sync: () => Promise.resolve(at),
  }
}

/** A `viewDevice` that accepts changes and keeps them locally; they are lost with the overlay. */
export function overlayDevice(overlay: OverlayView, blockBytes: number): BlockDevice {
  const at = overlay.readPoint
  return {
    blockBytes,
    readOnly: false,
    readInPlace: (block, take) => overlay.read(block, at).then(take),
    append: (changes) => {
      overlay.write(changes)
      return at
    },
    sync: () => Promise.resolve(at),
  }
}

/** Blocks in a scratch file: zeros at first, and lost with the file. */
export class ScratchDevice implements BlockDevice {
  readonly blockBytes: number
  readonly readOnly = false
  readonly #store: OverlayStore
  #appended = 0

  constructor(store: OverlayStore, blockBytes: number) {
    this.#store = store
    this.blockBytes = blockBytes
  }

  readInPlace<T>(block: BlockNumber, take: (bytes: Uint8Array) => T): T {
    return take(this.#store.read(block) ?? new Uint8Array(this.blockBytes))
  }

  append(changes: readonly Change[]): Lsn {
    checkChanges(changes, this.blockBytes)
    const writes = changes.flatMap((change) => ('trim' in change ? [] : [change]))
    const added = writes.filter(({ block }) => this.#store.needsSlot(block))
    if (added.length > this.#store.freeSlots)
      throw new VolumeError('DiskFull', `the scratch file has space for ${this.#store.freeSlots} more blocks`)
    const existing = writes.filter(({ block }) => !this.#store.needsSlot(block))
    this.#writeNewBlocks(added)
    for (const { block, bytes } of existing) this.#store.write(block, bytes)
    // A scratch file has no lower layer: a block that is not in it reads as zeros.
    for (const change of changes) {
      if ('trim' in change) for (let i = 0; i < change.count; i++) this.#store.remove((change.trim + i) as BlockNumber)
    }
    return lsn(++this.#appended)
  }

  /** Runs before the other changes: when the local disk is full before the scratch file has reached its limit, nothing has changed. */
  #writeNewBlocks(writes: readonly Extract<Change, { readonly block: BlockNumber }>[]): void {
    let written = 0
    try {
      for (; written < writes.length; written++) this.#store.write(writes[written]!.block, writes[written]!.bytes)
    } catch (error) {
      for (const { block } of writes.slice(0, written)) this.#store.remove(block)
      throw error
    }
  }

  sync(): Promise<Lsn> {
    return Promise.resolve(lsn(this.#appended))
  }
}

/**
 * A writable view of a volume: changes go to a local overlay. Reader instances run on it, as their engine writes hint
 * bits and replayed pages, which must not be visible to other instances.
 */
import { VolumeError } from '../../protocol/errors.ts'
import type { BlockNumber, Lsn } from '../../protocol/lsn.ts'
import { type Change, checkBlock, checkChanges } from '../records/change.ts'
import type { OverlayStore } from './overlay-store.ts'
import type { BlockView } from './volume-view.ts'

export class OverlayView {
  readonly #view: BlockView
  readonly #overlay: OverlayStore

  constructor(view: BlockView, overlay: OverlayStore) {
    this.#view = view
    this.#overlay = overlay
  }

  get readPoint(): Lsn {
    return this.#view.readPoint
  }

  /** Total size of the blocks in the overlay. */
  get overlayBytes(): number {
    return this.#overlay.bytes
  }

  /**
   * Reads a block from the overlay, or else from the volume, at the read point or an earlier one. The caller owns it.
   */
  async read(block: BlockNumber, at: Lsn = this.#view.readPoint): Promise<Uint8Array> {
    checkBlock(block)
    const before = this.#overlay.read(block)
    if (before !== undefined) return before
    const bytes = await this.#view.read(block, at)
    // The block may have been written during the read.
    return this.#overlay.read(block) ?? bytes
  }

  /**
   * Applies all changes or none.
   * @throws VolumeError `BadRequest`, `DiskFull` when the overlay has no space, `Closed`, `LeaseExpired`
   */
  write(changes: readonly Change[]): void {
    const { blockBytes } = this.#view.record
    if (this.#view.state !== 'open')
      throw new VolumeError(this.#view.state === 'closed' ? 'Closed' : 'LeaseExpired', 'the view has ended')
    checkChanges(changes, blockBytes)
    const fresh = changes.filter((change) => !('trim' in change) && this.#overlay.needsSlot(change.block)).length
    if (fresh > this.#overlay.freeSlots)
      throw new VolumeError('DiskFull', `the overlay has space for only ${this.#overlay.freeSlots} more blocks`)
    for (const change of changes) {
      if ('trim' in change) {
        for (let i = 0; i < change.count; i++) this.#overlay.trim((change.trim + i) as BlockNumber)
      } else this.#overlay.write(change.block, change.bytes)
    }
  }
}

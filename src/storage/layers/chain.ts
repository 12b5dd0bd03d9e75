/**
 * Collects the entries of one version of a block from memtables and layers, newest first, and applies them. Hot path: chains are
 * reused, so that a read allocates no object for each entry.
 */
import { type Lsn, lsn } from '../../protocol/lsn.ts'
import { RecordKind } from '../../protocol/record.ts'
import { applyEntry, entryKind, entryLsn, entryPrevBlock, plainContent } from './entry.ts'
import { LayerDamage } from './layer-damage.ts'

/** A version of a block. */
export interface BlockVersion {
  /** The LSN of the last record in it; 0: there is none. */
  readonly lsn: Lsn
  /** The whole block; undefined: zeros (never written, or trimmed). */
  readonly bytes: Uint8Array | undefined
  /**
   * If `lsn` is 0: the next delta may apply to any version up to this LSN. It may have been a trim that hid nothing, which garbage
   * collection removes.
   */
  readonly collectedTo?: number
}

export class Chain {
  /** Entry i starts at `at[i]` in `bytes[i]`; the newest is first. */
  readonly bytes: Uint8Array[] = []
  readonly views: DataView[] = []
  readonly at: number[] = []
  length = 0
  /** The base was found: a version that does not depend on older ones. */
  based = false
  /** If the base is a trim, its LSN; 0: the base is the last entry. */
  zeroLsn = 0
  /** Whether the chain alone uses the buffer of the base, so that deltas can be applied to it in place. */
  baseOwned = false
  /** The number of layers from which data was read. */
  layers = 0

  clear(): void {
    this.bytes.length = 0
    this.views.length = 0
    this.at.length = 0
    this.length = 0
    this.based = false
    this.zeroLsn = 0
    this.baseOwned = false
    this.layers = 0
  }

  push(bytes: Uint8Array, view: DataView, at: number): void {
    this.bytes.push(bytes)
    this.views.push(view)
    this.at.push(at)
    this.length++
  }

  endInZeros(at: number): void {
    this.based = true
    this.zeroLsn = at
  }

  /** The number of deltas above the base. */
  get deltas(): number {
    return this.based && this.zeroLsn === 0 ? this.length - 1 : this.length
  }

  /** Whether the version is stored as a whole: its only entry is a base, and not a trim. */
  get isStoredWhole(): boolean {
    return this.based && this.zeroLsn === 0 && this.length === 1
  }

  /**
   * Computes the version from the collected entries. Its bytes may be a part of a larger buffer; they start at a multiple of four.
   * @param below the version below the entries, used if they contain no base. Its bytes are not changed.
   * @param collectedTo the cutoff of the last garbage collection of these layers; see `BlockVersion.collectedTo`
   * @param into memory of a block that may be used for the result, with any content
   * @throws LayerDamage if a delta applies to another version than the one below it
   */
  resolve(
    block: number,
    blockBytes: number,
    below: BlockVersion | undefined,
    collectedTo: number,
    into?: Uint8Array,
  ): BlockVersion {
    let next = this.length - 1
    if (next < 0) {
      if (this.based) return { lsn: lsn(this.zeroLsn), bytes: undefined }
      if (below !== undefined && below.lsn !== 0) return below
      return { lsn: lsn(0), bytes: undefined, collectedTo: Math.max(collectedTo, below?.collectedTo ?? 0) }
    }
    let content: Uint8Array | undefined
    let version: number
    if (this.based) {
      version = this.zeroLsn
      if (version === 0) {
        version = entryLsn(this.views[next]!, this.at[next]!)
        if (this.baseOwned) content = plainContent(this.bytes[next]!, this.views[next]!, this.at[next]!, blockBytes)
        if (content === undefined) {
          // A whole block overwrites all of it.
          content = into ?? new Uint8Array(blockBytes)
          applyEntry(this.bytes[next]!, this.views[next]!, this.at[next]!, content)
        }
        next--
      }
    } else {
      version = below?.lsn ?? 0
      if (into === undefined) content = below?.bytes?.slice()
      else if (below?.bytes !== undefined) {
        into.set(below.bytes)
        content = into
      }
    }
    content ??= into?.fill(0) ?? new Uint8Array(blockBytes)
    let tolerated = !this.based && version === 0 ? Math.max(collectedTo, below?.collectedTo ?? 0) : 0
    for (; next >= 0; next--, tolerated = 0) {
      const view = this.views[next]!
      const at = this.at[next]!
      const applies = entryPrevBlock(view, at)
      if (applies !== version && applies > tolerated) {
        const own = entryLsn(view, at)
        throw new LayerDamage(
          { block },
          `block ${block}: delta ${own} applies to ${applies}, but ${version} is below it`,
        )
      }
      if (entryKind(view, at) !== RecordKind.DELTA) {
        throw new LayerDamage({ block }, `block ${block}: entry of kind ${entryKind(view, at)} above a base`)
      }
      applyEntry(this.bytes[next]!, view, at, content)
      version = entryLsn(view, at)
    }
    return { lsn: lsn(version), bytes: content }
  }
}

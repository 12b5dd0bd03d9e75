/**
 * Files may share chunks after a copy. Before a file changes blocks of a shared chunk, this gives it other ones, without copying
 * their neighbours (`Patch` in metadata/extent-map.ts).
 */
import type { Patch } from '../metadata/extent-map.ts'
import type { Inode } from '../metadata/inode.ts'
import type { Metadata } from '../metadata/metadata.ts'
import type { Transaction } from '../metadata/transaction.ts'

/** The blocks [first, end) of a chunk as bits. */
const bits = (first: number, end: number): number => 2 ** end - 2 ** first

const blocksOf = (patches: readonly Patch[]): number => patches.reduce((bits, { blocks }) => bits | blocks, 0)

export class CopyOnWrite {
  readonly #metadata: Metadata

  constructor(metadata: Metadata) {
    this.#metadata = metadata
  }

  /**
   * Makes sure that no other file uses the blocks [first, end) of a file. The caller has to write or trim all of them in the same
   * transaction, as their content is undefined afterwards. Holes stay holes.
   */
  claim(transaction: Transaction, inode: Inode, first: number, end: number): void {
    const { extents, blocksPerChunk, blockBytes } = this.#metadata
    if (extents.shared.additional === 0 && inode.extents.patches === undefined) return
    const fileEnd = Math.ceil(inode.size / blockBytes)
    for (let chunk = Math.floor(first / blocksPerChunk); chunk * blocksPerChunk < end; chunk++) {
      const inChunk = (block: number): number => Math.min(Math.max(block - chunk * blocksPerChunk, 0), blocksPerChunk)
      const wanted = bits(inChunk(first), inChunk(end))
      const unused = bits(inChunk(fileEnd), blocksPerChunk) & ~wanted
      const physical = inode.extents.physical(chunk)
      if (physical === undefined) continue
      if (extents.shared.isShared(physical)) this.#moveToPatch(transaction, inode, chunk, wanted, unused)
      else this.#moveToExtent(transaction, inode, chunk, wanted, unused)
    }
  }

  /**
   * Moves blocks of a chunk whose extent is shared to a patch that no other file has.
   * @param unused other blocks, behind the end of the file: they are zeros wherever they are
   */
  #moveToPatch(transaction: Transaction, inode: Inode, chunk: number, wanted: number, unused: number): void {
    const { extents, blocksPerChunk } = this.#metadata
    const own = inode.extents.patchesOf(chunk).filter(({ physical }) => !extents.shared.isShared(physical))
    const moving = wanted & ~blocksOf(own)
    if (moving === 0) return
    this.#removeFromPatches(transaction, inode, chunk, moving)
    const [existing] = own
    if (existing !== undefined) extents.setPatch(transaction, inode, chunk, existing, existing.blocks | moving)
    const patch = existing ?? extents.createPatch(transaction, inode, chunk, moving)
    const missing = bits(0, blocksPerChunk) & ~blocksOf(inode.extents.patchesOf(chunk))
    if ((missing & ~unused) !== 0) return
    // A new patch contains zeros.
    if (existing !== undefined) this.#trim(transaction, patch.physical, missing)
    extents.turnIntoExtent(transaction, inode, chunk, patch)
  }

  /** Moves blocks from patches to the extent, for a chunk whose extent is no longer shared. */
  #moveToExtent(transaction: Transaction, inode: Inode, chunk: number, wanted: number, unused: number): void {
    const patched = blocksOf(inode.extents.patchesOf(chunk))
    if ((patched & wanted) === 0) return
    const moving = patched & (wanted | unused)
    this.#removeFromPatches(transaction, inode, chunk, moving)
    this.#trim(transaction, inode.extents.physical(chunk) as number, moving & ~wanted)
  }

  #removeFromPatches(transaction: Transaction, inode: Inode, chunk: number, blocks: number): void {
    for (const patch of inode.extents.patchesOf(chunk)) {
      if ((patch.blocks & blocks) !== 0)
        this.#metadata.extents.setPatch(transaction, inode, chunk, patch, patch.blocks & ~blocks)
    }
  }

  #trim(transaction: Transaction, chunk: number, blocks: number): void {
    const { blocksPerChunk } = this.#metadata
    for (let block = 0; block < blocksPerChunk; block++)
      if ((blocks & (1 << block)) !== 0) transaction.trim(chunk * blocksPerChunk + block, 1)
  }
}

/** The blocks of a segment whose layers are known to be damaged. Not durable: the next read finds the damage again. */
import type { VolumeError } from '../../protocol/errors.ts'
import { BlockRanges } from '../layers/block-ranges.ts'
import { damagedBlocks } from '../layers/layer-damage.ts'
import type { LayerRef } from '../layers/layer-ref.ts'

export class KnownDamage extends BlockRanges {
  /** The errors that have added blocks since there was no damage. */
  #causes: VolumeError[] = []

  /** Adds the blocks that an error may affect. @returns whether any is new */
  note(refs: readonly LayerRef[], error: VolumeError): boolean {
    if (this.isEmpty) this.#causes = []
    const fresh = damagedBlocks(refs, error).filter(({ from, to }) => this.add(from, to))
    if (fresh.length > 0) this.#causes.push(error)
    return fresh.length > 0
  }

  /** Forgets damage that is not in these layers: a compaction has replaced a layer that it had read before the damage. */
  keepWithin(refs: readonly LayerRef[]): void {
    const elsewhere = new BlockRanges()
    for (const { from, to } of this) elsewhere.add(from, to)
    for (const cause of this.#causes) for (const { from, to } of damagedBlocks(refs, cause)) elsewhere.remove(from, to)
    for (const { from, to } of elsewhere) this.remove(from, to)
  }
}

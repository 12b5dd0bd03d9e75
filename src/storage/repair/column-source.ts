/** Sends other members of a group the history of blocks that are damaged there: the server side of `column-repair.ts`. */
import { crc32 } from 'node:zlib'
import type { Calls, HistoryAnswer } from '../../protocol/calls.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { type HistoryCursor, type HistoryPage, historyBasis, historyPage } from '../layers/history.ts'
import { LayerDamage } from '../layers/layer-damage.ts'
import type { Segment } from '../segment/segment.ts'

const NOTHING = new Uint8Array(0)

/** Changes when the next page of a block's history may not continue the previous one. */
const basisOf = (segment: Segment, block: number): string =>
  `${segment.generation}-${historyBasis(segment.blocks, block)}`

/**
 * Reads one page of the history of some blocks.
 * @param damaged called with damage that is found here; returns whether it is new
 * @throws VolumeError `SuspectSegment`, `ReadPointAhead`, `Conflict`, `BadRequest` when it is not available here now
 */
export function answerHistory(
  segment: Segment,
  argument: Calls['history']['argument'],
  damaged: (error: LayerDamage) => boolean,
): { readonly value: HistoryAnswer; readonly attachment: Uint8Array } {
  const { from, to, after, upTo, basis } = argument
  const { volume, layers } = segment
  if (segment.kind !== 'full' || segment.state !== 'active')
    throw new VolumeError('SuspectSegment', `a ${segment.state} ${segment.kind} segment cannot be a source`)
  if (from >= to) throw new VolumeError('BadRequest', `no blocks from ${from} to ${to}`)
  if (segment.scl < upTo)
    throw new VolumeError('ReadPointAhead', `complete up to ${segment.scl}, but ${upTo} was requested`)
  // The cutoff can be far above the last record of a group. Only records in layers have replaced older versions.
  if (layers.collectedTo > upTo && layers.flushedTo > upTo)
    throw new VolumeError('Conflict', `garbage was collected up to ${layers.collectedTo}, but ${upTo} was requested`)
  const { cutoff, pins, grantVersion } = volume.state
  const answer = ({ next, bytes }: HistoryPage, isDamaged: boolean) => ({
    value: {
      grant: { cutoff, pins, grantVersion },
      collectedTo: lsn(layers.collectedTo),
      below: segment.below,
      next: next.block,
      damaged: isDamaged,
      after: next.after,
      basis: basisOf(segment, next.block),
      crc: crc32(bytes),
    },
    attachment: bytes,
  })
  const cursor: HistoryCursor = { block: from, after }
  for (;;) {
    const damage = segment.damage.firstFrom(from)
    if (damage !== undefined && damage.from <= from)
      return answer({ next: { block: Math.min(damage.to, to), after: ZERO_LSN }, bytes: NOTHING }, true)
    // Each iteration finds new damage, so the loop ends.
    const range = { from, to: Math.min(to, damage?.from ?? to), upTo }
    try {
      if (after > 0 && basis !== basisOf(segment, from))
        throw new VolumeError('Conflict', `garbage was collected since the last page of block ${from}`)
      return answer(historyPage(segment.blocks, cursor, range, volume.state.blocksPerGroup), false)
    } catch (error) {
      if (!(error instanceof LayerDamage) || !damaged(error)) throw error
    }
  }
}

/** Finds how far the only full copy of a volume is complete in all its protection groups (docs/spec/volume.md, "Forced recovery"). */
import { type Lsn, maxLsn, minLsn } from '../../protocol/lsn.ts'
import { findLogEnd } from '../../protocol/recovery.ts'
import { cutBack, isAnnulled } from '../../protocol/truncation.ts'
import { wallClock } from '../../storage/layers/wall-clock.ts'
import type { Segment } from '../../storage/segment/segment.ts'
import type { VolumeRecord } from '../../volume/records/volume-record.ts'

export interface SurvivingSegment {
  readonly segment: Segment
  /** @see CompleteMarks */
  readonly markedTo: Lsn
}

/** @param copies one for each group of the volume @throws VolumeError `Corrupt` */
export function findCompletePoint({ base, truncations }: VolumeRecord, copies: readonly SurvivingSegment[]): Lsn {
  if (copies.length === 0) return base
  const segments = copies.map(({ segment }) => segment)
  const proven = copies
    .map(({ segment, markedTo }) => [cutBack(truncations, segment.scl), segment.completeTo, markedTo, base])
    .map((bounds) => bounds.reduce(maxLsn))
    .reduce(minLsn)
  const logFrom = segments.reduce((highest, { log }) => maxLsn(highest, log.from), base)
  // Only the links between records show whether a group without later records is idle, or has missed some.
  const summaries = () => segments.flatMap((segment) => segment.summaries(logFrom))
  const end = logFrom > proven ? proven : findLogEnd(logFrom, summaries(), truncations).vdl
  // A node that has missed an opening still has the records that it annulled.
  const missed = truncations.filter(({ epoch }) => segments.some(({ volume }) => volume.state.epoch < epoch))
  return missed.reduce((lowest, { from }) => minLsn(lowest, from), end)
}

/**
 * Finds the last time that the writer has logged up to an LSN. All changes that it had acknowledged by then are below that LSN.
 * @param first the segment of group 0 @throws VolumeError `Corrupt`
 */
export const findTimeMs = ({ truncations }: VolumeRecord, first: Segment, end: Lsn): number | undefined =>
  wallClock(first.blocks).find(({ lsn }) => lsn <= end && !isAnnulled(truncations, lsn))?.wallMs

/**
 * Finds the end of the volume log after a crash (SIGMOD 2017, section 4.3; SIGMOD 2018, section 2.4).
 *
 * Starting at a point that is known to be durable, it follows the links between records of the volume as far as a read
 * quorum has them. The last record is the VCL, the last consistency point up to it the VDL. Everything above is
 * annulled.
 */

import type { RecordSummary } from './call-message.ts'
import { type Lsn, maxLsn } from './lsn.ts'
import { isAnnulled, type Truncation } from './truncation.ts'

export interface LogEnd {
  readonly vcl: Lsn
  readonly vdl: Lsn
}

/**
 * @param durable everything up to it is on a write quorum. It may be inside a record, as pins and cutoffs can be any LSN
 * @param summaries the records above `durable` of each group, from the most complete member of a read quorum
 * @param truncations ranges annulled by earlier openings; copies that missed an opening may still hold their records
 */
export function findLogEnd(
  durable: Lsn,
  summaries: Iterable<RecordSummary>,
  truncations: readonly Truncation[],
): LogEnd {
  const next = new Map<Lsn, RecordSummary>()
  for (const summary of summaries) {
    if (summary.lsn <= durable || isAnnulled(truncations, summary.lsn)) continue
    // The first record follows `durable` or contains it.
    next.set(maxLsn(summary.prevVolume, durable), summary)
  }
  let vcl = durable
  let vdl = durable
  for (let record = next.get(vcl); record !== undefined; record = next.get(vcl)) {
    vcl = record.lsn
    if (record.toCpl === 0) vdl = vcl
  }
  return { vcl, vdl }
}

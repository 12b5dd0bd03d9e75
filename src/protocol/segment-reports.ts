/** The reports of a node about the segments of one volume, of which the largest has 13,108 protection groups. */
import type { SegmentReport } from './calls.ts'
import type { GroupIndex } from './lsn.ts'

/**
 * Periodic work looks at every group or segment up to this number, which is 640 GiB. Beyond it, it looks at those that have
 * changed, and at the others in turns (docs/spec/volume.md, "Large volumes").
 */
export const FEW_GROUPS_MAX = 64

const indexes = new WeakMap<readonly SegmentReport[], ReadonlyMap<GroupIndex, SegmentReport>>()

/** Finds the report of a group. Callers look up every group, so the reports are indexed at the first use. */
export const findReport = (
  reports: readonly SegmentReport[] | undefined,
  group: GroupIndex,
): SegmentReport | undefined =>
  reports && indexes.getOrInsertComputed(reports, () => new Map(reports.map((each) => [each.group, each]))).get(group)

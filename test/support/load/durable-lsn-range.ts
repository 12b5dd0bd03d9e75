/**
 * Determines the durable LSN of a volume without its writer: between what its nodes know to be durable and what they
 * store.
 */
import type { Lsn, VolumeId } from '../../../src/protocol/lsn.ts'
import { maxLsn, ZERO_LSN } from '../../../src/protocol/lsn.ts'
import { gather } from '../../../src/volume/nodes/gather.ts'
import { readGroup, readVolume } from '../../../src/volume/records/registry-cells.ts'
import type { Fleet } from '../../../src/volume/tcp-fleet.ts'

export interface Bounds {
  /** Everything up to this LSN was durable before the function returned. */
  readonly durable: Lsn
  /** Nothing above this LSN was durable when the function was called. */
  readonly reached: Lsn
}

/** Any four of six members overlap with every write quorum: 4 of 6, or all 3 full ones. */
const ANSWERS_MIN = 4

/** @returns undefined if too few nodes respond */
export async function durableBounds({ dependencies: context }: Fleet, volume: VolumeId): Promise<Bounds | undefined> {
  const { record } = await readVolume(context.registry, volume)
  const bounds = { durable: record.base, reached: ZERO_LSN }
  for (const group of record.groups.keys()) {
    const { record: config } = await readGroup(context.registry, record.placement, group)
    const { answers } = await gather(
      config.members,
      async ({ address }) => (await context.client.call(address, 'head', { volume })).value,
      () => false,
    )
    let held = 0
    for (const { vdl, segments } of answers.values()) {
      const report = segments.find((segment) => segment.group === group)
      if (report === undefined || report.suspect) continue
      held++
      bounds.durable = maxLsn(bounds.durable, vdl)
      bounds.reached = maxLsn(bounds.reached, report.scl)
    }
    if (held < ANSWERS_MIN) return undefined
  }
  return bounds
}

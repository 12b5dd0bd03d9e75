/** Waits until storage nodes have the log that they missed, for example while they restarted. */
import type { SegmentReport } from '../../protocol/calls.ts'
import type { Member } from '../../protocol/group.ts'
import { maxLsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { gather } from '../nodes/gather.ts'
import { pollPauseMs } from '../nodes/poll-pause.ts'
import type { VolumeDependencies } from '../reading/volume-dependencies.ts'
import type { Membership } from './membership.ts'

const POLL_MS = 50

/** @returns false when a node has not caught up within `msMax` */
export async function waitUntilCaughtUp(
  { client, clock, pause }: VolumeDependencies,
  membership: Membership,
  nodes: ReadonlySet<string>,
  msMax: number,
): Promise<boolean> {
  const beganAtMs = clock.now()
  for (const { volume, groupId, config } of await membership.listGroups()) {
    const waitedFor = config.members.filter(({ node }) => nodes.has(node))
    const reportsOf = async (members: readonly Member[], awaitedScl = ZERO_LSN): Promise<readonly SegmentReport[]> => {
      const { answers } = await gather(
        members,
        async ({ address }) =>
          (await client.call(address, 'head', { volume, group: groupId.group, awaitedScl })).value.segments.find(
            ({ group }) => group === groupId.group,
          ),
        () => false,
      )
      return [...answers.values()].filter((report) => report !== undefined)
    }
    const end = (await reportsOf(config.members)).map(({ scl }) => scl).reduce(maxLsn, ZERO_LSN)
    const haveCaughtUp = async (): Promise<boolean> =>
      (await reportsOf(waitedFor, end)).filter(({ scl, suspect }) => !suspect && scl >= end).length === waitedFor.length
    while (!(await haveCaughtUp())) {
      if (clock.now() - beganAtMs >= msMax) return false
      await pause(pollPauseMs(POLL_MS, clock.now() - beganAtMs))
    }
  }
  return true
}

/** Checks whether storage answers the control plane. This is only needed while an instance reports that it does not. */
import { VolumeError } from '../../protocol/errors.ts'
import { within } from '../../system/time/within.ts'
import type { UnreadyCopy } from '../../volume/fleet/copy-survey.ts'
import { listNodes } from '../../volume/records/fleet-nodes.ts'
import type { Fleet } from '../../volume/tcp-fleet.ts'
import { nodesForWrites } from '../decisions/storage-space.ts'

const ANSWER_MS_MAX = 1000

/** Errors count as answers too. A node whose disk is full does not count, as it accepts no log. */
async function answers({ dependencies: context }: Fleet, address: string): Promise<boolean> {
  const answer = context.client.call(address, 'space', {}).then(
    ({ value }) => value.level !== 'full',
    (error: unknown) => error instanceof VolumeError && error.code !== 'Unreachable' && error.code !== 'TimedOut',
  )
  return (await within(ANSWER_MS_MAX, answer, { ref: false })) ?? false
}

/** @param unready copies that cannot acknowledge a write. Their nodes do not count: a restarted writer would wait for them too */
export async function storageAnswers(fleet: Fleet, unready: readonly UnreadyCopy[]): Promise<boolean> {
  const nodes = await listNodes(fleet.dependencies.registry)
  const excluded = new Set(unready.flatMap(({ member, problem }) => (problem === 'unreachable' ? [] : member.node)))
  const ready = nodes.filter(({ node }) => !excluded.has(node))
  const answered = await Promise.all(ready.map(({ address }) => answers(fleet, address)))
  return answered.filter(Boolean).length >= nodesForWrites(nodes.length)
}

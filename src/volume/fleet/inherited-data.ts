/** Lets the members of a branch copy the blocks that they read from its ancestors. */
import { VolumeError } from '../../protocol/errors.ts'
import type { GroupIndex, VolumeId } from '../../protocol/lsn.ts'
import { gather } from '../nodes/gather.ts'
import type { VolumeDependencies } from '../reading/volume-dependencies.ts'
import { readGroup } from '../records/registry-cells.ts'
import type { VolumeRecord } from '../records/volume-record.ts'
import { configureNode } from './volume-groups.ts'

async function copyOn(
  dependencies: VolumeDependencies,
  address: string,
  volume: VolumeId,
  group: GroupIndex,
): Promise<boolean> {
  try {
    return (await dependencies.client.call(address, 'materialise', { volume, group })).value.done
  } catch (error) {
    if (!(error instanceof VolumeError) || error.code !== 'UnknownSegment') throw error
    // The member was unreachable when the group was created.
    await configureNode(dependencies, volume, group, address)
    return false
  }
}

/**
 * Asks all full members of a group to copy what they inherit, as any of them may be the source of a later copy.
 * @returns whether all have done so
 * @throws VolumeError `KeyUnavailable`, which may last for any time
 */
export async function copyInherited(
  dependencies: VolumeDependencies,
  { id, placement }: VolumeRecord,
  group: GroupIndex,
): Promise<boolean> {
  const { record: config } = await readGroup(dependencies.registry, placement, group)
  const full = config.members.filter(({ kind }) => kind === 'full')
  const { answers, errors } = await gather(
    full,
    ({ address }) => copyOn(dependencies, address, id, group),
    () => false,
  )
  const locked = errors.find(({ code }) => code === 'KeyUnavailable')
  if (locked !== undefined) throw locked
  return answers.size === full.length && [...answers.values()].every((done) => done)
}

/**
 * Runs `copyInherited` for all groups of a branch that was detached. Members that joined while it was being detached
 * still read the parent, which must keep its pin until this returns true. Later ones are created without a parent.
 */
export async function copyAllInherited(dependencies: VolumeDependencies, branch: VolumeRecord): Promise<boolean> {
  const groups = [...branch.groups].filter(([, stage]) => stage === 'active')
  return (await Promise.all(groups.map(([group]) => copyInherited(dependencies, branch, group)))).every((done) => done)
}

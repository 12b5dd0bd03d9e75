/** Creates the protection groups of a volume, and configures their segments on nodes. */
import type { Ancestor } from '../../protocol/calls.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { type GroupConfig, type Member, newGroup, writeQuorum } from '../../protocol/group.ts'
import type { GroupIndex, VolumeId } from '../../protocol/lsn.ts'
import { isSatisfied } from '../../protocol/quorum.ts'
import { gather } from '../nodes/gather.ts'
import type { VolumeDependencies } from '../reading/volume-dependencies.ts'
import { ancestorOf, readAncestors } from '../records/ancestors.ts'
import { listNodes } from '../records/fleet-nodes.ts'
import { changeVolume, createGroup, readGroup, readVolume, type Versioned } from '../records/registry-cells.ts'
import { activateGroup, addGroup, checkLive } from '../records/volume-changes.ts'
import { type VolumeRecord, volumeState } from '../records/volume-record.ts'
import { readCopyCount } from './copy-count.ts'
import { chooseMembers } from './placement.ts'

/** Writes wait for a new group, so members behind a slow link are not waited for longer. */
const ALL_MEMBERS_MS_MAX = 1000

/** Reads the membership of a group, or creates it. A branch uses the memberships of the volume that it comes from. */
async function readOrCreateMembership(
  dependencies: VolumeDependencies,
  placement: VolumeId,
  group: GroupIndex,
): Promise<GroupConfig> {
  const { registry } = dependencies
  try {
    return (await readGroup(registry, placement, group)).record
  } catch (error) {
    if (!(error instanceof VolumeError) || error.code !== 'NotFound') throw error
  }
  const copies = await readCopyCount(registry)
  const config = newGroup(group, chooseMembers(await listNodes(registry), placement, group, copies))
  try {
    await createGroup(registry, placement, config)
    return config
  } catch (error) {
    // Another branch has created it meanwhile.
    if (!(error instanceof VolumeError) || error.code !== 'AlreadyExists') throw error
    return (await readGroup(registry, placement, group)).record
  }
}

/** The recipient of a configuration: a member, or a node that was one. */
export type NodeDisk = Pick<Member, 'address' | 'incarnation'>

/** Creates a member's segment, or updates its membership. */
export async function configureMember(
  dependencies: VolumeDependencies,
  volume: Versioned<VolumeRecord>,
  config: GroupConfig,
  member: NodeDisk,
  below: Ancestor | null,
  create: boolean,
): Promise<void> {
  const state = volumeState(volume.record, volume.version)
  await dependencies.client.signedCall(member.address, state, 'configure', {
    state,
    config,
    incarnation: member.incarnation,
    create,
    below,
  })
}

/** Runs `configureMember` for the node at an address, with the current state of the registry. */
export async function configureNode(
  dependencies: VolumeDependencies,
  id: VolumeId,
  group: GroupIndex,
  address: string,
): Promise<void> {
  const volume = await readVolume(dependencies.registry, id)
  checkLive(volume.record)
  const { record: config } = await readGroup(dependencies.registry, volume.record.placement, group)
  const below = ancestorOf(await readAncestors(dependencies.registry, volume.record), group)
  const members = config.members.filter((member) => member.address === address)
  for (const member of members) await configureMember(dependencies, volume, config, member, below, false)
}

/**
 * Creates a protection group: adds it to the volume's record, creates segments on a write quorum, and activates it.
 * Call it again after an error to continue.
 * @param epoch the writer's epoch, or the volume's if it has no writer
 * @throws VolumeError `Fenced`, `NoQuorum`
 */
export async function createVolumeGroup(
  dependencies: VolumeDependencies,
  id: VolumeId,
  epoch: number,
  group: GroupIndex,
): Promise<GroupConfig> {
  const { registry } = dependencies
  const volume = await changeVolume(registry, id, (record) => addGroup(record, epoch, group))
  const config = await readOrCreateMembership(dependencies, volume.record.placement, group)
  if (volume.record.groups.get(group) === 'active') return config
  const below = ancestorOf(await readAncestors(registry, volume.record), group)
  const quorum = writeQuorum(config)
  const indexes = config.members.map((_, index) => index)
  let isLate = false
  const late = dependencies.pause(ALL_MEMBERS_MS_MAX).then(() => {
    isLate = true
  })
  const { answers, errors } = await gather(
    indexes,
    (index) => configureMember(dependencies, volume, config, config.members[index] as Member, below, true),
    // All if possible: others start as suspect later, and must prove that they are complete.
    (some) => isLate && isSatisfied(quorum, (member) => some.has(member)),
    late,
  )
  if (!isSatisfied(quorum, (member) => answers.has(member))) {
    throw new VolumeError(
      'NoQuorum',
      `only ${answers.size} of ${indexes.length} nodes created a segment of group ${group}`,
      {
        cause: errors[0],
      },
    )
  }
  await changeVolume(registry, id, (record) => activateGroup(record, epoch, group))
  // Read again, as the membership may have changed meanwhile.
  return (await readGroup(registry, volume.record.placement, group)).record
}

/** Grows a volume without a writer. A writer changes the volume's record twice for each group, which takes too long for thousands. */
import { newGroup } from '../../src/protocol/group.ts'
import { groupIndex, type VolumeId } from '../../src/protocol/lsn.ts'
import { readCopyCount } from '../../src/volume/fleet/copy-count.ts'
import { chooseMembers } from '../../src/volume/fleet/placement.ts'
import { configureMember } from '../../src/volume/fleet/volume-groups.ts'
import type { VolumeDependencies } from '../../src/volume/reading/volume-dependencies.ts'
import { listNodes } from '../../src/volume/records/fleet-nodes.ts'
import { changeVolume, createGroup, readVolume } from '../../src/volume/records/registry-cells.ts'

const AT_ONCE = 8

/** Adds groups until the volume, which must have the first ones, has `count`. */
export async function addEmptyGroups(dependencies: VolumeDependencies, id: VolumeId, count: number): Promise<void> {
  const { registry } = dependencies
  const [volume, nodes, copies] = [
    await readVolume(registry, id),
    await listNodes(registry),
    await readCopyCount(registry),
  ]
  const groups = new Map(volume.record.groups)
  async function add(): Promise<void> {
    while (groups.size < count) {
      const group = groupIndex(groups.size)
      groups.set(group, 'active')
      const config = newGroup(group, chooseMembers(nodes, id, group, copies))
      await createGroup(registry, id, config)
      await Promise.all(
        config.members.map((member) => configureMember(dependencies, volume, config, member, null, true)),
      )
    }
  }
  await Promise.all(Array.from({ length: AT_ONCE }, add))
  await changeVolume(registry, id, (record) => ({ ...record, groups, geometryEpoch: record.geometryEpoch + 1 }))
}

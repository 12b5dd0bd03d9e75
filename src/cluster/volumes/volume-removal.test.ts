import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { put, writeDurably } from '../../../test/support/storage/blocks.ts'
import { LocalFleet, SMALL } from '../../../test/support/storage/local-fleet.ts'
import { volumeId, volumeName } from '../../protocol/lsn.ts'
import { changeVolume } from '../../volume/records/registry-cells.ts'
import { addGroup, markDeleting } from '../../volume/records/volume-changes.ts'
import { addPin } from '../../volume/records/volume-retention.ts'
import { removeOrphanedVolumes, removeVolume } from './volume-removal.ts'

const isUnknown = () => false

describe('deleting a volume', () => {
  it('makes its branches independent first, and does nothing when the volume does not exist', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const id = await volumes.create(SMALL)
    await writeDurably(await volumes.open(id), put(1, 1))
    await fleet.announced()
    const branch = await volumes.branch(id)
    for (let times = 0; times < 2; times++) await removeVolume(volumes, id)
    assert.deepEqual(await volumes.list(), [branch])
    assert.equal((await volumes.get(branch)).parent, null)
  })

  it('fails while a branch that is being created needs it', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const id = await volumes.create(SMALL)
    const pin = { id: volumeName(volumeId(77)), kind: 'branch', lsn: (await volumes.get(id)).base } as const
    await changeVolume(fleet.registry, id, (volume) => addPin(volume, pin))
    await assert.rejects(removeVolume(volumes, id), { code: 'NotFound' })
    assert.deepEqual(await volumes.list(), [id])
  })

  it('is possible when one of its groups has no members yet, as its writer was killed', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const id = await volumes.create(SMALL)
    await changeVolume(fleet.registry, id, (volume) => addGroup(volume, volume.epoch, 3 as never))
    await removeVolume(volumes, id)
    assert.deepEqual(await volumes.list(), [])
    for (const { node } of fleet.nodes.values()) assert.equal(node.table.volumes.size, 0)
  })
})

describe('volumes that belong to no cluster', () => {
  it('are deleted when their deletion had begun, and kept otherwise', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const [own, other, dying] = [await volumes.create(SMALL), await volumes.create(SMALL), await volumes.create(SMALL)]
    await changeVolume(fleet.registry, dying, markDeleting)
    const messages = await removeOrphanedVolumes(volumes, (id) => id === own)
    assert.deepEqual((await volumes.list()).sort(), [own, other].sort())
    assert.deepEqual(
      [...messages].sort(),
      [
        `volume ${volumeName(dying)}, whose deletion had been interrupted, was deleted`,
        `volume ${volumeName(other)} belongs to no cluster and is kept: borealis volume mount ${volumeName(other)} DIRECTORY shows its files`,
      ].sort(),
    )
    assert.deepEqual(await removeOrphanedVolumes(volumes, (id) => id === own || id === other), [])
  })

  it('are deleted later when a node does not answer', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const dying = await volumes.create(SMALL)
    await changeVolume(fleet.registry, dying, markDeleting)
    fleet.node('a1').kill()
    assert.match((await removeOrphanedVolumes(volumes, isUnknown))[0] ?? '', /cannot be deleted yet: not all nodes/)
    fleet.node('a1').start()
    await removeOrphanedVolumes(volumes, isUnknown)
    assert.deepEqual(await volumes.list(), [])
  })
})

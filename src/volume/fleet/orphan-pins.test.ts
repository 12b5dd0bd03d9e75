import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryRegistry } from '../../../test/support/fakes/memory-registry.ts'
import { lsn, volumeId, volumeName } from '../../protocol/lsn.ts'
import type { VolumeDependencies } from '../reading/volume-dependencies.ts'
import { changeVolume, createVolume, readVolume } from '../records/registry-cells.ts'
import { newBranch, newVolume } from '../records/volume-record.ts'
import { addPin } from '../records/volume-retention.ts'
import { FleetRecords } from './fleet-records.ts'
import { OrphanPins } from './orphan-pins.ts'

const PARENT = volumeId(1)
const BRANCH = volumeId(2)
const LOST = volumeId(3)

describe('pins of missing branches', () => {
  it('are removed after a minute; other pins stay', async () => {
    const registry = new MemoryRegistry()
    let nowMs = 0
    const dependencies = {
      registry,
      clock: { now: () => nowMs, wallClock: () => nowMs },
    } as unknown as VolumeDependencies
    await createVolume(registry, newVolume(PARENT, 256, 64))
    for (const id of [volumeName(BRANCH), volumeName(LOST)]) {
      await changeVolume(registry, PARENT, (volume) => addPin(volume, { id, kind: 'branch', lsn: lsn(5) }))
    }
    await changeVolume(registry, PARENT, (volume) => addPin(volume, { id: 'mine', kind: 'pin', lsn: lsn(5) }))
    await createVolume(registry, newBranch(BRANCH, (await readVolume(registry, PARENT)).record, lsn(5)))
    const orphans = new OrphanPins(dependencies, new FleetRecords(dependencies))
    const pins = async () => (await readVolume(registry, PARENT)).record.pins.map(({ id }) => id)

    assert.equal(await orphans.remove(), 0)
    nowMs = 59_000
    assert.equal(await orphans.remove(), 0)
    assert.deepEqual(await pins(), [volumeName(BRANCH), volumeName(LOST), 'mine'])
    nowMs = 61_000
    assert.equal(await orphans.remove(), 1)
    assert.deepEqual(await pins(), [volumeName(BRANCH), 'mine'])
  })
})

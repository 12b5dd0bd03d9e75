import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { removeVolume } from '../../../src/cluster/volumes/volume-removal.ts'
import { createArchiveTable } from '../../../src/jobs/snapshots/archive-records.ts'
import { createSnapshotTable } from '../../../src/jobs/snapshots/snapshot-records.ts'
import { type VolumeId, volumeId } from '../../../src/protocol/lsn.ts'
import { decodeAppend } from '../../../src/protocol/message.ts'
import { ControlStore } from '../../../src/records/clusters/control-store.ts'
import { createEventTable } from '../../../src/records/events/event-log.ts'
import { recoverClusters } from '../../../src/region/hosts/recover-clusters.ts'
import { SurvivingVolumes } from '../../../src/region/hosts/recover-volumes.ts'
import { FleetHealth } from '../../../src/volume/fleet/fleet-health.ts'
import { removeNode } from '../../../src/volume/records/fleet-nodes.ts'
import { clusterRecord } from '../../support/fakes/cluster-records.ts'
import { openNew, put, valuesIn, writeDurably } from '../../support/storage/blocks.ts'
import { type Drop, isAppend, isolated, LocalFleet, SMALL } from '../../support/storage/local-fleet.ts'

/** A block in each of two protection groups. */
const [FIRST, SECOND] = [1, SMALL.blocksPerGroup + 1]
const BLOCKS = [FIRST, SECOND]
const BRANCH = volumeId(99)

/** Zone c gets neither the log of the second group nor gossip. */
const missesSecondGroup: Drop = ({ from, to, type, body }) =>
  /^c\d/.test(to) && (/^[ab]/.test(from) || (isAppend(type) && decodeAppend(body).group === 1))

/** All processes end, and only zone c starts again. */
async function loseOtherZones(fleet: LocalFleet): Promise<SurvivingVolumes> {
  for (const node of fleet.nodes.values()) node.kill()
  for (const node of [...fleet.zone('a'), ...fleet.zone('b')]) await removeNode(fleet.registry, node.name)
  fleet.drop = undefined
  for (const node of fleet.zone('c')) node.start()
  const nodes = fleet.zone('c').map(({ node }) => node)
  return SurvivingVolumes.examine(fleet.registry, nodes)
}

function found(volumes: SurvivingVolumes, id: VolumeId) {
  const finding = volumes.findings.get(id)
  assert(finding !== undefined && finding.is !== 'lost', JSON.stringify(finding))
  return finding
}

async function flushZone(fleet: LocalFleet): Promise<void> {
  await fleet.announced()
  const nodes = fleet.zone('c').map(({ node }) => node)
  const full = nodes.flatMap((node) => [...node.table.all()].flatMap((of) => (of.kind === 'full' ? { node, of } : [])))
  for (const { node, of } of full) node.work.requestFlush(of)
  await fleet.until('all is in layers', () => full.every(({ of }) => of.memory.bytes === 0))
}

/** Adds two zones, rebuilds six copies, and loses the survivor. */
async function moveToNewZones(fleet: LocalFleet): Promise<void> {
  for (const name of ['a3', 'a4', 'b3', 'b4']) await fleet.addNode(name, name.charAt(0))
  const { dependencies, membership } = fleet.client()
  const health = new FleetHealth(dependencies, membership)
  assert.deepEqual((await health.heal()).failures, [])
  await fleet.until('all copies are ready', async () => (await health.check()).unready.length === 0)
  for (const { config } of await membership.listGroups()) assert.equal(config.members.length, 6)
  for (const node of fleet.zone('c')) node.kill()
}

describe('a forced recovery from one zone', () => {
  it('ends where the zone was cut off, names the last time before, and gets six copies again', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const { volume: id } = writer.volume
    await writeDurably(writer, put(FIRST, 1), put(SECOND, 1))
    const acknowledgedMs = fleet.wallClockMs
    await fleet.pass(1100)
    const end = await writeDurably(writer, put(FIRST, 2), put(SECOND, 2))
    await fleet.announced()
    const cutMs = fleet.wallClockMs
    fleet.drop = isolated('c1', 'c2')
    await writeDurably(writer, put(FIRST, 3), put(SECOND, 3))
    writer.close()
    const finding = found(await loseOtherZones(fleet), id)
    assert.deepEqual([finding.is, finding.end], ['intact', end])
    assert(finding.timeMs !== undefined && acknowledgedMs <= finding.timeMs && finding.timeMs <= cutMs)
    const next = await fleet.client().volumes.open(id)
    assert.deepEqual([next.vdl, await valuesIn(next, BLOCKS)], [end, [2, 2]])
    await writeDurably(next, put(FIRST, 4))
    await moveToNewZones(fleet)
    next.close()
    assert.deepEqual(await valuesIn(await fleet.client().volumes.open(id), BLOCKS), [4, 2])
  })

  for (const where of ['its log', 'layers'])
    it(`ends before the first change that a group has missed, although another has later ones in ${where}`, async () => {
      using fleet = await LocalFleet.start()
      const writer = await openNew(fleet)
      const { volume: id } = writer.volume
      const end = await writeDurably(writer, put(FIRST, 1), put(SECOND, 1))
      await fleet.announced()
      fleet.drop = missesSecondGroup
      await writeDurably(writer, put(FIRST, 2), put(SECOND, 2))
      await writeDurably(writer, put(FIRST, 3))
      await (where === 'layers' ? flushZone(fleet) : fleet.announced())
      writer.close()
      const volumes = await loseOtherZones(fleet)
      assert.equal(found(volumes, id).is, 'behind')
      assert.equal(found(volumes, id).end, end)
      await volumes.branch(id, BRANCH, 'key')
      await volumes.retire(id)
      const client = fleet.client()
      await new FleetHealth(client.dependencies, client.membership).check()
      const next = await client.volumes.open(BRANCH)
      assert.deepEqual(await valuesIn(next, BLOCKS), [1, 1])
      await writeDurably(next, put(FIRST, 4))
      await moveToNewZones(fleet)
      for (const node of fleet.zone('c')) node.start()
      await removeVolume(client.volumes, id)
      next.close()
      assert.deepEqual(await valuesIn(await client.volumes.open(BRANCH), BLOCKS), [4, 1])
    })

  it('knows from its marks that an idle group is complete, after the log of the other was flushed', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const { volume: id } = writer.volume
    await writeDurably(writer, put(FIRST, 1), put(SECOND, 1))
    await flushZone(fleet)
    await writeDurably(writer, put(FIRST, 2))
    await flushZone(fleet)
    for (const { node } of fleet.zone('c')) node.saveMarks()
    const end = await writeDurably(writer, put(FIRST, 3))
    await fleet.announced()
    writer.close()
    const finding = found(await loseOtherZones(fleet), id)
    assert.deepEqual([finding.is, finding.end], ['intact', end])
  })

  it('marks no LSN that one of the groups lacks', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const { volume: id } = writer.volume
    const end = await writeDurably(writer, put(FIRST, 1), put(SECOND, 1))
    await fleet.announced()
    fleet.drop = missesSecondGroup
    await writeDurably(writer, put(FIRST, 2), put(SECOND, 2))
    await flushZone(fleet)
    for (const { node } of fleet.zone('c')) node.saveMarks()
    writer.close()
    assert.equal(found(await loseOtherZones(fleet), id).end, end)
  })

  it('keeps an earlier clone, and loses a clone and a volume that the zone has missed', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    const { volume: id } = writer.volume
    const early = await client.volumes.branch(id, await writeDurably(writer, put(FIRST, 1)))
    await fleet.announced()
    fleet.drop = isolated('c1', 'c2')
    const late = await client.volumes.branch(id, await writeDurably(writer, put(FIRST, 2)))
    const missed = await client.volumes.create(SMALL)
    client.close()
    const volumes = await loseOtherZones(fleet)
    const states = [id, early, late, missed].map((each) => volumes.findings.get(each)?.is)
    assert.deepEqual(states, ['behind', 'intact', 'lost', 'lost'])
    const next = fleet.client()
    await new FleetHealth(next.dependencies, next.membership).check()
    assert.deepEqual(await valuesIn(await next.volumes.open(early), BLOCKS), [1, 0])
  })

  it('asks to give up a lost cluster, but not that of a backup verification', async (context) => {
    using fleet = await LocalFleet.start()
    const store = ControlStore.open(':memory:')
    context.after(() => store.close())
    for (const create of [createArchiveTable, createSnapshotTable, createEventTable]) create(store.database)
    for (const fields of [{ name: 'demo' }, { name: 'verify-a', isTemporary: true }] as const) {
      const volume = await fleet.client().volumes.create(SMALL)
      store.putCluster(clusterRecord({ ...fields, resourceId: fields.name, volume, writer: null }))
    }
    const records = { store, region: 'here', account: '111122223333', host: 'host-3', nowMs: 0 }
    const { notes, lost } = await recoverClusters(records, fleet.registry, [])
    assert.deepEqual([lost, notes.length, store.cluster('verify-a')?.stage], [['demo'], 1, 'deleting'])
  })

  it('does not use a copy that may have lost log', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    await writeDurably(writer, put(FIRST, 1))
    writer.close()
    for (const { node } of fleet.zone('c')) for (const segment of node.table.all()) segment.markSuspect()
    assert.equal((await loseOtherZones(fleet)).findings.get(writer.volume.volume)?.is, 'lost')
  })
})

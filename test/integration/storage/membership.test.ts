import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { GroupConfig } from '../../../src/protocol/group.ts'
import { groupIndex, nodeId, type VolumeId } from '../../../src/protocol/lsn.ts'
import { FleetHealth } from '../../../src/volume/fleet/fleet-health.ts'
import { chooseMembers } from '../../../src/volume/fleet/placement.ts'
import { createVolumeGroup } from '../../../src/volume/fleet/volume-groups.ts'
import { checkVolume } from '../../../src/volume/reading/volume-check.ts'
import { listNodes, setNodeState } from '../../../src/volume/records/fleet-nodes.ts'
import { readGroup } from '../../../src/volume/records/registry-cells.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { fullNodes, hasCode, openNew, put, valueIn, valuesIn, writeDurably } from '../../support/storage/blocks.ts'
import { isolated, type LocalClient, LocalFleet } from '../../support/storage/local-fleet.ts'

const idOf = (writer: VolumeWriter): VolumeId => writer.volume.volume

async function groupOf(client: LocalClient, writer: VolumeWriter, group = 0): Promise<GroupConfig> {
  return (await readGroup(client.dependencies.registry, idOf(writer), groupIndex(group))).record
}

const namesOf = (config: GroupConfig): string[] => config.members.map(({ node }) => String(node)).sort()

/** Writes until `work` is done. @returns its result, and the last value written */
async function writingDuring<T>(
  fleet: LocalFleet,
  writer: VolumeWriter,
  work: Promise<T>,
): Promise<{ result: T; value: number }> {
  let state: 'writing' | 'done' = 'writing'
  let value = 0
  const writing = (async () => {
    while (state === 'writing') {
      await writeDurably(writer, put(5, ++value % 251), put(69, value % 251))
      await fleet.pass(5)
    }
  })()
  const result = await work.finally(() => {
    state = 'done'
  })
  await writing
  return { result, value: value % 251 }
}

async function copiesAgree(client: LocalClient, writer: VolumeWriter): Promise<void> {
  const { differences, missing } = await checkVolume(client.dependencies, idOf(writer))
  assert.deepEqual({ differences, missing }, { differences: [], missing: [] })
}

describe('replacing a node', () => {
  it('does not wait for regular gossip of remaining members that are behind', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3, node: { gossipMs: 3_600_000 } })
    const writer = await openNew(fleet)
    await writeDurably(writer, put(1, 1))
    const [leaving = '', ...behind] = fullNodes(writer)
    for (const name of behind) fleet.node(name).kill()
    await writeDurably(writer, put(1, 2))
    await fleet.announced()
    writer.close()
    for (const name of behind) fleet.node(name).start()
    let isReplaced = false
    void fleet
      .client()
      .membership.replaceNode(nodeId(leaving))
      .then(() => {
        isReplaced = true
      })
    await fleet.until('the node is replaced', () => isReplaced)
  })

  it('moves each of its segments to another node of the zone during writes', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    for (let block = 0; block < 64; block++) await writer.write([put(block, block + 1), put(block + 64, block + 1)])
    await writer.sync()
    await fleet.announced()
    const branch = await client.volumes.open(await client.volumes.branch(idOf(writer)))
    await writeDurably(branch, put(0, 200))
    const [lost = ''] = fullNodes(writer)
    fleet.node(lost).kill()
    const { result, value } = await writingDuring(fleet, writer, fleet.client().membership.replaceNode(nodeId(lost)))
    assert.ok(result >= 1)
    for (const group of [0, 1]) {
      const config = await groupOf(client, writer, group)
      assert.ok(!namesOf(config).includes(lost))
      assert.equal(config.sets.length, 1)
    }
    assert.deepEqual(await valuesIn(writer, [5, 69, 6, 70]), [value, value, 7, 7])
    await writeDurably(branch, put(1, 201))
    assert.deepEqual(await valuesIn(branch, [0, 1, 2, 5]), [200, 201, 3, 6])
    await fleet.announced()
    await copiesAgree(client, writer)
    await copiesAgree(client, branch)
  })

  it('by itself with an empty disk makes it a new member', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    for (let block = 0; block < 30; block++) await writeDurably(writer, put(block, block + 1))
    const [lost = ''] = fullNodes(writer)
    const node = fleet.node(lost)
    node.format()
    await fleet.register(node)
    await writeDurably(writer, put(0, 99))
    const place = { placement: idOf(writer), group: groupIndex(0) }
    const config = await client.membership.replace(place, new Map([[nodeId(lost), undefined]]))
    assert.ok(config.members.some(({ incarnation }) => incarnation === node.node.incarnation))
    for (const name of fullNodes(writer)) if (name !== lost) fleet.node(name).kill()
    const view = await fleet.client().volumes.view(idOf(writer), writer.vdl)
    assert.deepEqual(await valuesIn(view, [0, 1, 29]), [99, 2, 30])
  })

  it('while it is down makes it delete its segments when it returns', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    const [away = ''] = fullNodes(writer)
    fleet.node(away).kill()
    await client.membership.replaceNode(nodeId(away))
    fleet.node(away).start()
    await writeDurably(writer, put(1, 2))
    await fleet.pass(2_000)
    await writeDurably(writer, put(1, 3))
    assert.equal(await valueIn(writer, 1), 3)
    assert.ok(!writer.replication.groups.get(groupIndex(0))?.config.members.some(({ node }) => node === away))
  })
})

describe('a membership change', () => {
  it('can be rolled back without a trace', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    const before = await groupOf(client, writer)
    const [name = ''] = fullNodes(writer)
    const place = { placement: idOf(writer), group: groupIndex(0) }
    const joint = await client.membership.begin(place, new Map([[nodeId(name), undefined]]))
    assert.equal(joint.members.length, 7)
    await writeDurably(writer, put(1, 2))
    const back = await fleet.client().membership.rollBack(place)
    assert.deepEqual([namesOf(back), back.epoch], [namesOf(before), 3])
    await writeDurably(writer, put(1, 3))
    assert.equal(await valueIn(writer, 1), 3)
    await fleet.pass(200)
    const holders = [...fleet.nodes.values()].filter(({ node }) => node.table.get(idOf(writer), groupIndex(0)))
    assert.deepEqual(holders.map(({ name: holder }) => holder).sort(), namesOf(before))
    assert.deepEqual(await client.membership.rollBack(place), back, 'a second rollback changes nothing')
  })

  it('can be completed by another process than the one that started it', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const writer = await openNew(fleet)
    await writeDurably(writer, put(1, 1))
    const [name = ''] = fullNodes(writer)
    const place = { placement: idOf(writer), group: groupIndex(0) }
    const first = fleet.client()
    await first.membership.begin(place, new Map([[nodeId(name), undefined]]))
    first.close()
    const second = fleet.client()
    const { result, value } = await writingDuring(fleet, writer, second.membership.complete(place))
    assert.ok(!namesOf(result).includes(name))
    assert.deepEqual(await second.membership.complete(place), result)
    assert.equal(await valueIn(writer, 5), value)
  })

  it('is not completed while the new member is empty, and can still be rolled back', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    const before = await groupOf(client, writer)
    const [name = ''] = fullNodes(writer)
    const spare = fleet.zone(fleet.node(name).zone).find((node) => !namesOf(before).includes(node.name))?.name ?? ''
    fleet.drop = isolated(spare)
    const place = { placement: idOf(writer), group: groupIndex(0) }
    const replacing = client.membership.replace(place, new Map([[nodeId(name), undefined]]), 3_000)
    await assert.rejects(replacing, hasCode('TimedOut'))
    assert.equal((await groupOf(client, writer)).sets.length, 2)
    await writeDurably(writer, put(1, 2))
    await client.membership.rollBack(place)
    await writeDurably(writer, put(1, 3))
    assert.deepEqual(namesOf(await groupOf(client, writer)), namesOf(before))
  })

  it('restores a group that lost a zone and one more node: reads continue meanwhile, and writes afterwards', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 4 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    for (let block = 0; block < 20; block++) await writeDurably(writer, put(block, block + 1))
    const config = await groupOf(client, writer)
    const lost = config.members.filter(({ zone }) => zone === 'a')
    const oneMore = config.members.find(({ zone, kind }) => zone === 'b' && kind === 'full')
    if (oneMore !== undefined) lost.push(oneMore)
    for (const { node } of lost) fleet.node(node).kill()
    const write = writer.write([put(1, 99)])
    await write
    const sync = writer.sync()
    assert.equal(await valueIn(writer, 2), 3)
    const place = { placement: idOf(writer), group: groupIndex(0) }
    await client.membership.replace(place, new Map(lost.map(({ node }) => [node, undefined])))
    await sync
    assert.deepEqual(await valuesIn(writer, [1, 2, 19]), [99, 3, 20])
    await fleet.announced()
    await copiesAgree(client, writer)
  })

  it('is refused for a node that is not a member, without a replacement, and during another change', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const { membership } = client
    const writer = await openNew(fleet, client)
    const before = await groupOf(client, writer)
    const place = { placement: idOf(writer), group: groupIndex(0) }
    const one = (name: string) => new Map([[nodeId(name), undefined]])
    await assert.rejects(membership.replace(place, one('nobody')), hasCode('NotFound'))
    await assert.rejects(membership.replace(place, one('a1')), hasCode('NoQuorum'))
    await assert.rejects(membership.replace({ ...place, group: groupIndex(7) }, one('a1')), hasCode('NotFound'))
    const spare = await fleet.addNode('a3', 'a')
    await setNodeState(fleet.registry, 'a3', 'draining')
    await assert.rejects(membership.replace(place, one('a1')), hasCode('NoQuorum'))
    assert.deepEqual(await groupOf(client, writer), before)
    await fleet.register(spare)
    await fleet.addNode('a4', 'a')
    await membership.begin(place, one('a1'))
    await assert.rejects(membership.begin(place, one('a2')), hasCode('Conflict'))
    await assert.rejects(setNodeState(fleet.registry, 'nobody', 'ready'), hasCode('NotFound'))
  })
})

describe('self-healing', () => {
  it('replaces a node that has been down for a long time, but not one that restarts', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    for (let block = 0; block < 10; block++) await writeDurably(writer, put(block, block + 1))
    const health = new FleetHealth(client.dependencies, client.membership)
    const [name = ''] = fullNodes(writer)
    assert.deepEqual(await health.heal().then(({ lost, healed, failures }) => [lost, healed, failures]), [[], 0, []])
    fleet.node(name).kill()
    await fleet.pass(8_000)
    assert.deepEqual((await health.heal()).lost, [])
    await fleet.pass(3_000)
    const report = await health.heal()
    assert.deepEqual([report.lost, report.healed, report.failures], [[name], 1, []])
    assert.ok(!namesOf(await groupOf(client, writer)).includes(name))
    await writeDurably(writer, put(0, 50))
    assert.deepEqual(await valuesIn(writer, [0, 9]), [50, 10])
  })

  it('keeps the segments of a node in maintenance mode, until that ends', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    const [name = ''] = fullNodes(writer)
    const inMaintenance = new Set([name])
    const isInMaintenance = ({ node }: { readonly node: string }): boolean => inMaintenance.has(node)
    const health = new FleetHealth(client.dependencies, client.membership, { isInMaintenance })
    const heal = () => health.heal().then(({ lost, healed }) => [lost, healed])
    await heal()
    fleet.node(name).kill()
    await fleet.pass(11_000)
    assert.deepEqual(await heal(), [[], 0])
    inMaintenance.clear()
    assert.deepEqual(await heal(), [[name], 1])
    assert.ok(!namesOf(await groupOf(client, writer)).includes(name))
  })

  it('lets a node that was replaced while it was away delete its segments', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    const [name = ''] = fullNodes(writer)
    fleet.node(name).kill()
    await client.membership.replaceNode(nodeId(name))
    writer.close()
    fleet.node(name).start()
    await new FleetHealth(client.dependencies, client.membership).heal()
    assert.equal(fleet.node(name).node.table.get(idOf(writer), groupIndex(0)), undefined)
  })

  it('repairs a group that cannot be created because its members are lost', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 4 })
    const { dependencies, membership, volumes } = fleet.client()
    const id = await volumes.create()
    const group = groupIndex(1)
    const members = chooseMembers(await listNodes(fleet.registry), id, group, 6)
    for (const { node } of members.slice(0, 3)) fleet.node(node).kill()
    await assert.rejects(createVolumeGroup(dependencies, id, 0, group), hasCode('NoQuorum'))
    const health = new FleetHealth(dependencies, membership)
    await health.heal()
    await fleet.pass(11_000)
    await health.heal()
    const config = await createVolumeGroup(dependencies, id, 0, group)
    assert(config.members.every(({ node }) => fleet.node(node).isUp))
  })

  it('moves a group that only a deleted branch had, as its parent may grow into it', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 4 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    await fleet.announced()
    const branch = await client.volumes.branch(idOf(writer))
    const old = namesOf(await createVolumeGroup(client.dependencies, branch, 0, groupIndex(1)))
    await client.volumes.delete(branch)
    for (const node of old) await setNodeState(fleet.registry, node, 'draining')
    await new FleetHealth(client.dependencies, client.membership).heal()
    for (const node of old) fleet.node(node).kill()
    await writeDurably(writer, put(69, 2))
    assert.deepEqual(await valuesIn(writer, [1, 69]), [1, 2])
  })

  it('completes interrupted membership changes, and rolls back those that cannot be completed', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    const before = await groupOf(client, writer)
    const [name = ''] = fullNodes(writer)
    const place = { placement: idOf(writer), group: groupIndex(0) }
    const joint = await client.membership.begin(place, new Map([[nodeId(name), undefined]]))
    const fresh = namesOf(joint).find((node) => !namesOf(before).includes(node)) ?? ''
    fleet.node(fresh).kill()
    const health = new FleetHealth(client.dependencies, client.membership, { changeMsMax: 2_000 })
    await health.heal()
    await fleet.pass(11_000)
    await health.heal()
    assert.deepEqual(namesOf(await groupOf(client, writer)), namesOf(before))
    await writeDurably(writer, put(1, 2))
    assert.equal(await valueIn(writer, 1), 2)
  })
})

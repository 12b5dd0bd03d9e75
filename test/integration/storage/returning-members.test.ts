/** A node that has missed its removal from a group still has a segment when it joins again, but lacks the log since then. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { beginChangeTo } from '../../../src/protocol/group.ts'
import { groupIndex } from '../../../src/protocol/lsn.ts'
import { copyAllInherited } from '../../../src/volume/fleet/inherited-data.ts'
import { findDurableLsn } from '../../../src/volume/reading/volume-view.ts'
import { changeGroup, changeVolume, readGroup } from '../../../src/volume/records/registry-cells.ts'
import { detachParent } from '../../../src/volume/records/volume-changes.ts'
import { hasCode, openNew, put, valueIn, writeDurably } from '../../support/storage/blocks.ts'
import { segmentOn } from '../../support/storage/damaged-copies.ts'
import { isolated, LocalFleet } from '../../support/storage/local-fleet.ts'

/** Three copies become one, unnoticed by the other two. It gets a write, and the registry names all three again. */
async function withReturningMembers(fleet: LocalFleet) {
  const client = fleet.client()
  const writer = await openNew(fleet, client)
  const id = writer.volume.volume
  const place = { placement: id, group: groupIndex(0) }
  await writeDurably(writer, put(1, 1))
  await fleet.announced()
  const { members } = (await readGroup(fleet.registry, id, place.group)).record
  const only = members.filter(({ node }) => node === 'a1')
  await client.membership.rearrange(place, () => only)
  fleet.drop = ({ to, body }) => to !== 'a1' && Buffer.from(body).includes('"sets":[[0]]')
  await client.membership.complete(place)
  await writeDurably(writer, put(1, 2))
  await fleet.announced()
  client.close()
  fleet.drop = undefined
  const { record: joint } = await changeGroup(fleet.registry, id, place.group, (one) => beginChangeTo(one, members))
  const returning = ['b1', 'c1'].map((name) => segmentOn(fleet.node(name), writer))
  for (const { state, scl } of returning) assert.ok(state === 'active' && scl < writer.vdl)
  return { id, place, joint, returning, vdl: writer.vdl }
}

const THREE = { nodesPerZone: 1, copies: 3 } as const

describe('former members that return to a group', () => {
  it('do not decide where an opening ends the log', async () => {
    using fleet = await LocalFleet.start(THREE)
    const { id } = await withReturningMembers(fleet)
    fleet.drop = isolated('a1')
    await assert.rejects(fleet.client().volumes.open(id), hasCode('NoQuorum'))
    fleet.drop = undefined
    assert.equal(await valueIn(await fleet.client().volumes.open(id), 1), 2)
  })

  it('do not decide which LSN is durable', async () => {
    using fleet = await LocalFleet.start(THREE)
    const { id, vdl } = await withReturningMembers(fleet)
    const { dependencies, volumes } = fleet.client()
    const call = dependencies.client.call.bind(dependencies.client)
    dependencies.client.call = async (address, ...rest) => {
      if (address === 'a1') await dependencies.pause(100)
      return call(address, ...rest)
    }
    assert.equal(await findDurableLsn(dependencies, await volumes.get(id)), vdl)
  })

  it('are suspect until they have the log that they missed', async () => {
    using fleet = await LocalFleet.start(THREE)
    const { place, joint, returning, vdl } = await withReturningMembers(fleet)
    const { membership } = fleet.client()
    fleet.drop = isolated('a1')
    await membership.configureMembers(place, joint, joint.members)
    await fleet.pass(5_000)
    for (const { state } of returning) assert.equal(state, 'suspect')
    fleet.drop = undefined
    await membership.complete(place)
    for (const { state, scl } of returning) assert.deepEqual([state, scl], ['active', vdl])
  })

  it('copy the inherited blocks of a branch that was detached without them', async () => {
    using fleet = await LocalFleet.start(THREE)
    const client = fleet.client()
    const { volumes, membership } = client
    const parent = await openNew(fleet, client)
    const place = { placement: parent.volume.volume, group: groupIndex(0) }
    await writeDurably(parent, put(1, 1))
    const branch = await volumes.open(await volumes.branch(place.placement, parent.vdl))
    await writeDurably(branch, put(2, 2))
    await fleet.announced()
    const { members } = (await readGroup(fleet.registry, place.placement, place.group)).record
    await membership.rearrange(place, () => members.filter(({ node }) => node === 'a1'))
    fleet.drop = ({ to, body }) => to !== 'a1' && Buffer.from(body).includes('"sets":[[0]]')
    await membership.complete(place)
    await volumes.detach(branch.volume.volume)
    fleet.drop = undefined
    const returning = ['b1', 'c1'].map((name) => segmentOn(fleet.node(name), branch))
    for (const { below } of returning) assert.notEqual(below, null)

    await changeGroup(fleet.registry, place.placement, place.group, (one) => beginChangeTo(one, members))
    await membership.complete(place)
    for (const { state, below } of returning) assert.deepEqual([state, below], ['active', null])
  })
})

it('the only copy of a branch can move although it has joined during the detach', async () => {
  using fleet = await LocalFleet.start({ zones: ['a'], copies: 1 })
  const client = fleet.client()
  const { volumes, membership, dependencies } = client
  const parent = await openNew(fleet, client)
  const place = { placement: parent.volume.volume, group: groupIndex(0) }
  await writeDurably(parent, put(1, 1))
  const branch = await volumes.open(await volumes.branch(place.placement, parent.vdl))
  await writeDurably(branch, put(2, 2))
  await fleet.announced()
  const { node } = (await readGroup(fleet.registry, place.placement, place.group)).record.members[0]!
  const { record } = await changeVolume(fleet.registry, branch.volume.volume, detachParent)
  await membership.begin(place, new Map([[node, undefined]]))
  await fleet.pass(1000)
  assert.equal(segmentOn(fleet.node(node), branch).state, 'rebuilding')

  await copyAllInherited(dependencies, record)
  await membership.complete(place)
  await writeDurably(branch, put(3, 3))
  const next = await fleet.client().volumes.open(branch.volume.volume)
  assert.deepEqual([await valueIn(next, 1), await valueIn(next, 2), await valueIn(next, 3)], [1, 2, 3])
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { groupIndex, nodeId, volumeName } from '../../../src/protocol/lsn.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import { fullNodes, hasCode, openNew, put, valueIn, writeDurably } from '../../support/storage/blocks.ts'
import { LocalFleet } from '../../support/storage/local-fleet.ts'

describe('a membership change while the volume is opened', () => {
  it('makes the remaining members refuse older epochs, even if the opening was interrupted after claiming its epoch', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    const id = writer.volume.volume
    await writeDurably(writer, put(1, 1))
    const place = { placement: id, group: groupIndex(0) }
    const [name = ''] = fullNodes(writer)
    const opener = fleet.client()
    fleet.drop = ({ from, type }) => from === opener.name && type === MessageType.CALL
    opener.volumes.open(id).catch(() => undefined)
    await fleet.until(
      'the opening has claimed an epoch',
      async () => (await client.volumes.get(id)).epoch > writer.volume.epoch,
    )
    opener.close()
    fleet.drop = undefined
    const config = await client.membership.replace(place, new Map([[nodeId(name), undefined]]), 20_000)
    assert.equal(config.sets.length, 1)
    const epochs = await Promise.all(
      config.members.map(
        async ({ address }) => (await client.dependencies.client.call(address, 'head', { volume: id })).value.epoch,
      ),
    )
    assert.ok(epochs.filter((epoch) => epoch > writer.volume.epoch).length >= 3, `${epochs}`)
    assert.equal(await valueIn(await fleet.client().volumes.open(id), 1), 1)
  })

  it('keeps acknowledged log when a member that was behind at its first answer becomes the only copy', async () => {
    using fleet = await LocalFleet.start({ copies: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    const id = writer.volume.volume
    await writeDurably(writer, put(1, 1))
    await fleet.announced()
    const [behind] = fullNodes(writer)
    const opener = fleet.client()
    fleet.drop = ({ from, to }) => (from === opener.name) !== (to === behind)
    await writeDurably(writer, put(1, 2))
    const opening = opener.volumes.open(id)
    await fleet.pass(100)

    fleet.drop = ({ from }) => from === opener.name
    const place = { placement: id, group: groupIndex(0) }
    await client.membership.rearrange(place, ({ members }) => members.filter(({ address }) => address === behind))
    await client.membership.complete(place, 20_000)
    await fleet.pass(5_000)
    fleet.drop = undefined
    assert.equal(await valueIn(await opening, 1), 2)
  })

  it('gets a new epoch at most once from each branch that is opened at the same time', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    await fleet.announced()
    const root = writer.volume.volume
    const place = { placement: root, group: groupIndex(0) }
    const branches = []
    for (let i = 0; i < 4; i++) {
      const branch = await client.volumes.open(await client.volumes.branch(root))
      await writeDurably(branch, put(2, i))
      branches.push(branch.volume.volume)
    }
    await fleet.announced()
    const [name = ''] = fullNodes(writer)
    const joint = await client.membership.begin(place, new Map([[nodeId(name), undefined]]))
    // With a read quorum but no write quorum, openings continue to ask.
    const away = joint.members.slice(0, 6).filter(({ kind }) => kind === 'tail')
    for (const { node } of away) fleet.node(node).kill()
    const [, other] = joint.members.slice(0, 6).filter(({ kind }) => kind === 'full')
    fleet.node(other?.node ?? '').kill()
    const openings = branches.map((id) => fleet.client().volumes.open(id))
    await fleet.pass(5_000)
    const { epoch } = JSON.parse((await fleet.registry.get(`group/${volumeName(root)}/0`))?.value ?? '{}')
    assert.ok(epoch - joint.epoch <= branches.length, `${epoch - joint.epoch} epochs more`)
    for (const each of [...away, other]) if (each !== undefined) fleet.node(each.node).start()
    const opened = await Promise.all(openings)
    assert.deepEqual(await Promise.all(opened.map((each) => valueIn(each, 2))), [0, 1, 2, 3])
  })

  it('cannot be rolled back while too few of the old six members can be fenced', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    const place = { placement: writer.volume.volume, group: groupIndex(0) }
    const [name = ''] = fullNodes(writer)
    const joint = await client.membership.begin(place, new Map([[nodeId(name), undefined]]))
    const old = joint.members.slice(0, 6)
    for (const { node } of old.slice(0, 4)) fleet.node(node).kill()
    await assert.rejects(client.membership.rollBack(place), hasCode('Conflict'))
    for (const { node } of old.slice(0, 4)) fleet.node(node).start()
    await fleet.pass(1_000)
    assert.equal((await client.membership.rollBack(place)).sets.length, 1)
    await writeDurably(writer, put(1, 2))
    assert.equal(await valueIn(writer, 1), 2)
  })
})

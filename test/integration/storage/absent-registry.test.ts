/** Writers and views while the registry of a region with several hosts is away. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VolumeError } from '../../../src/protocol/errors.ts'
import { groupIndex, type VolumeId } from '../../../src/protocol/lsn.ts'
import type { Registry } from '../../../src/volume/registry/registry.ts'
import { fullNodes, openNew, put, valueIn, writeDurably } from '../../support/storage/blocks.ts'
import { type LocalClient, LocalFleet, SMALL } from '../../support/storage/local-fleet.ts'

/** Longer than the lease of a view. */
const ABSENT_MS = 70_000
/** A block of the second protection group. */
const FAR = SMALL.blocksPerGroup + 1

/** A client whose calls to the registry time out while `isAway` is set. */
function host(fleet: LocalFleet, clockErrorMs = 0): LocalClient & { isAway: boolean } {
  const client = Object.assign(fleet.client(), { isAway: false })
  const reach = async (): Promise<Registry> => {
    if (!client.isAway) return fleet.registry
    await fleet.pass(3000)
    throw new VolumeError('TimedOut', 'the registry is away')
  }
  const registry: Registry = {
    spansHosts: true,
    get: async (key) => (await reach()).get(key),
    cas: async (key, expected, value) => (await reach()).cas(key, expected, value),
    list: async (prefix) => (await reach()).list(prefix),
    changes: async (prefix, after) => (await reach()).changes(prefix, after),
  }
  Object.assign(client.dependencies, { registry })
  Object.assign(client.dependencies.clock, { wallClock: () => fleet.wallClockMs + clockErrorMs })
  return client
}

/** A view of the first of two versions of a block. */
async function oldView(fleet: LocalFleet, reader: LocalClient) {
  const writer = await openNew(fleet)
  const id = writer.volume.volume
  const view = await reader.volumes.view(id, await writeDurably(writer, put(1, 1), put(FAR, 7)), { isFixed: true })
  const end = await writeDurably(writer, put(1, 2))
  await fleet.announced()
  return { writer, id, view, end }
}

const leasesOf = async ({ volumes }: LocalClient, id: VolumeId): Promise<number> => (await volumes.get(id)).pins.length

describe('the lease of a view', () => {
  it('survives a collection just after the registry has returned', async () => {
    using fleet = await LocalFleet.start()
    const [reader, manager] = [host(fleet), host(fleet)]
    const { id, view, end } = await oldView(fleet, reader)
    reader.isAway = true
    await fleet.pass(ABSENT_MS)
    assert.equal(await manager.volumes.collect(id, end), end)
    reader.isAway = false
    await fleet.pass(ABSENT_MS)
    await manager.volumes.collect(id, end)
    assert.equal(await valueIn(view, 1), 1)
  })

  it('is kept although the clock of its host is an hour behind, also across an absence', async () => {
    using fleet = await LocalFleet.start()
    const [reader, manager] = [host(fleet, -3_600_000), host(fleet)]
    const { id, view, end } = await oldView(fleet, reader)
    for (const isAway of [true, false]) {
      await manager.volumes.collect(id, end)
      reader.isAway = manager.isAway = isAway
      await fleet.pass(ABSENT_MS)
      reader.isAway = manager.isAway = false
    }
    await manager.volumes.collect(id, end)
    assert.deepEqual([await valueIn(view, 1), await leasesOf(manager, id)], [1, 1])
  })

  it('is removed when its owner stays away, and taken again if the cutoff has not passed it', async () => {
    using fleet = await LocalFleet.start()
    const [reader, manager] = [host(fleet), host(fleet)]
    const { id, view } = await oldView(fleet, reader)
    reader.isAway = true
    for (const leases of [1, 0]) {
      await fleet.pass(ABSENT_MS)
      await manager.volumes.collect(id, view.readPoint)
      assert.equal(await leasesOf(manager, id), leases)
    }
    reader.isAway = false
    await fleet.until('it is taken again', async () => (await leasesOf(manager, id)) === 1)
    assert.equal(await valueIn(view, 1), 1)
  })
})

describe('without the registry', () => {
  it('a view reads all groups, also after its nodes were away', async () => {
    using fleet = await LocalFleet.start()
    const reader = host(fleet)
    const { writer, view } = await oldView(fleet, reader)
    await view.loadGroups()
    reader.isAway = true
    assert.equal(await valueIn(view, FAR), 7)
    for (const name of fullNodes(writer)) fleet.node(name).kill()
    const read = valueIn(view, 1)
    await fleet.pass(300)
    for (const name of fullNodes(writer)) fleet.node(name).start()
    assert.equal(await read, 1)
  })

  it('the writer of a branch reads inherited blocks, and waits with a write that needs a new group', async () => {
    using fleet = await LocalFleet.start()
    const client = host(fleet)
    const { id, end } = await oldView(fleet, client)
    const writer = await client.volumes.open(await client.volumes.branch(id, end))
    assert.equal(await valueIn(writer, 1), 2)
    await writeDurably(writer, put(2, 3))
    client.isAway = true
    assert.equal(await valueIn(writer, FAR), 7)
    const grown = writeDurably(writer, put(FAR, 8))
    await writeDurably(writer, put(2, 4))
    await fleet.pass(10_000)
    client.isAway = false
    await grown
    assert.equal(await valueIn(writer, FAR), 8)
  })

  it('a read of the writer waits if the members have changed', async () => {
    using fleet = await LocalFleet.start({ copies: 1 })
    const client = host(fleet)
    const first = await openNew(fleet)
    const id = first.volume.volume
    await writeDurably(first, put(1, 1))
    const writer = await client.volumes.open(id, { readTriesMax: 2 })
    client.isAway = true
    const lost = writer.replication.groups
      .get(groupIndex(0))
      ?.config.members.map(({ node }) => [node, undefined] as const)
    await fleet.client().membership.replace({ placement: id, group: groupIndex(0) }, new Map(lost))
    const read = valueIn(writer, 1)
    await fleet.pass(10_000)
    client.isAway = false
    assert.equal(await read, 1)
  })
})

/** Volumes with one and three copies: what they survive, and that damage is never returned. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { CopyCount } from '../../../src/protocol/group.ts'
import { groupIndex } from '../../../src/protocol/lsn.ts'
import { writeCopyCount } from '../../../src/volume/fleet/copy-count.ts'
import { FleetHealth } from '../../../src/volume/fleet/fleet-health.ts'
import { checkVolume } from '../../../src/volume/reading/volume-check.ts'
import { listNodes, setNodeState } from '../../../src/volume/records/fleet-nodes.ts'
import { readGroup } from '../../../src/volume/records/registry-cells.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { fullNodes, hasCode, openNew, put, valueIn, writeDurably } from '../../support/storage/blocks.ts'
import { BLOCKS, NO_SCRUB, readOn, segmentOn, spoilBlock } from '../../support/storage/damaged-copies.ts'
import { isolated, LocalFleet, SMALL } from '../../support/storage/local-fleet.ts'

/** Thirty blocks in layers: block n is filled with n + 1. */
async function withLayers(fleet: LocalFleet, client = fleet.client()) {
  const writer = await openNew(fleet, client)
  for (let block = 0; block < BLOCKS; block++) await writer.write([put(block, block + 1)])
  await writer.sync()
  await fleet.flushed()
  return writer
}

/** Runs `FleetHealth` until the first group has so many copies, while the volume is written to. @returns their nodes */
async function changeCopies(fleet: LocalFleet, writer: VolumeWriter, copies: CopyCount): Promise<string[]> {
  const { dependencies, membership } = fleet.client()
  const health = new FleetHealth(dependencies, membership)
  const place = [dependencies.registry, writer.volume.volume, groupIndex(0)] as const
  await writeCopyCount(fleet.registry, copies)
  for (let value = 1; ; value++) {
    const healing = health.heal()
    await writeDurably(writer, put(1, value % 200), put(2, value % 200))
    await healing
    assert.equal(await valueIn(writer, 1), value % 200)
    const { record: config } = await readGroup(...place)
    const draining = (await listNodes(fleet.registry)).filter(({ state }) => state === 'draining')
    const isPlaced = config.members.every(({ node }) => draining.every((each) => each.node !== node))
    if (config.sets.length === 1 && config.members.length === copies && isPlaced)
      return config.members.map(({ node }) => String(node)).sort()
    assert(value < 100, 'the number of copies does not change')
  }
}

describe('the number of copies', () => {
  it('can change while the volume is written to, in any order', async () => {
    using fleet = await LocalFleet.start()
    const writer = await withLayers(fleet)
    for (const copies of [3, 1, 6, 1, 3, 6] as const) {
      const nodes = await changeCopies(fleet, writer, copies)
      assert.equal(nodes.length, copies)
      await fleet.until('nodes that have left delete their segments', () =>
        [...fleet.nodes.values()].every(
          ({ name, node }) =>
            nodes.includes(name) === (node.table.get(writer.volume.volume, groupIndex(0)) !== undefined),
        ),
      )
      const { differences, missing } = await checkVolume(fleet.client().dependencies, writer.volume.volume)
      assert.deepEqual([differences, missing], [[], []])
      assert.equal(await valueIn(writer, 20), 21)
    }
  })

  it('leaves the copies on nodes that are not being drained', async () => {
    using fleet = await LocalFleet.start()
    const writer = await withLayers(fleet)
    for (const node of ['a2', 'b1', 'b2', 'c1', 'c2']) await setNodeState(fleet.registry, node, 'draining')
    assert.deepEqual(await changeCopies(fleet, writer, 1), ['a1'])
    for (const name of ['a2', 'b1', 'b2', 'c1', 'c2']) fleet.node(name).kill()
    await writeDurably(writer, put(3, 33))
    assert.deepEqual([await valueIn(writer, 3), await valueIn(writer, 20)], [33, 21])
  })

  it('is not reduced to a copy with damage', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const writer = await withLayers(fleet)
    const [name = ''] = fullNodes(writer)
    for (const node of fleet.nodes.keys()) if (node !== name) await setNodeState(fleet.registry, node, 'draining')
    spoilBlock(fleet.node(name), writer, 5)
    assert.equal(readOn(fleet.node(name), writer, 5), 'Corrupt')
    await changeCopies(fleet, writer, 1)
    assert.equal(await valueIn(writer, 5), 6)
    assert.equal(readOn(fleet.node(name), writer, 5), 6)
  })
})

describe('one copy', () => {
  it('is on one node, which keeps everything that was acknowledged when it restarts', async () => {
    using fleet = await LocalFleet.start({ zones: ['a'], nodesPerZone: 1, copies: 1 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    assert.deepEqual(fullNodes(writer), ['a1'])
    await writeDurably(writer, put(1, 7))
    client.close()
    fleet.node('a1').kill()
    fleet.node('a1').start()
    const next = await fleet.client().volumes.open(writer.volume.volume)
    assert.equal(await valueIn(next, 1), 7)
    await writeDurably(next, put(1, 8))
    assert.equal(await valueIn(next, 1), 8)
  })

  it('stays readable after it has moved, while only other groups are written', async () => {
    using fleet = await LocalFleet.start({ zones: ['a'], nodesPerZone: 3, copies: 1 })
    const { volumes, membership } = fleet.client()
    const writer = await openNew(fleet, fleet.client())
    const idle = SMALL.blocksPerGroup
    await writeDurably(writer, put(1, 1), put(idle, 7))
    await fleet.announced()
    const [second = assert.fail()] = await membership.findGroups(({ group }) => group === 1)
    const moved = await membership.replace(second, new Map([[second.config.members[0]!.node, undefined]]))
    assert.notDeepEqual(fullNodes(writer), [moved.members[0]!.node])
    await writeDurably(writer, put(1, 2))
    await fleet.pass(10_000)
    const view = await volumes.view(writer.volume.volume)
    assert.deepEqual([await valueIn(view, 1), await valueIn(view, idle)], [2, 7])
    await view.close()
  })

  it('reports a damaged block as an error, and serves all others', async () => {
    using fleet = await LocalFleet.start({ zones: ['a'], nodesPerZone: 1, copies: 1, node: NO_SCRUB })
    const client = fleet.client()
    const writer = await withLayers(fleet, client)
    const node = fleet.node('a1')
    spoilBlock(node, writer, 5)
    const view = await fleet.client().volumes.view(writer.volume.volume)
    await assert.rejects(valueIn(view, 5), hasCode('Corrupt'))
    for (let block = 0; block < BLOCKS; block++) if (block !== 5) assert.equal(await valueIn(view, block), block + 1)
    await view.close()
    client.close()
    const next = await fleet.client().volumes.open(writer.volume.volume)
    await assert.rejects(valueIn(next, 5), hasCode('Corrupt'))
    await writeDurably(next, put(6, 99))
    assert.equal(await valueIn(next, 6), 99)
    assert.equal(segmentOn(node, writer).report().damagedBlocks, 1)
  })

  it('forgets damage in a layer that a merge has read before, and replaces', async () => {
    using fleet = await LocalFleet.start({ zones: ['a'], nodesPerZone: 1, copies: 1, node: NO_SCRUB })
    const writer = await withLayers(fleet)
    const node = fleet.node('a1')
    const { layers } = segmentOn(node, writer)
    const install = layers.install.bind(layers)
    let before: number | string | undefined
    layers.install = (edit, persist) => {
      if (edit.hide.length > 0 && before === undefined) {
        spoilBlock(node, writer, 5)
        before = readOn(node, writer, 5)
      }
      install(edit, persist)
    }
    for (let round = 0; before === undefined; round++) {
      assert(round < 50, 'no layers are merged')
      await writeDurably(writer, put(6, round))
      await fleet.flushed()
    }
    assert.deepEqual([before, readOn(node, writer, 5), segmentOn(node, writer).isWhole], ['Corrupt', 6, true])
  })

  it('does not open without its log, instead of losing what was acknowledged', async () => {
    using fleet = await LocalFleet.start({ zones: ['a'], nodesPerZone: 1, copies: 1 })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 7))
    client.close()
    fleet.node('a1').node.changes.forgetLogs(writer.volume.volume)
    await assert.rejects(fleet.client().volumes.open(writer.volume.volume), hasCode('NoQuorum'))
  })
})

describe('three copies', () => {
  it('are one in each zone, and accept writes without one of them', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 1, copies: 3 })
    const writer = await openNew(fleet)
    assert.deepEqual(fullNodes(writer).sort(), ['a1', 'b1', 'c1'])
    fleet.node('b1').kill()
    await writeDurably(writer, put(1, 7))
    fleet.drop = isolated('a1')
    const late = writeDurably(writer, put(1, 8))
    const first = await Promise.race([late.then(() => 'durable'), fleet.pass(3_000).then(() => 'waiting')])
    assert.equal(first, 'waiting')
    fleet.drop = undefined
    await late
    fleet.node('b1').start()
    await fleet.until('the third has caught up', () => segmentOn(fleet.node('b1'), writer).scl === writer.lastLsn)
  })

  it('repair each other', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 1, copies: 3, node: NO_SCRUB })
    const writer = await withLayers(fleet)
    const nodes = fullNodes(writer).map((name) => fleet.node(name))
    for (const [i, node] of nodes.entries()) spoilBlock(node, writer, i)
    // A read detects the damage.
    for (const [i, node] of nodes.entries()) assert.equal(readOn(node, writer, i), 'Corrupt')
    await fleet.until('all are whole', () => nodes.every((node) => segmentOn(node, writer).isWhole))
    const view = await fleet.client().volumes.view(writer.volume.volume)
    for (let block = 0; block < BLOCKS; block++) assert.equal(await valueIn(view, block), block + 1)
    await view.close()
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeCall } from '../../../src/protocol/call-message.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import { checkVolume } from '../../../src/volume/reading/volume-check.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { fullNodes, hasCode, openNew, put, valueIn, valuesIn, writeDurably } from '../../support/storage/blocks.ts'
import { copiesOf, segmentOn } from '../../support/storage/damaged-copies.ts'
import { isolated, type LocalClient, LocalFleet, type LocalNode } from '../../support/storage/local-fleet.ts'

/** Whether the work is done within `ms` of virtual time. */
async function within(fleet: LocalFleet, ms: number, work: Promise<unknown>): Promise<boolean> {
  return Promise.race([work.then(() => true), fleet.pass(ms).then(() => false)])
}

/** Checks that all full copies are the same. */
async function copiesAgree(client: LocalClient, writer: VolumeWriter): Promise<void> {
  const { differences, missing, copies } = await checkVolume(client.dependencies, writer.volume.volume)
  assert.deepEqual({ differences, missing }, { differences: [], missing: [] })
  assert.equal(copies, 3 * writer.replication.groups.size)
}

const killAll = (nodes: readonly LocalNode[]): void => {
  for (const node of nodes) node.kill()
}
const startAll = (nodes: readonly LocalNode[]): void => {
  for (const node of nodes) if (!node.isUp) node.start()
}

describe('a node that was down', () => {
  it('gets the missing records from its peers, without a writer', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    const [name = ''] = fullNodes(writer)
    const node = fleet.node(name)
    node.kill()
    for (let value = 2; value <= 50; value++) await writeDurably(writer, put(value, value))
    const { lastLsn: last } = writer
    await fleet.announced()
    writer.close()
    node.start()
    await fleet.until('the node has all records', () => [...node.node.table.all()].every(({ scl }) => scl >= last))
    for (const other of fleet.nodes.values()) if (other !== node && fullNodes(writer).includes(other.name)) other.kill()
    const view = await fleet.client().volumes.view(writer.volume.volume, last)
    assert.deepEqual(await valuesIn(view, [1, 2, 30, 50]), [1, 2, 30, 50])
  })

  it('continues from its log after a crash of the process', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    for (let value = 1; value <= 20; value++) await writeDurably(writer, put(value, value))
    for (const node of fleet.nodes.values()) {
      node.kill()
      node.start()
    }
    await writeDurably(writer, put(1, 99))
    assert.deepEqual(await valuesIn(await fleet.client().volumes.open(writer.volume.volume), [1, 2, 20]), [99, 2, 20])
  })

  it('catches up from the log after any time, because tails keep it until all full copies have it in layers', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1), put(64, 1))
    const [name = ''] = fullNodes(writer)
    const node = fleet.node(name)
    node.kill()
    for (let value = 2; value < 6_000; value++) {
      await writer.write([put(value % 64, value % 251), put(64 + (value % 64), value % 241)])
      if (value % 50 === 0) await writer.sync()
    }
    await writer.sync()
    const logBytes = (): number => Math.max(...[...fleet.nodes.values()].map((each) => each.node.logBytes))
    node.start()
    const grown = logBytes()
    await fleet.until('the node has all records', () =>
      [...node.node.table.all()].every(({ scl }) => scl >= writer.lastLsn - 400),
    )
    assert.equal(node.node.counters.rebuilds, undefined, 'no blocks were copied')
    await fleet.until('the log is recycled', () => logBytes() < grown / 2)
    await copiesAgree(client, writer)
  })

  it('does not copy the layers of a peer that lacks the same log', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    await writeDurably(writer, put(1, 1))
    await fleet.flushed()
    const full = copiesOf(fleet, writer)
    const [returning, stale, complete] = full
    killAll([returning, stale])
    const last = await writeDurably(writer, put(1, 2))
    await fleet.announced()
    writer.close()
    const source = segmentOn(complete, writer)
    complete.node.work.requestFlush(source)
    await fleet.until('the record is in layers', () => source.flushed >= last)
    source.log.dropTo(last)
    killAll([...fleet.nodes.values()].filter((node) => !full.includes(node)))
    // The stale peer is asked first. It does not learn that it is behind, so it offers its layers.
    fleet.drop = ({ from, type, body }) =>
      from === stale.name && type === MessageType.CALL && decodeCall(body).method === 'pull'
    startAll([returning, stale])
    await fleet.until('the node has all records', () => segmentOn(returning, writer).scl >= last)
    assert.equal(returning.node.counters.rebuilds, 1)
    fleet.drop = undefined
    assert.equal(await valueIn(await fleet.client().volumes.open(writer.volume.volume), 1), 2)
  })
})

describe('the loss of a zone', () => {
  it('does not interrupt reads, writes and openings', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const id = (await openNew(fleet, client)).volume.volume
    let writer = await client.volumes.open(id)
    await writeDurably(writer, put(1, 1), put(70, 1))
    for (const [round, zone] of ['a', 'b', 'c'].entries()) {
      killAll(fleet.zone(zone))
      await writeDurably(writer, put(1, round), put(2, 2))
      assert.deepEqual(await valuesIn(writer, [1, 2, 70]), [round, 2, 1])
      writer = await fleet.client().volumes.open(id)
      await writeDurably(writer, put(3, round))
      assert.deepEqual(await valuesIn(writer, [1, 2, 3, 70]), [round, 2, round, 1])
      startAll(fleet.zone(zone))
      // The zone must catch up first: otherwise the next loss would be that of more than one zone.
      await fleet.pass(1_000)
    }
    await copiesAgree(client, writer)
  })

  it('does not stop growth either, if the protection group already exists', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    killAll(fleet.zone('b'))
    await writeDurably(writer, put(1000, 5))
    assert.equal(await valueIn(writer, 1000), 5)
    startAll(fleet.zone('b'))
    await fleet.until('the zone has its segments', () =>
      fleet.zone('b').every(({ node }) => [...node.table.all()].some(({ group, scl }) => group === 15 && scl > 0)),
    )
  })

  it('and one more node stops writes until a node returns; durable data remains readable', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    killAll(fleet.zone('a'))
    fleet.node('b1').kill()
    await writer.write([put(1, 2)])
    const sync = writer.sync()
    assert.equal(await within(fleet, 20_000, sync), false)
    assert.equal(writer.state, 'open')
    assert.equal(await valueIn(writer, 1), 2)
    fleet.node('b1').start()
    assert.equal(await within(fleet, 5_000, sync), true)
    startAll(fleet.zone('a'))
    await fleet.pass(10_000)
    await copiesAgree(client, writer)
  })

  it('and one more node delays an opening until a write quorum is back', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    client.close()
    const tail = ['c1', 'c2'].find((name) => !fullNodes(writer).includes(name)) ?? ''
    killAll(fleet.zone('a'))
    fleet.node(tail).kill()
    const opening = fleet.client().volumes.open(writer.volume.volume)
    assert.equal(await within(fleet, 5_000, opening), false)
    fleet.node(tail).start()
    assert.equal(await valueIn(await opening, 1), 1)
  })

  it('and of a second one makes an opening fail with NoQuorum after a limited time', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    await writeDurably(writer, put(1, 1))
    writer.close()
    killAll([...fleet.zone('a'), ...fleet.zone('b')])
    await assert.rejects(fleet.client().volumes.open(writer.volume.volume), hasCode('NoQuorum'))
    startAll([...fleet.zone('a'), ...fleet.zone('b')])
    assert.equal(await valueIn(await fleet.client().volumes.open(writer.volume.volume), 1), 1)
  })
})

describe('lost messages', () => {
  it('are repeated until a write quorum has the records; gossip spreads them to the other copies', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    fleet.drop = ({ type }) => type !== MessageType.CALL && type !== MessageType.RESULT && fleet.random() < 0.5
    for (let value = 1; value <= 40; value++) await writeDurably(writer, put(value % 7, value), put(64 + value, value))
    fleet.drop = undefined
    assert.ok(writer.replication.stats.resends > 0)
    assert.deepEqual(await valuesIn(writer, [5, 6, 104]), [40, 34, 40])
    await fleet.pass(10_000)
    await copiesAgree(client, writer)
  })

  it('between a writer and some nodes do not stop its reads and writes while it reaches a write quorum', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    const cutOff = isolated('a1', 'a2')
    fleet.drop = (message) => (message.from === client.name || message.to === client.name) && cutOff(message)
    for (let value = 2; value < 20; value++) await writeDurably(writer, put(1, value))
    await fleet.announced()
    // The disconnected nodes get the records from their peers.
    const scls = (): number[] => fleet.zone('a').flatMap(({ node }) => [...node.table.all()].map(({ scl }) => scl))
    await fleet.until('the disconnected nodes have all records', () => scls().every((scl) => scl >= writer.lastLsn))
  })
})

describe('damage', () => {
  it('in a layer is detected by a read and repaired from a peer, and the read still succeeds', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    for (let block = 0; block < 30; block++) await writer.write([put(block, block + 1)])
    await writer.sync()
    await fleet.flushed()
    const [name = ''] = fullNodes(writer)
    const { disk, node } = fleet.node(name)
    const layers = disk.paths().filter((path) => path.startsWith('segments/') && !path.includes('manifest'))
    assert.ok(layers.length > 0)
    for (const path of layers) for (let at = 200; at < disk.bytesOf(path).length; at += 100) disk.flip(path, at)
    const { volumes } = fleet.client()
    for (let round = 0; round < 3; round++) {
      const view = await volumes.view(writer.volume.volume)
      for (let block = 0; block < 30; block++) assert.equal(await valueIn(view, block), block + 1)
      await view.close()
    }
    node.work.scrubAll()
    await fleet.until('the damage was detected', () => (node.counters.damage ?? 0) > 0)
    await fleet.pass(5_000)
    await copiesAgree(client, writer)
  })

  it('in the log makes a node suspect until it has the missing records from its peers', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    for (let value = 1; value <= 60; value++) await writeDurably(writer, put(value % 20, value))
    const [name = ''] = fullNodes(writer)
    const sick = fleet.node(name)
    sick.kill()
    const [log = ''] = sick.disk.paths().filter((path) => path.startsWith('log/'))
    sick.disk.flip(log, 3 * 4096 + 100)
    sick.start()
    const [segment] = [...sick.node.table.all()]
    assert.equal(segment?.state, 'suspect')
    await fleet.until('the segment is active', () => segment?.state === 'active')
    await fleet.until('the segment has all records', () => (segment?.scl ?? 0) >= writer.vdl)
    await copiesAgree(client, writer)
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { blockNumber, groupIndex } from '../../../src/protocol/lsn.ts'
import { decodeAck, MessageType } from '../../../src/protocol/message.ts'
import { checkVolume } from '../../../src/volume/reading/volume-check.ts'
import { fullNodes, openNew, put, valueIn, writeDurably } from '../../support/storage/blocks.ts'
import { LocalFleet, SMALL } from '../../support/storage/local-fleet.ts'

describe('a writer', () => {
  it('waits while too many bytes are not acknowledged, and then continues', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await client.volumes.open(await client.volumes.create(SMALL), { unackedBytesMax: 2_000 })
    await writeDurably(writer, put(0, 1))
    fleet.drop = ({ type }) => type === MessageType.ACK
    let written = 0
    const writing = (async () => {
      for (let value = 1; value <= 40; value++) {
        await writer.write([put(value % 60, value)])
        written++
      }
    })()
    await fleet.pass(200)
    assert.ok(written > 1 && written < 40, `${written} were written`)
    assert.ok(writer.unackedBytes <= 2_000 + 400)
    const stopped = written
    await fleet.pass(1_000)
    assert.equal(written, stopped)
    fleet.drop = undefined
    await writing
    await writer.sync()
    assert.equal(await valueIn(writer, 40), 40)
  })

  it('uses little more memory than its cache, for any number of blocks', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const id = await client.volumes.create({ blockBytes: 256, blocksPerGroup: 100_000 })
    const writer = await client.volumes.open(id, { cacheBytes: 64 * 256 })
    for (let block = 0; block < 12_000; block++) {
      await writer.write([put(block, 1 + (block % 250))])
      if (block % 100 === 0) await writer.sync()
    }
    await writer.sync()
    // Blocks come in slabs of 1 MiB.
    assert.ok(writer.memoryBytes <= 2 * 1024 * 1024, `${writer.memoryBytes} bytes`)
    for (const block of [0, 1, 5_000, 11_999]) assert.equal(await valueIn(writer, block), 1 + (block % 250))
  })
})

describe('a node with too little memory', () => {
  it('fetches the log that an opening needs, as only the opening can make its memory free', async () => {
    using fleet = await LocalFleet.start({ copies: 3, node: { memoryBytesMax: 512 } })
    const client = fleet.client()
    const writer = await client.volumes.open(await client.volumes.create(SMALL), { holdsBackSurplus: false })
    const [first = ''] = fullNodes(writer)
    const write = async (from: number): Promise<void> => {
      for (let block = from; block < from + 20; block++) await writer.write([put(block, 1)])
      writer.replication.flush()
    }
    // Nothing becomes durable. All nodes get the first records, and one gets more before it notices that it is full.
    fleet.drop = ({ type }) => type !== MessageType.APPEND
    await write(0)
    await fleet.pass(0.1)
    fleet.drop = ({ type, to }) => type !== MessageType.APPEND || to !== first
    await write(20)
    await fleet.pass(50)
    client.close()
    const scls = fullNodes(writer).map((name) => fleet.node(name).node.table.of(writer.volume.volume)[0]?.scl)
    assert.equal(new Set(scls).size, 2)
    fleet.drop = undefined
    const next = await fleet.client().volumes.open(writer.volume.volume)
    assert.equal(await valueIn(next, 39), 1)
  })

  it('writes small memtables to layers when those of many volumes fill it', async () => {
    using fleet = await LocalFleet.start({ node: { memoryBytesMax: 2_048, flushBytes: 64 * 1024 } })
    const client = fleet.client()
    let volumes = 0
    const writing = (async () => {
      for (; volumes < 20; volumes++) await writeDurably(await openNew(fleet, client), put(1, 1), put(2, 2))
    })()
    await fleet.until('all volumes are written', () => volumes === 20)
    await writing
    await fleet.announced()
    await fleet.until('memory is free', () =>
      [...fleet.nodes.values()].every(({ node }) => node.work.memoryBytes <= 2_048),
    )
  })

  it('refuses records for a while, so that writes slow down and nothing is lost', async () => {
    using fleet = await LocalFleet.start({ node: { memoryBytesMax: 256 * 1024, flushBytes: 64 * 1024 } })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    // Without acknowledgements the writer announces no durable LSN, so nodes cannot flush, and their memory fills up.
    let refused = 0
    fleet.drop = ({ type, body }) => {
      if (type !== MessageType.ACK) return false
      const isRefusal = decodeAck(body).status === 'Overloaded'
      if (isRefusal) refused++
      return !isRefusal
    }
    for (let value = 1; value <= 2_000; value++) {
      const content = new Uint8Array(SMALL.blockBytes).map((_, i) => value * 7 + i * value)
      void writer.append([
        { block: blockNumber(value % 64), bytes: content },
        put(value % 64 === 63 ? 0 : 63, value % 251),
      ])
      if (value % 200 === 0) await fleet.pass(20)
    }
    const sync = writer.sync()
    await fleet.pass(300)
    assert.ok(refused > 0, 'no node was overloaded')
    fleet.drop = undefined
    await sync
    // The last lost announcement is repeated within a second.
    await fleet.pass(1_100)
    const view = await client.volumes.view(writer.volume.volume, writer.vdl)
    assert.equal(await valueIn(view, 63), 2_000 % 251)
    for (const name of fullNodes(writer)) {
      assert.ok(fleet.node(name).node.work.memoryBytes <= 3 * 256 * 1024, 'memory is bounded')
    }
    const { differences } = await checkVolume(client.dependencies, writer.volume.volume)
    assert.deepEqual(differences, [])
  })
})

describe('a full disk', () => {
  it('on one node does not affect reads and writes', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(0, 1))
    const [name = ''] = fullNodes(writer)
    const { disk } = fleet.node(name)
    disk.capacityBytes = disk.capacityBytes - disk.freeBytes() + 1000
    for (let value = 1; value <= 200; value++) await writeDurably(writer, put(value % 60, value))
    assert.equal(await valueIn(writer, 200 % 60), 200)
    assert.ok(fleet.node(name).node.full)
    disk.capacityBytes = Number.MAX_SAFE_INTEGER
    await fleet.until('the node has caught up', () => {
      const segment = fleet.node(name).node.table.get(writer.volume.volume, groupIndex(0))
      return segment !== undefined && segment.scl >= writer.lastLsn
    })
  })

  it('on all nodes stops writes but not reads, until space is free', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1))
    await fleet.announced()
    for (const { disk } of fleet.nodes.values()) disk.capacityBytes = disk.capacityBytes - disk.freeBytes() + 1000
    await fleet.pass(500)
    await writer.write([put(2, 2)])
    const sync = writer.sync()
    let state: 'waiting' | 'done' = 'waiting'
    const done = sync.then(() => {
      state = 'done'
    })
    await fleet.pass(10_000)
    assert.equal(state, 'waiting')
    assert.equal(writer.state, 'open')
    const view = await fleet.client().volumes.view(writer.volume.volume)
    assert.equal(await valueIn(view, 1), 1)
    for (const { disk } of fleet.nodes.values()) disk.capacityBytes = Number.MAX_SAFE_INTEGER
    await done
    await writeDurably(writer, put(3, 3))
    assert.equal(await valueIn(writer, 3), 3)
  })

  it('soon has free space again after a volume was deleted', async () => {
    using fleet = await LocalFleet.start({ node: { logFileBytes: 64 * 1024, logRetainBytes: 128 * 1024 } })
    const client = fleet.client()
    const kept = await openNew(fleet, client)
    await writeDurably(kept, put(1, 1))
    const used = (): number => {
      const [node] = [...fleet.nodes.values()]
      return node === undefined ? 0 : node.disk.capacityBytes - node.disk.freeBytes()
    }
    const gone = await openNew(fleet, client)
    for (let value = 1; value <= 6_000; value++) {
      const bytes = new Uint8Array(SMALL.blockBytes).map((_, i) => value + i * value)
      await gone.write([{ block: blockNumber(value % 64), bytes }])
      if (value % 50 === 0) await gone.sync()
    }
    await gone.sync()
    await fleet.flushed()
    const full = used()
    gone.close()
    await client.volumes.delete(gone.volume.volume)
    await fleet.pass(1_000)
    assert.ok(used() < full / 2, `${used()} of ${full} bytes are still used`)
    await writeDurably(kept, put(2, 2))
    assert.equal(await valueIn(kept, 1), 1)
  })
})

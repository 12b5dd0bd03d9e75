/** Damage in the layers of several full copies of a group: they repair each other, and no read returns wrong bytes. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeCall } from '../../../src/protocol/call-message.ts'
import { nodeId } from '../../../src/protocol/lsn.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import { openNew, put, trim, valueIn, writeDurably } from '../../support/storage/blocks.ts'
import {
  BLOCKS,
  type Copies,
  damagesIn,
  isWhole,
  NO_SCRUB,
  readOn,
  segmentOn,
  spoil,
  spoilBlock,
  withBlocks,
} from '../../support/storage/damaged-copies.ts'
import { LocalFleet, SMALL } from '../../support/storage/local-fleet.ts'

/** Checks the content of every block, through the volume and from each copy. */
async function checkAll(fleet: LocalFleet, { writer, full }: Copies, except: readonly number[] = []): Promise<void> {
  const view = await fleet.client().volumes.view(writer.volume.volume)
  for (let block = 0; block < BLOCKS; block++) {
    if (except.includes(block)) continue
    assert.equal(await valueIn(view, block), block + 1)
    for (const node of full) assert.equal(readOn(node, writer, block), block + 1, `block ${block} on ${node.name}`)
  }
  await view.close()
}

describe('full copies that are damaged in different blocks', () => {
  it('repair each other as soon as the damage is read, and copy only the damaged blocks', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const copies = await withBlocks(fleet)
    const { writer, full } = copies
    const rebuilds = full.map(({ node }) => node.counters.rebuilds)
    full.forEach((node, i) => {
      for (const block of [3 * i, 3 * i + 1, 20 + i]) spoilBlock(node, writer, block)
    })
    const { volumes } = fleet.client()
    for (let round = 0; round < 3; round++) {
      const view = await volumes.view(writer.volume.volume)
      for (let block = 0; block < BLOCKS; block++) assert.equal(await valueIn(view, block), block + 1)
      await view.close()
    }
    // A view chooses which copy to read, so ask each copy for every block.
    for (const node of full) for (let block = 0; block < BLOCKS; block++) readOn(node, writer, block)
    await fleet.until('all are whole', () => isWhole(copies))
    await checkAll(fleet, copies)
    assert.deepEqual(
      full.map(({ node }) => node.counters.rebuilds),
      rebuilds,
      'only the damaged blocks were copied',
    )
    for (const { node } of full) assert.ok((node.counters.columnsRepaired ?? 0) > 0)
  })

  it('still serve their other blocks, while the damaged ones are read from an intact copy', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const copies = await withBlocks(fleet)
    const { writer, full } = copies
    const [a, b, c] = full
    fleet.drop = ({ type, body }) => type === MessageType.CALL && decodeCall(body).method === 'history'
    spoilBlock(a, writer, 5)
    spoilBlock(b, writer, 5)
    for (const node of [a, b]) assert.equal(readOn(node, writer, 5), 'Corrupt')
    for (const node of [a, b]) {
      assert.equal(readOn(node, writer, 5), 'Corrupt')
      assert.equal(readOn(node, writer, 6), 7)
      const report = segmentOn(node, writer).report()
      assert.deepEqual([report.suspect, report.flushed, report.damagedBlocks], [false, 0, 1])
    }
    const view = await fleet.client().volumes.view(writer.volume.volume)
    for (let round = 0; round < 10; round++) assert.equal(await valueIn(view, 5), 6)
    await view.close()
    assert.equal(readOn(c, writer, 5), 6)
    await writeDurably(writer, put(5, 77), put(6, 78))
    fleet.drop = undefined
    await fleet.until('all are whole', () => isWhole(copies))
    await fleet.announced()
    for (const node of full) {
      await fleet.until('the new value is readable', () => readOn(node, writer, 5) === 77)
      assert.equal(readOn(node, writer, 6), 78)
    }
  })

  it('also repair missing and truncated files', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const copies = await withBlocks(fleet)
    const { writer, full } = copies
    const [a, b, c] = full
    const { layers, folder } = segmentOn(a, writer)
    for (const { file } of layers.refs) a.disk.remove(`${folder}/${file}`)
    layers.close()
    spoilBlock(b, writer, 5)
    spoilBlock(c, writer, 9)
    for (const [node, block] of [
      [a, 0],
      [b, 5],
      [c, 9],
    ] as const)
      assert.equal(readOn(node, writer, block), 'Corrupt')
    await fleet.until('all are whole', () => isWhole(copies))
    await checkAll(fleet, copies)
  })

  it('are repaired in an idle group, after garbage was collected beyond its last record', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const copies = await withBlocks(fleet)
    const { writer, full } = copies
    await writeDurably(writer, put(SMALL.blocksPerGroup, 1))
    await fleet.announced()
    await fleet.client().volumes.collect(writer.volume.volume, writer.vdl)
    await fleet.until('all have collected', () =>
      full.map((node) => segmentOn(node, writer)).every(({ layers, scl }) => layers.collectedTo > scl),
    )
    // Its wall clock records would be in this group.
    writer.close()
    spoilBlock(full[0], writer, 5)
    assert.equal(readOn(full[0], writer, 5), 'Corrupt')
    await fleet.until('all are whole', () => isWhole(copies))
    await checkAll(fleet, copies)
  })

  it('can be the source of a new member, which reports damage that it finds in their layers', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 3, node: NO_SCRUB })
    const copies = await withBlocks(fleet)
    const { writer, full } = copies
    const [a, b, c] = full
    // The new member can only get the data from layers.
    for (const { node } of fleet.nodes.values()) for (const each of node.table.all()) each.log.dropFiles(1 << 30)
    spoilBlock(a, writer, 5)
    spoilBlock(b, writer, 9)
    c.kill()
    const { membership } = fleet.client()
    await membership.replaceNode(nodeId(c.name), 4, 60_000)
    const repaired = [a, b].map(({ node }) => node.counters.columnsRepaired ?? 0)
    assert.ok(Math.max(...repaired) > 0, `${repaired}`)
  })
})

describe('a scrub', () => {
  it('starts with the node, so that damage from the time when it was down is repaired without a read', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const { writer, full } = await withBlocks(fleet)
    const [a] = full
    spoilBlock(a, writer, 5)
    a.kill()
    a.start()
    await fleet.until('the damage is found and repaired', () => (a.node.counters.columnsRepaired ?? 0) > 0)
    assert.equal(damagesIn(segmentOn(a, writer)), 0)
  })

  it('reaches every segment, even if it takes longer than the interval between scrubs', async () => {
    using fleet = await LocalFleet.start({ node: { scrubEveryMs: 100, scrubBytesPerSecond: 10_000 } })
    const writer = await openNew(fleet)
    const groups = [0, 1, 2]
    for (const group of groups)
      for (let n = 0; n < BLOCKS; n++) await writer.write([put(group * SMALL.blocksPerGroup + n, n + 1)])
    await writer.sync()
    await fleet.flushed()
    const all = [...fleet.nodes.values()].flatMap((node) =>
      [...node.node.table.all()].filter(({ kind }) => kind === 'full').map((segment) => ({ node, segment })),
    )
    assert.equal(all.length, 3 * groups.length)
    // Damages a different block in each copy of each group.
    for (const [i, { node, segment }] of all.entries()) spoil(node, segment, i)
    await fleet.until('all damage is found', () => all.every(({ node }) => (node.node.counters.damage ?? 0) > 0))
    await fleet.until('all damage is repaired', () =>
      all.every(({ segment }) => segment.isWhole && damagesIn(segment) === 0),
    )
  })
})

describe('a block that is damaged on all full copies', () => {
  it('is never returned with wrong bytes, and does not affect other blocks', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const copies = await withBlocks(fleet)
    const { writer, full } = copies
    for (const node of full) {
      spoilBlock(node, writer, 5)
      readOn(node, writer, 5)
    }
    // Deltas of an unreadable block must not prevent new layers.
    for (let value = 0; value < 40; value++) await writeDurably(writer, put(6, 1 + (value % 5)))
    for (let round = 0; round < 3; round++) {
      await fleet.pass(2_000)
      for (const node of full) assert.equal(readOn(node, writer, 5), 'Corrupt')
    }
    await fleet.flushed()
    await writeDurably(writer, put(6, 7))
    await fleet.announced()
    await checkAll(fleet, copies, [5])
    for (const { node } of full)
      assert.ok((node.counters.repairsWithoutSource ?? 0) > 3, 'the failed repairs are counted')
    // A block that is completely overwritten can be read again.
    await writeDurably(writer, trim(5, 1))
    await writeDurably(writer, put(5, 50))
    await fleet.announced()
    for (const node of full) assert.equal(readOn(node, writer, 5), 50)
  })
})

/** A damaged block is replaced by its history from a peer. The peer must not be behind, and must not have collected more. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeCall } from '../../../src/protocol/call-message.ts'
import type { Calls } from '../../../src/protocol/calls.ts'
import { VolumeError } from '../../../src/protocol/errors.ts'
import { groupIndex, lsn } from '../../../src/protocol/lsn.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { openNew, put, writeDurably } from '../../support/storage/blocks.ts'
import {
  copiesOf,
  isWhole,
  NO_SCRUB,
  readOn,
  segmentOn,
  spoilBlock,
  withBlocks,
} from '../../support/storage/damaged-copies.ts'
import { type Drop, isAppend, LocalFleet, type LocalNode } from '../../support/storage/local-fleet.ts'

const isCall = ({ type, body }: Parameters<Drop>[0], method: string): boolean =>
  type === MessageType.CALL && decodeCall(body).method === method

const flushOn = async (fleet: LocalFleet, node: LocalNode, writer: VolumeWriter): Promise<void> => {
  const segment = segmentOn(node, writer)
  node.node.work.requestFlush(segment)
  await fleet.until('the log is in layers', () => segment.flushed >= writer.vdl)
}

/** The request that a copy sends to its peers when a block is damaged. */
const questionOf = (node: LocalNode, writer: VolumeWriter, block: number): Calls['history']['argument'] => {
  const { config, flushed, volume, group } = segmentOn(node, writer)
  return {
    volume: volume.state.volume,
    group,
    volumeEpoch: volume.state.epoch,
    membershipEpoch: config.epoch,
    upTo: flushed,
    from: block,
    to: block + 1,
    after: lsn(0),
    basis: '',
  }
}

describe('the history of a block', () => {
  it('is not taken from a copy that is behind', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const copies = await withBlocks(fleet)
    const { writer, full } = copies
    const [a, b, c] = full
    c.kill()
    // The remaining copy receives no new records.
    fleet.drop = ({ to, from, type }) => to === b.name && (isAppend(type) || (fleet.nodes.has(from) && from !== a.name))
    const silent = fleet.drop
    fleet.drop = (message) => silent(message) || (message.from === b.name && isCall(message, 'pull'))
    await writeDurably(writer, put(5, 77))
    await fleet.announced()
    await flushOn(fleet, a, writer)
    assert.ok(segmentOn(b, writer).scl < segmentOn(a, writer).flushed)
    spoilBlock(a, writer, 5)
    assert.equal(readOn(a, writer, 5), 'Corrupt')
    await fleet.pass(3_000)
    assert.equal(readOn(a, writer, 5), 'Corrupt')
    fleet.drop = undefined
    await fleet.until('the block is repaired', () => segmentOn(a, writer).isWhole)
    assert.equal(readOn(a, writer, 5), 77)
  })

  it('is taken from a copy that has collected more only after the damaged one has written its log to layers', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const { volumes } = fleet.client()
    const copies = await withBlocks(fleet)
    const { writer, full } = copies
    const [a, b, c] = full
    const old = writer.vdl
    // Enough history that nodes collect it.
    for (let value = 0; value < 200; value++) await writeDurably(writer, put(5, value), put(6, value))
    await fleet.announced()
    fleet.drop = (message) => message.to === a.name && isCall(message, 'grant')
    const cutoff = await volumes.collect(writer.volume.volume, writer.vdl)
    for (const node of [b, c]) await flushOn(fleet, node, writer)
    await fleet.until('both copies have collected', () =>
      [b, c].every((node) => segmentOn(node, writer).layers.collectedTo >= cutoff),
    )
    const { flushed } = segmentOn(a, writer)
    assert.ok(flushed < cutoff)
    assert.equal(readOn(a, writer, 5, old), 6)
    spoilBlock(a, writer, 5)
    assert.equal(readOn(a, writer, 5, old), 'Corrupt')
    await fleet.until('all are whole', () => isWhole(copies))
    assert.equal(readOn(a, writer, 5), 199)
    assert.ok(segmentOn(a, writer).flushed > flushed)
    // History that the source was allowed to collect must not be readable here either.
    assert.equal(readOn(a, writer, 5, old), 'ReadPointTooOld')
  })

  it('cannot be continued if the source has collected it meanwhile', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    // More than fits into one page of the answer.
    for (let value = 0; value < 1_500; value++) await writer.write([put(5, value % 250)])
    await writer.sync()
    await fleet.flushed()
    const [, b] = copiesOf(fleet, writer)
    const question = questionOf(b, writer, 5)
    const ask = async (more: Partial<typeof question> = {}) =>
      (await client.dependencies.client.call(b.name, 'history', { ...question, ...more })).value
    const first = await ask()
    assert.ok(first.after > 0 && first.next === 5)
    const second = await ask(first)
    assert.ok(second.after === 0 ? second.next === 6 : second.after > first.after)
    const cutoff = await client.volumes.collect(writer.volume.volume, writer.vdl)
    await fleet.until('the source has collected', () => segmentOn(b, writer).layers.collectedTo >= cutoff)
    await assert.rejects(ask(first), (error: unknown) => error instanceof VolumeError && error.code === 'Conflict')
    assert.equal((await ask()).after, 0)
  })

  it('is taken from copies that still read their ancestor, if detaching the branch was interrupted', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const { volumes } = fleet.client()
    const { writer: parent } = await withBlocks(fleet)
    const branch = await volumes.open(await volumes.branch(parent.volume.volume))
    await writeDurably(branch, put(3, 99))
    const [a, b, c] = copiesOf(fleet, branch)
    // Only one copy has been detached.
    a.node.work.requestMaterialise(segmentOn(a, branch))
    await fleet.until('the first copy is detached', () => segmentOn(a, branch).below === null)
    await flushOn(fleet, a, branch)
    assert.ok([b, c].every((node) => segmentOn(node, branch).below !== null))
    spoilBlock(a, branch, 5)
    assert.equal(readOn(a, branch, 5), 'Corrupt')
    await fleet.until('the block is repaired', () => segmentOn(a, branch).isWhole)
    assert.equal(readOn(a, branch, 5), 6)
    assert.equal(readOn(a, branch, 3), 99)
  })

  for (const when of ['together', 'first by the attached one'])
    it(`can be exchanged between a detached and an attached copy whose damage is found ${when}`, async () => {
      using fleet = await LocalFleet.start({ node: NO_SCRUB })
      const { volumes } = fleet.client()
      const { writer: parent } = await withBlocks(fleet)
      const branch = await volumes.open(await volumes.branch(parent.volume.volume))
      await writeDurably(branch, put(3, 99), put(4, 98))
      const [a, b, c] = copiesOf(fleet, branch)
      a.node.work.requestMaterialise(segmentOn(a, branch))
      await fleet.until('the first copy is detached', () => segmentOn(a, branch).below === null)
      for (const node of [a, b]) await flushOn(fleet, node, branch)
      spoilBlock(a, branch, 5)
      spoilBlock(b, branch, 3)
      c.kill()
      assert.equal(readOn(b, branch, 3), 'Corrupt')
      if (when !== 'together') await fleet.until('that copy is repaired', () => segmentOn(b, branch).isWhole)
      assert.equal(readOn(a, branch, 5), 'Corrupt')
      await fleet.until('both copies are repaired', () => [a, b].every((node) => segmentOn(node, branch).isWhole))
      for (const node of [a, b])
        assert.deepEqual(
          [3, 4, 5].map((block) => readOn(node, branch, block)),
          [99, 98, 6],
        )
    })

  it('is only provided by full copies, for valid block numbers', async () => {
    using fleet = await LocalFleet.start({ node: NO_SCRUB })
    const client = fleet.client()
    const { writer, full } = await withBlocks(fleet)
    const [a] = full
    const question = questionOf(a, writer, 5)
    const codeOf = async (address: string, more: Partial<typeof question> = {}): Promise<string> => {
      try {
        await client.dependencies.client.call(address, 'history', { ...question, ...more })
        return 'Ok'
      } catch (error) {
        return (error as VolumeError).code
      }
    }
    const tail = [...fleet.nodes.keys()].find((name) => !full.some((node) => node.name === name)) as string
    assert.equal(await codeOf(a.name), 'Ok')
    assert.equal(await codeOf(tail), 'SuspectSegment')
    assert.equal(await codeOf(a.name, { to: 5 }), 'BadRequest')
    assert.equal(await codeOf(a.name, { volumeEpoch: 0 }), 'StaleVolumeEpoch')
    assert.equal(await codeOf(a.name, { membershipEpoch: 9 }), 'StaleMembership')
    assert.equal(await codeOf(a.name, { upTo: lsn(writer.lastLsn + 1) }), 'ReadPointAhead')
    assert.equal(await codeOf(a.name, { group: groupIndex(7) }), 'UnknownSegment')
  })
})

/** Volumes with more groups than periodic work looks at. Regular gossip is off, so only the events of each test can heal a copy. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { groupIndex, lsn } from '../../../src/protocol/lsn.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import { FEW_GROUPS_MAX } from '../../../src/protocol/segment-reports.ts'
import { openNew, put, valuesIn, writeDurably } from '../../support/storage/blocks.ts'
import { LocalFleet, SMALL } from '../../support/storage/local-fleet.ts'

const BLOCKS = Array.from({ length: FEW_GROUPS_MAX + 10 }, (_, group) => group * SMALL.blocksPerGroup)
const SOME = BLOCKS.filter((_, group) => group % 10 === 3)

async function start(gossipMs = 3_600_000) {
  const fleet = await LocalFleet.start({ node: { gossipMs } })
  const writer = await openNew(fleet)
  for (const block of BLOCKS) await writeDurably(writer, put(block, 1))
  await fleet.pass(1500)
  const { volume } = writer.volume
  const sclsOf = (name: string) =>
    fleet
      .node(name)
      .node.table.of(volume)
      .sort((a, b) => a.group - b.group)
      .map(({ scl }) => scl)
  const change = (value: number) => writeDurably(writer, ...SOME.map((block) => put(block, value)))
  const expected = (value: number) => BLOCKS.map((block) => (SOME.includes(block) ? value : 1))
  return { fleet, writer, volume, sclsOf, change, expected }
}

describe('a volume with many groups', () => {
  it('can be read at its head at once, also in groups that did not change', async () => {
    const { fleet, volume, change, expected } = await start()
    using _ = fleet
    const at = await change(2)
    assert.deepEqual(await valuesIn(await fleet.client().volumes.view(volume, at), BLOCKS), expected(2))
  })

  it('brings a node up to date that has missed writes', async () => {
    const { fleet, sclsOf, change } = await start()
    using _ = fleet
    fleet.node('a1').kill()
    await change(2)
    await fleet.pass(3000)
    fleet.node('a1').start()
    await fleet.pass(1500)
    assert.deepEqual(sclsOf('a1'), sclsOf('b1'))
  })

  it('is opened although some groups lack a write quorum at first', async () => {
    const { fleet, writer, volume, change, expected } = await start()
    using _ = fleet
    for (const node of fleet.zone('a')) node.kill()
    await change(2)
    writer.close()
    for (const node of fleet.zone('b')) node.kill()
    for (const node of fleet.zone('a')) node.start()
    assert.deepEqual(await valuesIn(await fleet.client().volumes.open(volume), BLOCKS), expected(2))
  })

  it('has a log that is read without asking every group', async () => {
    const { fleet, writer, volume, change } = await start()
    using _ = fleet
    const log = fleet.client().volumes.log(volume, lsn(writer.vdl))
    const calls = fleet.delivered[MessageType.CALL] ?? 0
    const at = await change(2)
    await fleet.announced()
    await fleet.until('the log is read', async () => (await log.read()) && log.position >= at)
    assert((fleet.delivered[MessageType.CALL] ?? 0) - calls < BLOCKS.length)
  })

  it('still compares every segment with its peers in turn', async () => {
    const { fleet, writer, volume, sclsOf, change } = await start(1000)
    using _ = fleet
    fleet.node('a1').kill()
    await change(2)
    writer.close()
    fleet.node('a1').start()
    await fleet.pass(3000)
    assert.deepEqual(sclsOf('a1'), sclsOf('b1'))
    const { table, work } = fleet.node('a1').node
    assert.equal(
      work.memoryBytes,
      table.of(volume).reduce((sum, { memory }) => sum + memory.bytes, 0),
    )
  })

  it('knows from which block on a group is empty', async () => {
    const { fleet, writer, volume } = await start()
    using _ = fleet
    const view = await fleet.client().volumes.view(volume, await writeDurably(writer, put(BLOCKS[5]! + 7, 1)))
    const answers = await Promise.all([0, 7, 8].map((block) => view.mayHaveBlocksFrom(groupIndex(5), block)))
    assert.deepEqual(answers, [true, true, false])
  })
})

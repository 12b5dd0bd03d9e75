/** Volumes with more groups than periodic work looks at. Regular gossip is off, so only the events of each test can heal a copy. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { groupIndex, lsn, ZERO_LSN } from '../../../src/protocol/lsn.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import { FEW_GROUPS_MAX } from '../../../src/protocol/segment-reports.ts'
import { waitUntilCaughtUp } from '../../../src/volume/fleet/catch-up.ts'
import { FleetHealth } from '../../../src/volume/fleet/fleet-health.ts'
import { StatusPoll } from '../../../src/volume/fleet/status-poll.ts'
import { fullNodes, hasCode, openNew, put, valueIn, valuesIn, writeDurably } from '../../support/storage/blocks.ts'
import { isolated, LocalFleet, SMALL } from '../../support/storage/local-fleet.ts'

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

function restartAll(fleet: LocalFleet): void {
  for (const node of fleet.nodes.values()) node.kill()
  for (const node of fleet.nodes.values()) node.start()
}

describe('an idle group of a large volume without a writer', () => {
  const IDLE = groupIndex(5)

  async function retired() {
    const { fleet, volume, change } = await start()
    await change(2)
    const { volumes } = fleet.client()
    await volumes.retire(volume)
    restartAll(fleet)
    await fleet.announced()
    return { fleet, volume, volumes }
  }

  it('has digests and changes at the head', async () => {
    const { fleet, volume, volumes } = await retired()
    using _ = fleet
    const view = await volumes.view(volume)
    assert.equal((await view.digests(IDLE, 0, 8)).length, 1)
    assert.deepEqual(await view.changedSince(groupIndex(6), ZERO_LSN), [0])
  })

  it('is copied by a branch that is detached', async () => {
    const { fleet, volume, volumes } = await retired()
    using _ = fleet
    const branch = await volumes.branch(volume)
    let isDetached = false
    void volumes.detach(branch).then(() => {
      isDetached = true
    })
    await fleet.until('the branch is detached', () => isDetached)
    assert.equal(await valueIn(await volumes.view(branch), BLOCKS[IDLE]!), 1)
  })

  it('is read up to the last announcement without gossip', async () => {
    const { fleet, writer, volume, change, expected } = await start()
    using _ = fleet
    const at = await change(2)
    await fleet.announced()
    writer.close()
    fleet.drop = ({ from, to }) => fleet.nodes.has(from) && fleet.nodes.has(to)
    assert.deepEqual(await valuesIn(await fleet.client().volumes.view(volume, at), BLOCKS), expected(2))
  })

  it('is not complete by announcements that its segment has missed', async () => {
    const { fleet, writer, volume } = await start()
    using _ = fleet
    const segments = [...fleet.nodes.values()].map(({ node }) => node.table.need(volume, IDLE))
    const segment = segments.find(({ kind }) => kind === 'full')!
    const { address } = segment.config.members[segment.ownIndex]!
    const before = lsn(writer.vdl)
    fleet.drop = ({ to, type }) => to === address && type !== MessageType.VDL
    const at = await writeDurably(writer, put(BLOCKS[IDLE]!, 2))
    await fleet.announced()
    writer.close()
    assert.throws(() => segment.checkReadable(at, null), hasCode('ReadPointAhead'))
    // The segment forgets the announced record, and is healed by a round of gossip that began before it.
    segment.markSuspect()
    segment.markHealed()
    segment.markComplete(before)
    assert.throws(() => segment.checkReadable(at, null), hasCode('ReadPointAhead'))
  })
})

describe('a volume with many groups', () => {
  it('lets a node catch up that a caller waits for', async () => {
    const { fleet, writer, change } = await start()
    using _ = fleet
    fleet.node('a1').kill()
    await change(2)
    writer.close()
    fleet.node('a1').start()
    const { dependencies, membership } = fleet.client()
    assert(await waitUntilCaughtUp(dependencies, membership, new Set(['a1']), 5000))
  })

  it('has a log whose reader waits only once for an unresponsive node', async () => {
    const { fleet, writer, volume } = await start()
    using _ = fleet
    const log = fleet.client().volumes.log(volume, lsn(writer.vdl))
    fleet.drop = isolated('a1')
    await log.read()
    await fleet.pass(100)
    const beganAtMs = fleet.nowMs
    await log.read()
    assert(fleet.nowMs - beganAtMs < 100)
  })

  it('has tails that release old log files together', async () => {
    const { fleet, writer, volume } = await start()
    using _ = fleet
    await fleet.flushed()
    const tails = [...fleet.nodes.values()]
      .flatMap(({ node }) => node.table.of(volume))
      .filter(({ kind }) => kind === 'tail')
    for (let i = 0; i < 150; i++)
      await writeDurably(
        writer,
        ...Array.from({ length: SMALL.blocksPerGroup }, (_, block) => ({
          ...put(block, 0),
          bytes: randomBytes(SMALL.blockBytes),
        })),
      )
    await fleet.pass(3000)
    assert.equal(tails.filter((tail) => tail.group > 0 && tail.oldestLogFile(0) !== undefined).length, 0)
  })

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

describe('an idle volume with many groups', () => {
  /** Until then, a segment expects missing log from the writer. */
  const WRITER_SILENT_MS = 5000
  const callsOf = (fleet: LocalFleet): number => fleet.delivered[MessageType.CALL] ?? 0

  it('costs one call for each pair of nodes, which also finds log that a node has never heard of', async () => {
    const { fleet, writer, sclsOf, change } = await start(1000)
    using _ = fleet
    await fleet.pass(WRITER_SILENT_MS)
    const before = callsOf(fleet)
    await fleet.pass(1000)
    assert(callsOf(fleet) - before <= 6 * 5)
    fleet.drop = isolated('a1')
    await change(2)
    writer.close()
    await fleet.announced()
    assert.notDeepEqual(sclsOf('a1'), sclsOf('b1'))
    fleet.drop = undefined
    await fleet.pass(2500)
    assert.deepEqual(sclsOf('a1'), sclsOf('b1'))
  })

  it('fetches missing log below the durable LSN that a node knows', async () => {
    const { fleet, writer, volume, sclsOf, change } = await start(1000)
    using _ = fleet
    await fleet.pass(WRITER_SILENT_MS)
    fleet.drop = isolated('a1')
    const at = await change(2)
    writer.close()
    await fleet.announced()
    fleet.node('a1').node.table.volumes.get(volume)?.learnDurable(at)
    fleet.drop = undefined
    await fleet.pass(2500)
    assert.deepEqual(sclsOf('a1'), sclsOf('b1'))
  })

  it('has a status without its unchanged segments, from which a poll rebuilds the whole', async () => {
    const { fleet, writer, volume, change } = await start()
    using _ = fleet
    const { client } = fleet.client().dependencies
    const [poll, a1] = [new StatusPoll(client), fleet.node('a1')]
    async function check() {
      await fleet.announced()
      const status = await poll.request('a1')
      assert.deepEqual(new Set(status.volumes[0]?.segments), new Set(a1.node.table.reports(volume)))
      return status
    }
    const since = (await check()).cursor!
    assert.deepEqual((await client.call('a1', 'status', { since })).value.volumes[0]?.segments, [])
    await change(2)
    await check()
    await change(3)
    await fleet.announced()
    writer.close()
    a1.kill()
    a1.start()
    await check()
    a1.node.changes.remove(a1.node.table.need(volume, groupIndex(5)))
    await check()
  })

  it('needs one call to tell a node of an opening that it has missed', async () => {
    const { fleet, writer, volume } = await start()
    using _ = fleet
    const { dependencies, membership, volumes } = fleet.client()
    writer.close()
    fleet.node('a1').kill()
    await volumes.retire(volume)
    fleet.node('a1').start()
    await fleet.announced()
    const before = callsOf(fleet)
    await new FleetHealth(dependencies, membership).check()
    assert(callsOf(fleet) - before < BLOCKS.length)
    const epochOn = (name: string) => fleet.node(name).node.table.stateOf(volume)?.epoch
    assert.equal(epochOn('a1'), epochOn('b1'))
  })
})

describe('a copy of a branch whose ancestor lacks log', () => {
  for (const method of ['digest', 'changes'] as const)
    it(`does not omit the ancestor's blocks from ${method}`, async () => {
      using fleet = await LocalFleet.start({ node: { gossipMs: 3_600_000 } })
      const parent = await openNew(fleet)
      await writeDurably(parent, put(0, 1))
      await fleet.announced()
      fleet.drop = isolated(fullNodes(parent).at(-1)!)
      const at = await writeDurably(parent, put(9, 1))
      await fleet.announced()
      parent.close()
      await fleet.announced()
      fleet.drop = undefined
      const { volumes } = fleet.client()
      const id = await volumes.branch(parent.volume.volume, at)
      const view = await volumes.view(id, await writeDurably(await volumes.open(id), put(1, 2)))
      await fleet.announced()
      if (method === 'digest') assert.equal((await view.digests(groupIndex(0), 8, 8)).length, 1)
      else assert.deepEqual(await view.changedSince(groupIndex(0), ZERO_LSN), [0, 1, 9])
    })
})

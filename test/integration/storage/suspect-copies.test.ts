import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeCall } from '../../../src/protocol/call-message.ts'
import { groupIndex, type VolumeId } from '../../../src/protocol/lsn.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import type { Segment } from '../../../src/storage/segment/segment.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { fullNodes, openNew, put, valueIn, writeDurably } from '../../support/storage/blocks.ts'
import { type Drop, isAppend, type LocalClient, LocalFleet } from '../../support/storage/local-fleet.ts'

const segmentOn = (fleet: LocalFleet, name: string, volume: VolumeId): Segment =>
  fleet.node(name).node.table.need(volume, groupIndex(0))

/** Whether the work is done within `ms` of virtual time. */
const within = (fleet: LocalFleet, ms: number, work: Promise<unknown>): Promise<boolean> =>
  Promise.race([
    work.then(
      () => true,
      () => true,
    ),
    fleet.pass(ms).then(() => false),
  ])

/** The names of the full and the tail members of the first group. */
function membersOf(fleet: LocalFleet, writer: VolumeWriter): { full: string[]; tail: string[] } {
  const full = fullNodes(writer)
  return { full, tail: [...fleet.nodes.keys()].filter((name) => !full.includes(name)) }
}

/** Drops messages between nodes. */
const noGossip =
  (fleet: LocalFleet): Drop =>
  ({ from, to }) =>
    fleet.nodes.has(from) && fleet.nodes.has(to)

/**
 * Creates a volume without a writer. All six copies have a first write of block 1; four copies also have a second write
 * with the value 2, and two copies, one of them full, do not. No node knows that the second write is durable, and messages
 * between nodes are dropped.
 */
async function withFour(
  fleet: LocalFleet,
): Promise<{ id: VolumeId; having: readonly string[]; lacking: readonly string[] }> {
  const client = fleet.client()
  const writer = await openNew(fleet, client)
  const id = writer.volume.volume
  await writeDurably(writer, put(1, 1))
  await fleet.until('all copies have the first write', () =>
    [...fleet.nodes.keys()].every((name) => segmentOn(fleet, name, id).scl >= writer.lastLsn),
  )
  const { full, tail } = membersOf(fleet, writer)
  const lacking = [full[0] as string, tail[0] as string]
  const silent = noGossip(fleet)
  fleet.drop = (message) =>
    silent(message) || message.type === MessageType.VDL || (isAppend(message.type) && lacking.includes(message.to))
  await writeDurably(writer, put(1, 2))
  client.close()
  fleet.drop = silent
  return { id, having: [full[1] as string, tail[1] as string, full[2] as string, tail[2] as string], lacking }
}

async function truncationsOf(client: LocalClient, id: VolumeId): Promise<number> {
  return (await client.volumes.get(id)).truncations.length
}

describe('a suspect copy', () => {
  it('becomes active with the help of a read quorum of other copies that are not suspect', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    const id = writer.volume.volume
    for (let value = 1; value < 20; value++) await writeDurably(writer, put(value, value))
    await fleet.announced()
    const { full, tail } = membersOf(fleet, writer)
    client.close()
    const [sickFull = '', , lostFull = ''] = full
    const [sickTail = '', , lostTail = ''] = tail
    for (const name of [lostFull, lostTail]) fleet.node(name).kill()
    const sick = [sickFull, sickTail].map((name) => segmentOn(fleet, name, id))
    for (const name of [sickFull, sickTail]) fleet.node(name).node.changes.forgetLogs(id)
    await fleet.pass(5_000)
    assert.deepEqual(
      sick.map(({ state }) => state),
      ['suspect', 'suspect'],
    )
    fleet.node(lostTail).start()
    await fleet.until('both are healed', () => sick.every(({ state }) => state === 'active'))
    for (const { scl } of sick) assert.equal(scl, writer.lastLsn)
  })

  it('does not count when a volume is opened, because durable records could be truncated otherwise', async () => {
    using fleet = await LocalFleet.start()
    const { id, having } = await withFour(fleet)
    const [forgetful1 = '', forgetful2 = '', ...away] = having
    for (const name of [forgetful1, forgetful2]) fleet.node(name).node.changes.forgetLogs(id)
    for (const name of away) fleet.node(name).kill()
    const client = fleet.client()
    const before = await truncationsOf(client, id)
    const opening = client.volumes.open(id)
    assert.equal(await within(fleet, 3_000, opening), false)
    assert.equal(await truncationsOf(client, id), before)
    fleet.drop = undefined
    for (const name of away) fleet.node(name).start()
    assert.equal(await valueIn(await opening, 1), 2)
  })

  it('does not count for the end of the log if it lost its log after it was fenced', async () => {
    using fleet = await LocalFleet.start()
    const { id, having } = await withFour(fleet)
    const [asked1 = '', asked2 = '', ...away] = having
    for (const name of away) fleet.node(name).kill()
    const client = fleet.client()
    const silent = noGossip(fleet)
    let forgot = 0
    fleet.drop = (message) => {
      const { to, type, body } = message
      if (type === MessageType.CALL && [asked1, asked2].includes(to) && decodeCall(body).method === 'summaries') {
        fleet.node(to).node.changes.forgetLogs(id)
        forgot++
      }
      return silent(message)
    }
    const before = await truncationsOf(client, id)
    const opening = client.volumes.open(id)
    assert.equal(await within(fleet, 3_000, opening), false)
    assert.ok(forgot > 0)
    assert.equal(await truncationsOf(client, id), before)
    fleet.drop = undefined
    for (const name of away) fleet.node(name).start()
    assert.equal(await valueIn(await opening, 1), 2)
  })
})

describe('an opening', () => {
  it('asks all copies again if the one with the longest log finds it damaged', async () => {
    using fleet = await LocalFleet.start()
    const { id, having, lacking } = await withFour(fleet)
    const [asked = '', ...later] = having
    const silent = noGossip(fleet)
    let forgot = 0
    fleet.drop = (message) => {
      if (forgot > 0) return false
      const { to, type, body } = message
      const method = type === MessageType.CALL && fleet.nodes.has(to) ? decodeCall(body).method : undefined
      if (method === 'summaries') {
        assert.equal(to, asked, `${lacking} are behind, and ${later} have not answered yet`)
        fleet.node(to).node.changes.forgetLogs(id)
        forgot++
      }
      return silent(message) || (method === 'fence' && later.includes(to))
    }
    const client = fleet.client()
    assert.equal(await valueIn(await client.volumes.open(id), 1), 2)
    assert.equal(forgot, 1)
    assert.equal((await client.volumes.get(id)).epoch, 2, 'one opening was enough')
  })

  it('waits until a write quorum has records that may exist on only two copies', async () => {
    using fleet = await LocalFleet.start()
    const { id, having } = await withFour(fleet)
    for (const name of having.slice(2)) fleet.node(name).kill()
    const opening = fleet.client().volumes.open(id)
    assert.equal(await within(fleet, 3_000, opening), false)
    fleet.drop = undefined
    assert.equal(await valueIn(await opening, 1), 2)
  })
})

describe('a tail', () => {
  it('keeps its log until all full members have reported that they have it in layers', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    const id = writer.volume.volume
    for (let value = 1; value < 20; value++) await writeDurably(writer, put(value, value))
    await fleet.announced()
    const { full, tail } = membersOf(fleet, writer)
    const flushedOf = (names: readonly string[]): number[] => names.map((name) => segmentOn(fleet, name, id).flushed)
    const flush = async (names: readonly string[]): Promise<void> => {
      for (const name of names) fleet.node(name).node.work.requestFlush(segmentOn(fleet, name, id))
      await fleet.until('the log is in layers', () => flushedOf(names).every((flushed) => flushed > 0))
    }
    const [last = '', ...others] = full
    await flush(others)
    const rounds = 3 * fleet.node(last).options.gossipMs
    await fleet.pass(rounds)
    assert.deepEqual(flushedOf(tail), [0, 0, 0])
    fleet.node(last).kill()
    for (const name of tail) {
      fleet.node(name).kill()
      fleet.node(name).start()
    }
    await fleet.pass(rounds)
    assert.deepEqual(flushedOf(tail), [0, 0, 0], 'a member that is down may need the log')
    fleet.node(last).start()
    await fleet.pass(rounds)
    assert.deepEqual(flushedOf(tail), [0, 0, 0])
    await flush([last])
    await fleet.until('all tails have released the log', () => flushedOf(tail).every((flushed) => flushed > 0))
  })
})

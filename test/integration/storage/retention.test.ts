import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LSN_ALLOCATION_LIMIT_BYTES } from '../../../src/protocol/durability.ts'
import { VolumeError } from '../../../src/protocol/errors.ts'
import { blockNumber, groupIndex, type Lsn, lsn } from '../../../src/protocol/lsn.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import { changeVolume } from '../../../src/volume/records/registry-cells.ts'
import { claimEpoch, recordTruncation } from '../../../src/volume/records/volume-changes.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { fullNodes, hasCode, openNew, put, trim, valueIn, writeDurably } from '../../support/storage/blocks.ts'
import { isAppend, type LocalClient, LocalFleet } from '../../support/storage/local-fleet.ts'

async function newVolume(fleet: LocalFleet) {
  const client = fleet.client()
  const writer = await openNew(fleet, client)
  return { client, volumes: client.volumes, writer, id: writer.volume.volume }
}

/** Writes versions 1, 2, 3 ... of a block. @returns their LSNs */
async function versions(fleet: LocalFleet, writer: VolumeWriter, block: number, count: number): Promise<Lsn[]> {
  const lsns: Lsn[] = []
  for (let value = 1; value <= count; value++) lsns.push(await writeDurably(writer, put(block, value)))
  await fleet.announced()
  return lsns
}

/** Reads directly from a node, without the checks of a view, to see what the node has kept. */
function askNode(
  client: LocalClient,
  writer: VolumeWriter,
  node: string,
  block: number,
  at: Lsn,
): Promise<number | string> {
  const config = writer.replication.groups.get(groupIndex(0))?.config
  if (config === undefined) throw new Error('no group')
  return new Promise((resolve) =>
    client.dependencies.client.read(
      node,
      {
        volume: writer.volume.volume,
        group: config.group,
        block,
        count: 1,
        volumeEpoch: 0,
        membershipEpoch: config.epoch,
        readPoint: at,
        minScl: null,
      },
      (answer) => {
        if (answer instanceof VolumeError) resolve(answer.code)
        else answer.forEach(writer.blockBytes, (_version, bytes) => resolve(bytes[0] ?? 0))
      },
    ),
  )
}

describe('the history of a volume', () => {
  it('is readable down to the cutoff, and below only at pins, before and after compaction', async () => {
    using fleet = await LocalFleet.start()
    const { client, volumes, writer, id } = await newVolume(fleet)
    const at = await versions(fleet, writer, 5, 40)
    const lsnOf = (version: number): Lsn => at[version - 1] as Lsn
    assert.equal(await volumes.pin(id, 'night', lsnOf(10)), lsnOf(10))
    assert.equal(await volumes.collect(id, lsnOf(30)), lsnOf(30))
    for (const state of ['collected', 'compacted'] as const) {
      if (state === 'compacted') {
        await fleet.flushed()
        await fleet.until('nodes have collected', () =>
          fullNodes(writer).every((node) => (fleet.node(node).node.counters.collections ?? 0) > 0),
        )
      }
      for (const version of [1, 9, 11, 29]) {
        await assert.rejects(
          volumes.view(id, lsnOf(version)),
          hasCode('ReadPointTooOld'),
          `version ${version}, ${state}`,
        )
      }
      for (const version of [10, 30, 31, 40]) {
        const view = await volumes.view(id, lsnOf(version))
        assert.equal(await valueIn(view, 5), version, state)
        await view.close()
      }
      for (const node of fullNodes(writer)) {
        assert.equal(await askNode(client, writer, node, 5, lsnOf(11)), 'ReadPointTooOld')
        assert.equal(await askNode(client, writer, node, 5, lsnOf(10)), 10)
        assert.equal(await askNode(client, writer, node, 5, lsnOf(30)), 30)
      }
    }
    await volumes.unpin(id, 'night')
    await volumes.collect(id, lsnOf(30))
    await assert.rejects(volumes.view(id, lsnOf(10)), hasCode('ReadPointTooOld'))
    for (const node of fullNodes(writer)) {
      assert.equal(await askNode(client, writer, node, 5, lsnOf(10)), 'ReadPointTooOld')
    }
    assert.equal(await valueIn(writer, 5), 40)
  })

  it('is kept for a branch when its parent collects and trims', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const { volumes } = client
    const writer = await openNew(fleet, client)
    const at = await versions(fleet, writer, 5, 20)
    const branch = await volumes.open(await volumes.branch(writer.volume.volume, at[7]))
    await writeDurably(writer, trim(5, 1))
    await fleet.announced()
    await volumes.collect(writer.volume.volume, writer.vdl)
    await fleet.flushed()
    await fleet.until('nodes have collected', () =>
      fullNodes(writer).every((node) => (fleet.node(node).node.counters.collections ?? 0) > 0),
    )
    assert.equal(await valueIn(branch, 5), 8)
    assert.equal(await valueIn(writer, 5), 0)
    assert.equal(await valueIn(await volumes.open(branch.volume.volume), 5), 8)
  })

  it('is never collected above the durable LSN, and the cutoff never decreases', async () => {
    using fleet = await LocalFleet.start()
    const { client, writer, id } = await newVolume(fleet)
    const at = await versions(fleet, writer, 5, 5)
    assert.equal(await client.volumes.collect(id, lsn(2 ** 50)), writer.vdl)
    assert.equal(await client.volumes.collect(id, at[1] as Lsn), writer.vdl)
    assert.equal(await valueIn(await client.volumes.view(id), 5), 5)
  })

  it('may be collected while a read of the writer is under way', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const first = await openNew(fleet)
    await writeDurably(first, put(1, 1))
    const writer = await volumes.open(first.volume.volume)
    fleet.drop = ({ type }) => type === MessageType.READ
    const read = valueIn(writer, 1)
    const end = await writeDurably(writer, put(2, 2))
    // Directly, so that no time passes before the next full copy is asked.
    for (const { node } of fleet.nodes.values())
      node.table.volumes.get(first.volume.volume)?.adoptGrant({ cutoff: end, pins: [], grantVersion: 1_000 })
    fleet.drop = undefined
    assert.equal(await read, 1)
  })

  it('is also collected on nodes that were down meanwhile', async () => {
    using fleet = await LocalFleet.start()
    const { client, writer, id } = await newVolume(fleet)
    const at = await versions(fleet, writer, 5, 10)
    const [away = ''] = fullNodes(writer)
    fleet.node(away).kill()
    await client.volumes.collect(id, at[7] as Lsn)
    fleet.node(away).start()
    await writeDurably(writer, put(5, 11))
    await fleet.announced()
    await client.volumes.collect(id, at[7] as Lsn)
    assert.equal(await askNode(client, writer, away, 5, at[3] as Lsn), 'ReadPointTooOld')
    assert.equal(await askNode(client, writer, away, 5, at[8] as Lsn), 9)
  })
})

describe('a pin', () => {
  it('between two records does not end a recovery after all nodes were killed', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const { volume: id } = writer.volume
    await writeDurably(writer, put(1, 1))
    const end = await writeDurably(writer, put(1, 2))
    const { volumes } = fleet.client()
    await volumes.pin(id, 'between', lsn(end - 1))
    await volumes.collect(id, lsn(0))
    writer.close()
    for (const name of fleet.nodes.keys()) fleet.node(name).kill()
    for (const name of fleet.nodes.keys()) fleet.node(name).start()
    assert.equal(await valueIn(await volumes.open(id), 1), 2)
  })

  it('between two records does not end a recovery after nodes have stored that they are complete up to it', async () => {
    using fleet = await LocalFleet.start({ node: { gossipMs: 50 } })
    const writer = await openNew(fleet)
    const { volume: id } = writer.volume
    await writeDurably(writer, put(1, 1))
    const end = await writeDurably(writer, put(1, 2))
    // A later frame would store the VDL in a log.
    fleet.drop = ({ type }) => isAppend(type)
    const { volumes } = fleet.client()
    await volumes.pin(id, 'between', lsn(end - 1))
    await volumes.collect(id, lsn(0))
    writer.close()
    const restart = (): void => {
      for (const node of fleet.nodes.values()) node.kill()
      for (const node of fleet.nodes.values()) node.start()
    }
    restart()
    const segments = [...fleet.nodes.values()].flatMap(({ node }) => node.table.of(id))
    await fleet.until('gossip has proved it', () => segments.every(({ completeTo }) => completeTo === end - 1))
    // As with every flush, merge and change of the membership.
    for (const segment of segments) segment.persist()
    restart()
    for (const { node } of fleet.nodes.values()) assert.notEqual(node.table.volumes.get(id)?.vdl, end - 1)
    assert.equal(await valueIn(await volumes.open(id), 1), 2)
  })

  it('between two records, at which a released version has ended the log, does not prevent the next opening', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const { volume: id } = writer.volume
    await writeDurably(writer, put(1, 1))
    const from = lsn((await writeDurably(writer, put(1, 2))) - 1)
    const { volumes } = fleet.client()
    await volumes.pin(id, 'between', from)
    writer.close()
    for (const node of fleet.nodes.values()) node.kill()
    await changeVolume(fleet.registry, id, (volume) =>
      recordTruncation(claimEpoch(volume), { epoch: 2, from, to: lsn(from + LSN_ALLOCATION_LIMIT_BYTES) }),
    )
    for (const node of fleet.nodes.values()) node.start()
    const next = await volumes.open(id)
    assert.equal(await valueIn(next, 1), 1)
    await writeDurably(next, put(1, 3))
    assert.equal(await valueIn(await volumes.open(id), 1), 3)
  })

  it('needs a unique name and an LSN that is durable and not collected', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const writer = await openNew(fleet)
    const id = writer.volume.volume
    const at = await versions(fleet, writer, 5, 4)
    const first = await volumes.pin(id, 'a')
    assert.equal(first, writer.vdl)
    const before = await volumes.get(id)
    await assert.rejects(volumes.pin(id, 'a', at[1]), hasCode('AlreadyExists'))
    await assert.rejects(volumes.pin(id, 'b', lsn(writer.vdl + 1_000_000)), hasCode('ReadPointAhead'))
    await assert.rejects(volumes.pin(id, ''), hasCode('BadRequest'))
    await assert.rejects(volumes.pin(id, 'b', lsn(0.5)), hasCode('BadRequest'))
    await assert.rejects(volumes.unpin(id, 'b'), hasCode('NotFound'))
    assert.deepEqual(await volumes.get(id), before)
    await volumes.collect(id, at[2] as Lsn)
    await assert.rejects(volumes.pin(id, 'b', at[1]), hasCode('ReadPointTooOld'))
    assert.equal(await volumes.pin(id, 'a', first), first, 'a repeated request has the same result')
  })

  it('of a branch cannot be removed by its name', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const writer = await openNew(fleet)
    await versions(fleet, writer, 5, 2)
    await volumes.branch(writer.volume.volume)
    const { pins } = await volumes.get(writer.volume.volume)
    await assert.rejects(volumes.unpin(writer.volume.volume, pins[0]?.id ?? ''), hasCode('NotFound'))
    assert.deepEqual((await volumes.get(writer.volume.volume)).pins, pins)
  })
})

describe('a lease', () => {
  it('keeps the history that an open view needs while its process runs', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const id = writer.volume.volume
    const at = await versions(fleet, writer, 5, 10)
    const { volumes } = fleet.client()
    const reader = fleet.client()
    const view = await reader.volumes.view(id, at[3])
    assert.equal(await volumes.collect(id, at[8] as Lsn), at[3])
    // The view reads for longer than the duration of a lease, which is therefore renewed.
    await fleet.pass(150_000)
    assert.equal(await volumes.collect(id, at[8] as Lsn), at[3])
    assert.equal(await valueIn(view, 5), 4)
    reader.close()
    await fleet.pass(61_000)
    assert.equal(await volumes.collect(id, at[8] as Lsn), at[8])
    assert.deepEqual((await volumes.get(id)).pins, [])
  })

  it('of a fixed view keeps only the versions that are visible there', async () => {
    using fleet = await LocalFleet.start()
    const { volumes, writer, id } = await newVolume(fleet)
    const at = await versions(fleet, writer, 5, 40)
    const view = await volumes.view(id, at[3], { isFixed: true })
    await assert.rejects(view.follow(), hasCode('BadRequest'))
    assert.equal(await volumes.collect(id, at[30] as Lsn), at[30])
    await fleet.flushed()
    await fleet.until('nodes have collected', () =>
      fullNodes(writer).every((node) => (fleet.node(node).node.counters.collections ?? 0) > 0),
    )
    // The view stays open for longer than the duration of a lease, which is therefore renewed.
    await fleet.pass(150_000)
    assert.equal(await valueIn(view, 5), 4)
    await assert.rejects(volumes.view(id, at[4]), hasCode('ReadPointTooOld'))
    // A successor can open the same LSN while the first view is open. After both are closed, the LSN is not readable.
    const next = await volumes.view(id, at[3], { isFixed: true })
    await view.close()
    assert.equal(await valueIn(next, 5), 4)
    await next.close()
    await assert.rejects(volumes.view(id, at[3], { isFixed: true }), hasCode('ReadPointTooOld'))
  })

  it('that began at a pin below the cutoff keeps the history of a view that has followed the head', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const id = writer.volume.volume
    const at = await versions(fleet, writer, 5, 5)
    const { volumes } = fleet.client()
    await volumes.pin(id, 'old', at[0])
    await volumes.collect(id, at[2] as Lsn)
    const view = await volumes.view(id, at[0])
    assert.equal(await view.follow(), at[4])
    const [, later] = await versions(fleet, writer, 5, 2)
    await fleet.pass(90_000)
    assert.equal(await volumes.collect(id, later as Lsn), at[4])
    assert.equal(await valueIn(view, 5), 5)
    await view.close()
    assert.equal(await volumes.collect(id, later as Lsn), later)
  })

  it('that ends during a read is the reason for its failure', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const at = await versions(fleet, writer, 5, 5)
    const { volumes } = fleet.client()
    const view = await volumes.view(writer.volume.volume, at[0])
    fleet.drop = ({ type }) => type === MessageType.READ
    const refused = assert.rejects(view.read(blockNumber(5)), hasCode('Closed'))
    await view.close()
    await volumes.collect(writer.volume.volume, at[4] as Lsn)
    fleet.drop = undefined
    await refused
  })

  it('ends with its view', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const at = await versions(fleet, writer, 5, 10)
    const { volumes } = fleet.client()
    const view = await volumes.view(writer.volume.volume, at[3])
    await view.close()
    assert.equal(await volumes.collect(writer.volume.volume, at[8] as Lsn), at[8])
  })

  it('that the cutoff has passed after its expiry ends its view, which then refuses reads', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const id = writer.volume.volume
    const at = await versions(fleet, writer, 5, 10)
    const { volumes } = fleet.client()
    const view = await volumes.view(id, at[3])
    fleet.wallClockOffsetMs += 61_000
    await volumes.collect(id, at[4] as Lsn)
    await fleet.until('the view has expired', () => view.state === 'expired')
    await assert.rejects(view.read(blockNumber(5)), hasCode('LeaseExpired'))
    await assert.rejects(view.follow(), hasCode('LeaseExpired'))
    assert.equal(await volumes.collect(id, at[8] as Lsn), at[8])
  })
})

describe('a wall clock time', () => {
  const BEGIN_MS = 1_700_000_000_000

  it('is mapped to an LSN that is at most a second older', async () => {
    using fleet = await LocalFleet.start({ wallClockMs: BEGIN_MS })
    const { volumes } = fleet.client()
    const writer = await openNew(fleet)
    const id = writer.volume.volume
    const written: { readonly at: Lsn; readonly wallMs: number; readonly value: number }[] = []
    for (let value = 1; value <= 20; value++) {
      await fleet.pass(500)
      written.push({ at: await writeDurably(writer, put(5, value)), wallMs: fleet.wallClockMs, value })
    }
    await fleet.pass(2_500)
    await fleet.announced()
    await assert.rejects(volumes.lsnAt(id, BEGIN_MS), hasCode('ReadPointTooOld'))
    for (const { wallMs, value } of written.slice(2)) {
      const view = await volumes.view(id, (await volumes.lsnAt(id, wallMs)).lsn)
      const seen = await valueIn(view, 5)
      assert.ok(seen <= value && seen >= value - 3, `${seen} was seen as of ${value}`)
    }
    const last = await volumes.view(id, (await volumes.lsnAt(id, fleet.wallClockMs + 1e9)).lsn)
    assert.equal(await valueIn(last, 5), 20)
  })

  it('never has a higher LSN than a later time, even if the clock was set back', async () => {
    using fleet = await LocalFleet.start({ wallClockMs: BEGIN_MS })
    const { volumes } = fleet.client()
    const id = await volumes.create()
    let writer = await volumes.open(id)
    for (let round = 0; round < 12; round++) {
      await writer.write([{ block: blockNumber(round), bytes: new Uint8Array(8192).fill(round + 1) }])
      await writer.sync()
      await fleet.pass(1_100)
      if (round === 5) fleet.wallClockOffsetMs -= 60_000
      if (round === 8) writer = await volumes.open(id)
    }
    await fleet.announced()
    let before = lsn(0)
    let points = 0
    for (let ms = BEGIN_MS + 2_000; ms < BEGIN_MS + 20_000; ms += 500) {
      const { lsn: found } = await volumes.lsnAt(id, ms)
      assert.ok(found >= before, `${found} at ${ms} is before ${before}`)
      if (found > before) points++
      before = found
    }
    assert.ok(points > 5)
  })

  it('after the end of a writer includes what it wrote last', async () => {
    using fleet = await LocalFleet.start({ wallClockMs: BEGIN_MS })
    const { volumes } = fleet.client()
    const writer = await openNew(fleet)
    const id = writer.volume.volume
    await writeDurably(writer, put(5, 1))
    await fleet.pass(1_500)
    await writeDurably(writer, put(5, 2))
    writer.close()
    await fleet.pass(10_000)
    const betweenMs = fleet.wallClockMs
    await fleet.pass(10_000)
    const next = await volumes.open(id)
    await writeDurably(next, put(5, 3))
    await fleet.announced()
    assert.equal(await valueIn(await volumes.view(id, (await volumes.lsnAt(id, betweenMs)).lsn), 5), 2)
  })

  it('before the branch point is found in the parent', async () => {
    using fleet = await LocalFleet.start({ wallClockMs: BEGIN_MS })
    const { volumes } = fleet.client()
    const writer = await openNew(fleet)
    for (let value = 1; value <= 5; value++) {
      await writeDurably(writer, put(5, value))
      await fleet.pass(1_100)
    }
    const branchedMs = fleet.wallClockMs
    const base = writer.vdl
    const branch = await volumes.open(await volumes.branch(writer.volume.volume))
    await writeDurably(writer, put(5, 90))
    await writeDurably(branch, put(5, 6))
    await fleet.pass(2_500)
    await fleet.announced()
    const id = branch.volume.volume
    const parent = writer.volume.volume
    const early = await volumes.lsnAt(id, branchedMs - 2_000)
    assert.equal(early.volume, parent)
    assert.ok(early.lsn < base)
    assert.deepEqual(early, await volumes.lsnAt(parent, branchedMs - 2_000))
    const between = await volumes.lsnAt(id, branchedMs + 500)
    assert.ok(between.volume === id || between.lsn <= base, 'later writes of the parent are not visible')
    const late = await volumes.lsnAt(id, fleet.wallClockMs)
    assert.equal(late.volume, id)
    assert.ok(late.lsn > base)
    assert.equal(await valueIn(await volumes.view(id, late.lsn), 5), 6)
    await assert.rejects(volumes.lsnAt(id, BEGIN_MS), hasCode('ReadPointTooOld'))
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VolumeError } from '../../../src/protocol/errors.ts'
import { COPY_COUNTS } from '../../../src/protocol/group.ts'
import { WRITER_TERMS } from '../../../src/protocol/lease-terms.ts'
import { groupIndex, nodeId } from '../../../src/protocol/lsn.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import { readerLease } from '../../../src/volume/reading/storage-lease.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { previousEpoch, writerLease } from '../../../src/volume/writing/writer-lease.ts'
import { fullNodes, openNew, put, writeDurably } from '../../support/storage/blocks.ts'
import { type LocalClient, LocalFleet } from '../../support/storage/local-fleet.ts'

const { leaseMs } = WRITER_TERMS

function newHolder(fleet: LocalFleet) {
  const holder = {
    untilMs: 0,
    isFenced: false,
    get isHeld() {
      return holder.untilMs > fleet.nowMs
    },
    now: () => fleet.nowMs,
    renewed: (untilMs: number) => {
      holder.untilMs = untilMs
    },
    fenced: () => {
      holder.isFenced = true
    },
  }
  return holder
}

async function hold(fleet: LocalFleet, client: LocalClient, writer: VolumeWriter) {
  const holder = newHolder(fleet)
  void (await writerLease(client.dependencies, writer, holder)).run()
  await fleet.until('it has a lease', () => holder.isHeld)
  return holder
}

async function leasedWriter(fleet: LocalFleet) {
  const client = fleet.client()
  const writer = await openNew(fleet, client)
  await writeDurably(writer, put(1, 1))
  return { client, writer, id: writer.volume.volume, holder: await hold(fleet, client, writer) }
}

/** Separates these endpoints from all others. */
function cutOff(fleet: LocalFleet, names: readonly string[]): void {
  fleet.drop = ({ from, to }) => names.includes(from) !== names.includes(to)
}

function loseRegistry({ dependencies }: LocalClient): void {
  const fail = () => Promise.reject(new VolumeError('Unreachable', 'the registry is away'))
  Object.assign(dependencies, { registry: { get: fail, cas: fail, list: fail, changes: fail } })
}

const membersOf = (writer: VolumeWriter) => writer.replication.groups.get(groupIndex(0))?.config.members ?? []

/** Zone a and the tail of zone b. The other three members are a read quorum as well. */
const halfOf = (writer: VolumeWriter): string[] =>
  membersOf(writer)
    .filter(({ zone, kind }) => zone === 'a' || (zone === 'b' && kind === 'tail'))
    .map(({ address }) => address)

describe('the storage lease of a writer', () => {
  for (const copies of COPY_COUNTS) {
    it(`is kept without the registry, and ends before the next writer serves: ${copies} copies`, async () => {
      using fleet = await LocalFleet.start({ copies })
      const { client, id, holder } = await leasedWriter(fleet)
      loseRegistry(client)
      await fleet.pass(2 * leaseMs)
      assert(holder.isHeld)
      cutOff(fleet, [client.name, ...(copies === 1 ? [] : ['a1', 'a2'])])
      await fleet.client().volumes.open(id)
      const openedMs = fleet.nowMs
      await fleet.pass(2 * leaseMs)
      assert(holder.untilMs <= openedMs + leaseMs)
    })
  }

  it('is kept with only the three full segments', async () => {
    using fleet = await LocalFleet.start()
    const { client, writer, holder } = await leasedWriter(fleet)
    loseRegistry(client)
    cutOff(fleet, [client.name, ...fullNodes(writer)])
    await fleet.pass(2 * leaseMs)
    assert(holder.isHeld)
  })

  it('is kept with a read quorum while the registry has no later epoch', async () => {
    using fleet = await LocalFleet.start()
    const { client, writer, id, holder } = await leasedWriter(fleet)
    cutOff(fleet, [client.name, ...halfOf(writer)])
    await fleet.pass(2 * leaseMs)
    assert(holder.isHeld)
    fleet
      .client()
      .volumes.open(id)
      .catch(() => {})
    await fleet.until('it is fenced', () => holder.isFenced)
  })

  it('is not renewed by a read quorum whose members were replaced', async () => {
    using fleet = await LocalFleet.start({ nodesPerZone: 4 })
    const { client, writer, id, holder } = await leasedWriter(fleet)
    const half = halfOf(writer)
    loseRegistry(client)
    cutOff(fleet, [client.name, ...half])
    const { membership, volumes } = fleet.client()
    await membership.replace(
      { placement: id, group: groupIndex(0) },
      new Map(half.map((node) => [nodeId(node), undefined])),
    )
    await writeDurably(await volumes.open(id), put(1, 2))
    await fleet.pass(leaseMs)
    assert(!holder.isHeld)
  })

  it('is kept while all members are replaced under an idle writer', async () => {
    using fleet = await LocalFleet.start({ copies: 1 })
    const { writer, id, holder } = await leasedWriter(fleet)
    const lost = new Map(membersOf(writer).map(({ node }) => [node, undefined]))
    await fleet.client().membership.replace({ placement: id, group: groupIndex(0) }, lost)
    for (let ms = 0; ms < 2 * leaseMs; ms += 100) {
      assert(holder.isHeld)
      await fleet.pass(100)
    }
  })

  it('counts from the moment at which a probe was sent', async () => {
    using fleet = await LocalFleet.start()
    const { client, holder } = await leasedWriter(fleet)
    let sentMs: number | undefined
    fleet.drop = ({ to, type }) => {
      if (to !== client.name || type !== MessageType.RESULT || sentMs !== undefined) return false
      sentMs = fleet.nowMs
      fleet.jump(1000)
      for (const node of fleet.nodes.values()) node.message = () => {}
      return false
    }
    await fleet.pass(leaseMs)
    assert(sentMs !== undefined && holder.untilMs <= sentMs + leaseMs && holder.untilMs > sentMs + leaseMs - 100)
  })

  it('ends when the volume is retired, also for an idle writer of a branch without data of its own', async () => {
    using fleet = await LocalFleet.start()
    const { client, id } = await leasedWriter(fleet)
    const branch = await client.volumes.branch(id)
    const holder = await hold(fleet, client, await client.volumes.open(branch))
    loseRegistry(client)
    await fleet.client().volumes.retire(branch)
    await fleet.pass(2 * WRITER_TERMS.probeMs)
    assert(holder.isFenced)
  })

  it('follows the last opening that can have had a writer', async () => {
    using fleet = await LocalFleet.start()
    const first = await openNew(fleet)
    const { volume: id } = first.volume
    assert.equal(previousEpoch(first), 0)
    const interrupted = fleet.client()
    cutOff(fleet, [interrupted.name])
    interrupted.volumes.open(id).catch(() => {})
    await fleet.pass(100)
    const third = await fleet.client().volumes.open(id)
    assert.deepEqual([third.volume.epoch, previousEpoch(third)], [3, 1])
  })
})

describe('the storage lease of a reader', () => {
  it('outlasts writers and the registry, and ends when the reader is cut off', async () => {
    using fleet = await LocalFleet.start()
    const { id, writer } = await leasedWriter(fleet)
    const client = fleet.client()
    const holder = newHolder(fleet)
    void (await readerLease(client.dependencies, id, writer.vdl, holder)).run()
    loseRegistry(client)
    await fleet.client().volumes.open(id)
    await fleet.pass(40_000)
    assert(holder.isHeld && !holder.isFenced)
    cutOff(fleet, [client.name, 'a1', 'a2'])
    await fleet.pass(30_000)
    assert(!holder.isHeld)
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { LocalFleet, SMALL } from '../../../test/support/storage/local-fleet.ts'
import { checkHistory, contentAt, SourceVolume } from '../../../test/support/storage/source-volume.ts'
import { ZERO_LSN } from '../../protocol/lsn.ts'
import { copySource, type FollowingEvent, followSource } from './following.ts'
import { PieceApplier } from './piece-applier.ts'
import type { PieceSource } from './piece-source.ts'
import { fenceVolume, promoteVolume, rejoinVolume } from './takeover.ts'

/** A source with some data, and the empty volume of a secondary. */
async function start(seed: number) {
  const fleet = await LocalFleet.start({ zones: ['a'], nodesPerZone: 1, copies: 1 })
  const random = new Random(seed)
  const { volumes } = fleet.client()
  const source = await SourceVolume.open(fleet, random)
  await source.change(20)
  const id = await volumes.create(SMALL)
  const dependencies = {
    source: source as PieceSource,
    pause: (ms: number) => fleet.pass(ms),
    isWanted: () => true,
    onEvent: () => {},
  }
  /** Opens a volume in a process of its own, after a complete copy if it has none. */
  const open = async (volume = id) => {
    const writer = await fleet.client().volumes.open(volume)
    await copySource(writer, 1, dependencies)
    return { writer, applier: await PieceApplier.open(writer, { term: 1, batchChangesMax: 6 }) }
  }
  return { fleet, random, volumes, source, id, dependencies, open, [Symbol.dispose]: () => fleet.close() }
}

async function catchUp(applier: PieceApplier, source: SourceVolume): Promise<void> {
  await applier.apply(await source.read(applier.position))
  await applier.sync()
}

describe('the volume of a secondary', () => {
  for (const seed of [1, 2])
    it(`has a state of the source at every LSN, and continues exactly after crashes (seed ${seed})`, async () => {
      using test = await start(seed)
      const { fleet, random, volumes, source, id } = test
      for (let round = 0; round < 5; round++) {
        const { writer, applier } = await test.open()
        await source.change(15)
        const applied = applier.apply(await source.read(applier.position)).catch(() => {})
        await fleet.pass(random.fraction() * 6)
        writer.close()
        await applied
      }
      await catchUp((await test.open()).applier, source)
      await fleet.announced()
      assert.equal(await contentAt(volumes, id), await contentAt(volumes, source.id))
      assert((await checkHistory(volumes, id, ZERO_LSN)).size > 15, 'large pieces are divided')
    })

  it('has no superblock during a complete copy, and keeps nothing of one that was interrupted', async () => {
    using test = await start(4)
    const { fleet, volumes, source, id } = test
    const writer = await volumes.open(id)
    let parts = 0
    const interrupted = { ...test.dependencies, isWanted: () => parts < 2, onEvent: () => void parts++ }
    assert.equal(await copySource(writer, 1, interrupted), undefined)
    await writer.sync()
    await assert.rejects(PieceApplier.open(writer, { term: 1 }), { code: 'Empty' })
    await assert.rejects(promoteVolume(volumes, id, 2), { code: 'Empty' })
    await source.change(30)
    const copy = await source.beginCopy()
    // Sources leave out blocks of zeros.
    const read: typeof copy.read = async (from) => {
      const part = await copy.read(from)
      return 'needsCopy' in part ? part : { ...part, blocks: part.blocks.filter(({ bytes }) => bytes.some(Boolean)) }
    }
    test.dependencies.source = { read: source.read, confirm: () => {}, beginCopy: async () => ({ ...copy, read }) }
    await test.open()
    await fleet.announced()
    assert.deepEqual([...(await checkHistory(volumes, id, ZERO_LSN))], [copy.position.lsn])
  })

  it('refuses gaps, repeats, parts of mini-transactions and earlier terms without a change', async () => {
    using test = await start(5)
    const { source } = test
    const { applier, writer } = await test.open()
    await source.change(10)
    const piece = await source.read(applier.position)
    const { records, to } = piece
    const inside = records.findIndex(({ toCpl }) => toCpl > 0)
    const { lastLsn } = writer
    await assert.rejects(applier.apply({ to, records: records.slice(1) }), { code: 'Gap' })
    await assert.rejects(applier.apply({ to, records: records.toSpliced(3, 1) }), { code: 'Gap' })
    const part = { records: records.slice(0, inside + 1), to: { ...to, lsn: records[inside]?.lsn ?? to.lsn } }
    await assert.rejects(applier.apply(part), { code: 'Gap' })
    await assert.rejects(applier.apply({ records, to: { ...to, volume: test.id } }), { code: 'Gap' })
    await assert.rejects(applier.apply({ records, to: { ...to, term: 0 } }), { code: 'OldTerm' })
    assert.equal(writer.lastLsn, lastLsn)
    await applier.apply({ records, to: { ...to, term: 2 } })
    await applier.sync()
    await assert.rejects(applier.apply({ records, to: { ...to, term: 2 } }), { code: 'Gap' })
    await assert.rejects((await test.open()).applier.apply({ records: [], to }), { code: 'OldTerm' })
  })

  it('follows a source that fails now and then, confirms only what is durable, and ends when a copy is needed', async () => {
    using test = await start(6)
    const { source } = test
    const { applier, writer } = await test.open()
    const events: FollowingEvent[] = []
    let reads = 0
    const unsteady: PieceSource = {
      beginCopy: () => source.beginCopy(),
      confirm: ({ lsn }) => assert(lsn < applier.position.lsn || writer.vdl === writer.lastLsn),
      read: async (after) => {
        if (++reads % 3 === 0) throw new Error('no answer')
        if (reads > 9) return { needsCopy: 'the log is gone' }
        await source.change(5)
        return source.read(after)
      },
    }
    const end = await followSource(applier, {
      ...test.dependencies,
      source: unsteady,
      onEvent: (event) => events.push(event),
    })
    assert.deepEqual(end, { needsCopy: 'the log is gone' })
    assert.equal(events.filter(({ is }) => is === 'problem').length, 3)
    assert.deepEqual(events.findLast((event) => event.is === 'durable')?.position, applier.position)
  })
})

describe('a change of the primary', () => {
  it('lets the former primary and another secondary continue without a copy, and keeps what was not shipped', async () => {
    using test = await start(7)
    const { fleet, random, volumes, source, id } = test
    const otherId = await volumes.create(SMALL)
    const [first, other] = [await test.open(), await test.open(otherId)]
    await source.change(10)
    const piece = await source.read(first.applier.position)
    for (const { applier } of [first, other]) await applier.apply(piece).then(() => applier.sync())
    await source.change(10)
    const unshipped = await contentAt(volumes, source.id)

    const takeover = await promoteVolume(volumes, id, 2)
    assert.deepEqual(takeover.from, { volume: source.id, lsn: piece.to.lsn })
    assert.deepEqual(await promoteVolume(volumes, id, 2), takeover)
    await assert.rejects(catchUp(first.applier, source), { code: 'Fenced' })
    await assert.rejects(test.open(), { code: 'Promoted' })
    const primary = await SourceVolume.open(fleet, random, id)
    primary.term = 2
    await primary.change(10)

    const own = { volume: source.id, own: [source.id], branch: volumes.newId() }
    const rejoined = await rejoinVolume(volumes, own, takeover)
    assert.deepEqual(await rejoinVolume(volumes, own, takeover), rejoined)
    assert(rejoined.isBranched && rejoined.unshipped !== null)
    assert.equal(await contentAt(volumes, source.id, rejoined.unshipped), unshipped)
    await assert.rejects(volumes.open(source.id))
    await other.applier.adopt(takeover)
    for (const applier of [(await test.open(own.branch)).applier, other.applier]) await catchUp(applier, primary)
    await fleet.announced()
    for (const each of [own.branch, otherId]) assert.equal(await contentAt(volumes, each), await contentAt(volumes, id))
  })

  it('leaves nothing behind after a switchover, and needs a copy for a point of another volume', async () => {
    using test = await start(8)
    const { volumes, source, id } = test
    const { applier } = await test.open()
    await source.change(5)
    const end = await fenceVolume(volumes, source.id)
    await catchUp(applier, source)
    const takeover = await promoteVolume(volumes, id, 2)
    assert.deepEqual(takeover.from, end)
    const own = { volume: source.id, own: [source.id], branch: volumes.newId() }
    const foreign = { ...takeover, from: { ...end, volume: volumes.newId() } }
    assert.deepEqual(await rejoinVolume(volumes, own, foreign), { unshipped: end.lsn, isBranched: false })
    assert.deepEqual(await rejoinVolume(volumes, own, takeover), { unshipped: null, isBranched: true })
  })
})

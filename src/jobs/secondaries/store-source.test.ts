import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { clusterRecord } from '../../../test/support/fakes/cluster-records.ts'
import { MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { LocalFleet, SMALL } from '../../../test/support/storage/local-fleet.ts'
import { contentAt, SourceVolume } from '../../../test/support/storage/source-volume.ts'
import type { ArchivePoint } from '../../backup/archive/archive-objects.ts'
import { encodeLog } from '../../backup/archive/archived-log.ts'
import { VolumeArchive } from '../../backup/archive/volume-archive.ts'
import { newRecoveryKey } from '../../backup/repository/recovery-key.ts'
import { Repository, type SealedObject } from '../../backup/repository/repository.ts'
import { copySource } from '../../backup/secondary/following.ts'
import { PieceApplier } from '../../backup/secondary/piece-applier.ts'
import type { Piece, SourcePosition } from '../../backup/secondary/piece-source.ts'
import { uploadVolume } from '../../backup/snapshots/snapshot-upload.ts'
import { lsn, volumeName } from '../../protocol/lsn.ts'
import type { ArchiveOrigin } from '../archives/archive-origin.ts'
import { StoreSource } from './store-source.ts'

const { name, resourceId, createdMs, engine, engineVersion, masterUser, masterPassword, settings } = clusterRecord()
const CLUSTER = {
  ...{ name, resourceId, createdMs, engine, engineVersion, masterUser, masterPassword, settings },
  ...{ databaseName: null, hasData: true, parameterGroup: null, tags: [] },
}

/** A store, and a secondary with a copy of the first archive in it. */
async function start() {
  const fleet = await LocalFleet.start({ zones: ['a'], nodesPerZone: 1, copies: 1 })
  const { volumes } = fleet.client()
  const store = new MemoryStore()
  const repository = new Repository(store, 'east', newRecoveryKey())
  const random = new Random(1)
  const put = ({ key, bytes }: SealedObject) => store.create(key, bytes).then(() => key)
  let points = 0
  let nowMs = 0

  /** @param origin its volume is a branch at that point, if there is one */
  async function newArchive(cluster = CLUSTER, origin?: ArchiveOrigin) {
    const branch = origin?.lsn == null ? undefined : await volumes.branch(origin.volume, origin.lsn)
    const volume = await SourceVolume.open(fleet, random, branch)
    const archive = new VolumeArchive(repository, volumeName(volume.id))
    const newPoint = (at: number): ArchivePoint => ({ id: `p${++points}`, lsn: at, timeMs: points * 1000 })
    let last: ArchivePoint
    const storeBase = async (): Promise<void> => {
      const view = await volumes.view(volume.id, lsn(last.lsn))
      const options = { repository, previous: undefined, signal: new AbortController().signal, onProgress: () => {} }
      await put(await archive.sealJson({ kind: 'base', point: last }, { contents: await uploadVolume(view, options) }))
    }
    const storeLog = async (): Promise<string> => {
      await volume.change(8)
      const from = last
      const { records, to } = await volume.read({ ...volume.position, lsn: lsn(from.lsn) })
      last = newPoint(to.lsn)
      return put(await archive.seal({ kind: 'log', from: from.id, point: last }, encodeLog(lsn(from.lsn), records)))
    }
    if (branch === undefined) await volume.change(8)
    last = newPoint(origin?.lsn ?? volume.position.lsn)
    await put(await archive.sealJson({ kind: 'cluster', point: last }, { cluster, origin }))
    await storeBase()
    return { id: volume.id, storeBase, storeLog, end: () => lsn(last.lsn) }
  }

  const first = await newArchive()
  const pause = async (ms: number): Promise<void> => {
    nowMs += ms
  }
  const source = new StoreSource({ repository, clusterId: resourceId, now: () => nowMs, pause })
  const writer = await volumes.open(await volumes.create(SMALL))
  await copySource(writer, 0, { source, pause, isWanted: () => true, onEvent: () => {} })
  const applier = await PieceApplier.open(writer, { term: 0 })
  const read = async (after: SourcePosition = applier.position): Promise<Piece> => {
    const piece = await source.read(after)
    return 'needsCopy' in piece ? assert.fail(piece.needsCopy) : piece
  }
  return {
    fleet,
    volumes,
    store,
    first,
    newArchive,
    source,
    writer,
    applier,
    read,
    pause,
    [Symbol.dispose]: () => fleet.close(),
  }
}

describe('a backup store as the source of a secondary', () => {
  it('gives the pieces of its cluster in order, also from the middle of one', async () => {
    using test = await start()
    const { first, applier, read, volumes } = test
    await first.storeLog()
    await first.storeLog()
    await test.newArchive({ ...CLUSTER, resourceId: 'cluster-OTHER' })
    const { records, cluster } = await read()
    assert.equal(cluster?.masterPassword, masterPassword)
    const count = records.findIndex(({ toCpl }, i) => i > 3 && toCpl === 0) + 1
    await applier.apply({
      records: records.slice(0, count),
      to: { ...applier.position, lsn: lsn(records[count - 1]?.lsn ?? 0) },
    })
    for (let piece = await read(); piece.records.length > 0; piece = await read()) await applier.apply(piece)
    await applier.sync()
    await test.fleet.announced()
    assert.equal(await contentAt(volumes, test.writer.volume.volume), await contentAt(volumes, first.id))
  })

  it('asks for a copy when the next piece stays missing, but not when it is only late', async () => {
    using test = await start()
    const { first, store, source, applier } = test
    const key = await first.storeLog()
    await first.storeBase()
    const late = store.objects.get(key) ?? assert.fail()
    store.objects.delete(key)
    await assert.rejects(source.read(applier.position), /does not have the next piece/)
    store.objects.set(key, late)
    await applier.apply(await test.read())

    store.objects.delete(await first.storeLog())
    await first.storeBase()
    await assert.rejects(source.read(applier.position), /does not have the next piece/)
    await test.pause(10_000)
    assert.deepEqual(await source.read(applier.position), {
      needsCopy: 'the backup store does not have the next piece of the log',
    })
    assert((await source.beginCopy()).position.lsn > applier.position.lsn)
  })

  it('asks for a copy when the cluster continues with another volume', async () => {
    using test = await start()
    const next = await test.newArchive()
    assert.deepEqual(await test.source.read(test.applier.position), {
      needsCopy: 'the source was backtracked or upgraded',
    })
    assert.equal((await test.source.beginCopy()).position.volume, next.id)
  })

  it('continues with the branch on which a former primary has rejoined, once it has the end of the log before', async () => {
    using test = await start()
    const { first, store, source, applier, read, volumes } = test
    const key = await first.storeLog()
    const late = store.objects.get(key) ?? assert.fail()
    store.objects.delete(key)
    const next = await test.newArchive(CLUSTER, { volume: first.id, lsn: first.end() })
    await next.storeLog()
    await assert.rejects(source.read(applier.position), /does not have the next piece/)
    store.objects.set(key, late)
    while (applier.position.volume !== next.id || applier.position.lsn < next.end()) await applier.apply(await read())
    await applier.sync()
    await test.fleet.announced()
    assert.equal(await contentAt(volumes, test.writer.volume.volume), await contentAt(volumes, next.id))
  })

  it('says why it cannot continue after a failover or a reseed of its source', async () => {
    for (const isBranch of [true, false]) {
      using test = await start()
      const { first, source, applier } = test
      const origin = { volume: first.id, lsn: isBranch ? first.end() : null }
      await first.storeLog()
      await applier.apply(await test.read())
      await test.newArchive(CLUSTER, origin)
      assert.match(JSON.stringify(await source.read(applier.position)), isBranch ? /global failover/ : /reseeded/)
    }
  })

  it('reports a damaged piece until there is a later copy, and never takes a store that fails for one without news', async () => {
    using test = await start()
    const { first, store, source, applier } = test
    store.objects.set(await first.storeLog(), new Uint8Array(100))
    await assert.rejects(source.read(applier.position), { code: 'Corrupt' })
    await first.storeBase()
    assert.deepEqual(await source.read(applier.position), { needsCopy: 'a piece in the backup store is damaged' })
    store.fault = () => 'before'
    await assert.rejects(source.read(applier.position), { code: 'Unavailable' })
  })
})

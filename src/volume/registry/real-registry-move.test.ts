import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { after, afterEach, before, beforeEach, describe, it } from 'node:test'
import { pause, until } from '../../../test/support/harness/waiting.ts'
import { EtcdCluster } from '../../../test/support/region/etcd-cluster.ts'
import type { EtcdClient } from '../../system/etcd/etcd-client.ts'
import { CellCache } from './cell-cache.ts'
import { EtcdRegistry } from './real-etcd-registry.ts'
import { formatRegistryAddress, openRegistry } from './real-registry.ts'
import { RegistryFile } from './real-registry-file.ts'
import { moveToEtcd, moveToFile } from './real-registry-move.ts'
import { serveRegistry } from './real-registry-server.ts'
import { type Registry, RegistryMoved, update } from './registry.ts'
import { createPointer, placeOfCells } from './sqlite-pointer.ts'
import { SqliteRegistry } from './sqlite-registry.ts'

describe('a registry that moves between its file and etcd', () => {
  let cluster: EtcdCluster
  let etcd: EtcdClient
  let path: string
  let registry: RegistryFile
  let files = 0
  before(async () => {
    cluster = await EtcdCluster.start()
    etcd = cluster.client()
  })
  after(() => cluster.close())
  beforeEach(async () => {
    await etcd.txn({ apply: [{ deletePrefix: '' }] })
    path = `${cluster.home().registry}.${files++}`
    registry = RegistryFile.open(path)
  })
  afterEach(() => registry.close())

  const cellOf = async (key: string, from: Registry = registry) => (await from.get(key)) ?? assert.fail(`no ${key}`)

  /** A client whose transactions go through `intercept`. */
  const intercepted = (intercept: EtcdClient['txn']): EtcdClient => Object.assign(cluster.client(), { txn: intercept })

  /** A client that fails before or after a transaction, as the process does that is killed there. */
  function failingAt(moment: number): EtcdClient {
    let moments = 0
    return intercepted(async (transaction) => {
      if (moments++ === moment) throw new Error('killed')
      const result = await etcd.txn(transaction)
      if (moments++ === moment) throw new Error('killed')
      return result
    })
  }

  it('gives every cell a higher version, and accepts none from before', async () => {
    await registry.cas('a', 0, 'x')
    for (let i = 0; i < 20; i++) await update(registry, 'b', () => `é ${i}`)
    for (const move of [moveToEtcd, moveToFile, moveToEtcd]) {
      await update(registry, 'deleted', () => '')
      const highest = (await cellOf('deleted')).version
      await update(registry, 'deleted', () => null)
      await move(path, etcd)
      await move(path, etcd)
      const [a, b] = [await cellOf('a'), await cellOf('b')]
      assert.deepEqual([a.value, b.value, await registry.list('')], ['x', 'é 19', ['a', 'b']])
      assert.ok(highest < a.version && a.version <= b.version)
      for (let version = Math.max(1, highest - 25); version <= highest; version++)
        for (const key of ['a', 'deleted']) assert.equal(await registry.cas(key, version, 'wrong'), false)
    }
  })

  it('fails the statements of a process that has the file open', async () => {
    await registry.cas('a', 0, 'x')
    using database = new DatabaseSync(path)
    const read = database.prepare('SELECT value, version FROM cell WHERE key = ?')
    const write = database.prepare("INSERT OR REPLACE INTO cell (key, value, version) VALUES ('a', 'y', 9)")
    assert.equal(read.get('a')?.value, 'x')
    await moveToEtcd(path, etcd)
    assert.throws(() => read.get('a'), /no such table/)
    assert.throws(() => write.run(), /no such table/)
    assert.throws(() => SqliteRegistry.open(path), RegistryMoved)
  })

  it('loses no update, and a cache misses none, while it moves', async () => {
    const keys = Array.from({ length: 230 }, (_, i) => `node/${1000 + i}`)
    for (const key of keys) await registry.cas(key, 0, key)
    const cache = () => new CellCache({ registry, defer: setImmediate }, 'node/', (value) => value)
    const running = cache()
    let [count, isDone] = [0, false]
    const counting = (async () => {
      for (let version = 0; !isDone; await pause(1)) {
        const next = await update(registry, 'node/count', (value) => String(Number(value ?? 0) + 1))
        assert.ok(next > version)
        version = next
        assert.equal((await running.read()).get('node/count'), String(++count))
      }
    })()
    for (const move of [moveToEtcd, moveToFile]) {
      await move(path, etcd)
      const before = count
      await Promise.race([counting, until('more updates', () => count > before + 2)])
      await update(registry, keys.pop() as string, () => null)
      for (const each of [running, cache()]) assert.deepEqual([...(await each.read()).keys()], [...keys, 'node/count'])
    }
    isDone = true
    await counting
  })

  it('finishes a move that was interrupted at any point', async () => {
    await registry.cas('a', 0, 'x')
    const survives = (moving: Promise<void>) =>
      moving.then(
        () => true,
        (error) => error.message !== 'killed' && assert.fail(error),
      )
    for (let moment = 0, isComplete = false; !isComplete; moment++) {
      isComplete = await survives(moveToEtcd(path, failingAt(moment)))
      await moveToEtcd(path, etcd)
      assert.equal((await cellOf('a', new EtcdRegistry(etcd))).value, 'x')
      await survives(moveToFile(path, failingAt(moment)))
      await moveToFile(path, etcd)
      assert.deepEqual([placeOfCells(path), (await cellOf('a')).value], ['here', 'x'])
    }
  })

  it('is finished by its users when the process that moved it has ended', async () => {
    await registry.cas('a', 0, 'x')
    await assert.rejects(moveToEtcd(path, failingAt(2)))
    assert.equal(placeOfCells(path), 'leaving')
    const other = RegistryFile.open(path)
    const cells = await Promise.all([cellOf('a'), cellOf('a', other)])
    other.close()
    assert.deepEqual(cells[0], cells[1])
    assert.equal(placeOfCells(path), 'away')
  })

  it('does not replace another registry in etcd, and is never empty because etcd is', async () => {
    await registry.cas('a', 0, 'x')
    const other = `${path}.other`
    await moveToEtcd(other, etcd)
    await assert.rejects(moveToEtcd(path, etcd), { code: 'Conflict' })
    assert.equal((await cellOf('a')).value, 'x')
    await etcd.txn({ apply: [{ deletePrefix: '' }] })
    await assert.rejects(moveToFile(other, etcd), { code: 'Conflict' })
    await assert.rejects(new EtcdRegistry(etcd).get('a'), /etcd has no registry/)
  })

  it('is reached from a new pointer, without the sockets of zones', async () => {
    await registry.cas('a', 0, 'x')
    assert.throws(() => createPointer(path), { code: 'AlreadyExists' })
    await moveToEtcd(path, etcd)
    const [pointer, socket] = [`${path}.pointer`, `${cluster.home().sockets}/registry.a`]
    createPointer(pointer)
    createPointer(pointer)
    const zone = await serveRegistry(socket, () => assert.fail('the zone was asked'))
    try {
      assert.equal((await cellOf('a', await openRegistry(formatRegistryAddress([socket], pointer)))).value, 'x')
    } finally {
      await zone.close()
      rmSync(socket, { force: true })
    }
  })

  it('recognises its own change when the answer was lost, also below a later one', async () => {
    await moveToEtcd(path, etcd)
    const repeating = (between: () => Promise<unknown>, isFirstLost: boolean) =>
      new EtcdRegistry(
        intercepted(async (transaction) => {
          if (!isFirstLost) await etcd.txn(transaction)
          await between()
          return { ...(await etcd.txn(transaction)), outcome: 'uncertain' }
        }),
      )
    assert.equal(await repeating(async () => {}, false).cas('a', 0, 'x'), true)
    const change = (value: string) => () => update(registry, 'a', () => value)
    assert.equal(await repeating(change('z'), false).cas('a', (await cellOf('a')).version, 'y'), true)
    assert.equal(await repeating(change('same'), true).cas('a', (await cellOf('a')).version, 'same'), false)
  })
})

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import type { Readable } from 'node:stream'
import { after, describe, it } from 'node:test'
import { clusterRecord, instanceRecord } from '../../../test/support/fakes/cluster-records.ts'
import { endWithUs } from '../../../test/support/harness/child-processes.ts'
import type { EndpointRecord } from './cluster-records.ts'
import { ControlStore } from './control-store.ts'

const folder = mkdtempSync(join(tmpdir(), 'borealis-control-'))
after(() => rmSync(folder, { recursive: true }))
let files = 0
const newFile = (): string => join(folder, `${++files}.sqlite`)

const endpoint: EndpointRecord = {
  name: 'analytics',
  resourceId: 'cluster-endpoint-ONE',
  cluster: 'demo',
  createdMs: 0,
  address: '127.20.9.8',
  type: 'READER',
  staticMembers: [],
  excludedMembers: [],
}

function filled(path = newFile()): ControlStore {
  const store = ControlStore.open(path)
  store.putCluster(clusterRecord())
  store.putInstance(instanceRecord('demo-2'))
  store.putInstance(instanceRecord('demo-1'))
  store.putEndpoint(endpoint)
  return store
}

const everything = (store: ControlStore): unknown => [store.clusters(), store.instances(), store.endpoints()]

describe('the control plane’s database', () => {
  it('returns records sorted by name, also after it was reopened', () => {
    const path = newFile()
    const store = filled(path)
    assert.deepEqual(
      store.instancesOf('demo').map(({ name }) => name),
      ['demo-1', 'demo-2'],
    )
    assert.deepEqual([...store.addresses()].sort(), ['127.20.0.1', '127.20.0.2', '127.20.9.8', '127.20.9.9'])
    const before = everything(store)
    store.close()
    const again = ControlStore.open(path)
    assert.deepEqual(everything(again), before)
    again.close()
  })

  it('undoes a failed transaction in all lists, without reading the records again', () => {
    const store = filled()
    const before = store.instances()
    const state = () => [
      everything(store),
      store.instancesOf('demo'),
      store.instancesOf('new'),
      store.endpointsOf('demo'),
      store.clusterById(clusterRecord().resourceId),
    ]
    const expected = state()
    const fail = (): never => {
      store.putInstance(instanceRecord('demo-0'))
      store.removeInstance('demo-2')
      store.renameCluster('demo', 'new')
      assert.equal(store.clusterById(clusterRecord().resourceId)?.name, 'new')
      store.reload()
      store.removeEndpoint('analytics')
      throw new Error('refused')
    }
    assert.throws(() => store.transaction(fail), /refused/)
    assert.deepEqual(state(), expected)
    assert.equal(store.instance('demo-1'), before[0])
    store.close()
  })

  it('does not build its lists for each call', () => {
    const store = filled()
    assert.equal(store.clusters(), store.clusters())
    assert.equal(store.instances(), store.instances())
    store.close()
  })

  it('keeps committed changes when its process does not close it', () => {
    const path = newFile()
    const store = filled(path)
    store.database.exec('BEGIN IMMEDIATE')
    store.database.exec('DELETE FROM instance')
    // Opens the file like another process.
    const other = ControlStore.open(path)
    assert.deepEqual(other.instances(), store.instances())
    other.close()
    store.database.exec('ROLLBACK')
    store.close()
  })

  it('reads clusters of versions that had only one engine as PostgreSQL clusters', () => {
    const path = newFile()
    const store = filled(path)
    store.database.exec(`UPDATE cluster SET record = json_remove(record, '$.engine')`)
    store.close()
    const reopened = ControlStore.open(path)
    assert.deepEqual(reopened.clusters(), [clusterRecord({ engine: 'aurora-postgresql' })])
    reopened.close()
  })

  it('can only be read by its owner', () => {
    const path = newFile()
    filled(path).close()
    assert.equal(statSync(path).mode & 0o777, 0o600)
  })

  it('restores file and memory when a transaction fails', () => {
    const path = newFile()
    const store = filled(path)
    const before = everything(store)
    const fails = (): never => {
      throw new Error('no')
    }
    for (const body of [
      () => store.putCluster(clusterRecord({ term: 2, writer: 'demo-2' })),
      () => store.removeInstance('demo-1'),
      () => store.transaction(() => store.putInstance(instanceRecord('demo-3'))),
      () => store.renameCluster('demo', 'other'),
      () => store.removeEndpoint('analytics'),
    ]) {
      assert.throws(() => store.transaction(() => [body(), fails()]), { message: 'no' })
      assert.deepEqual(everything(store), before)
    }
    // The next transaction succeeds, so none was left open.
    store.putCluster(clusterRecord({ term: 7 }))
    store.close()
    const again = ControlStore.open(path)
    assert.equal(again.cluster('demo')?.term, 7)
    assert.deepEqual(again.instances(), (before as unknown[])[1])
    again.close()
  })

  it('restores its memory also when SQLite has ended the transaction, as on a full disk', () => {
    const store = filled()
    const before = everything(store)
    store.database.exec(`CREATE TEMP TRIGGER full BEFORE UPDATE ON instance BEGIN SELECT RAISE(ROLLBACK, 'full'); END`)
    const change = () => [
      store.putCluster(clusterRecord({ term: 2 })),
      store.putInstance(instanceRecord('demo-1', { run: 2 })),
    ]
    assert.throws(() => store.transaction(change), /full/)
    assert.deepEqual(everything(store), before)
    store.database.exec('DROP TRIGGER full')
    store.transaction(change)
    assert.deepEqual([store.cluster('demo')?.term, store.instance('demo-1')?.run], [2, 2])
    store.close()
  })

  it('waits for another process that has locked it', async () => {
    const path = newFile()
    filled(path).close()
    const hold = `const { DatabaseSync } = require('node:sqlite'); const database = new DatabaseSync(process.argv[1])
      database.exec('BEGIN EXCLUSIVE'); console.log('held'); setTimeout(() => database.exec('COMMIT'), 500)`
    const other = endWithUs(spawn(process.execPath, ['-e', hold, path], { stdio: ['ignore', 'pipe', 'ignore'] }))
    await once(other.stdout as Readable, 'data')
    const store = ControlStore.open(path)
    assert.equal(store.putCluster(clusterRecord({ term: 9 })).term, 9)
    store.close()
  })

  it('refuses an instance without a cluster, and keeps its records', () => {
    const store = filled()
    const before = everything(store)
    assert.throws(() => store.putInstance(instanceRecord('lost', { cluster: 'nowhere' })), /FOREIGN KEY/)
    assert.throws(() => store.removeCluster('demo'), /FOREIGN KEY/)
    assert.deepEqual(everything(store), before)
    store.close()
  })

  it('renames a cluster in its instances and endpoints', () => {
    const path = newFile()
    const store = filled(path)
    store.renameCluster('demo', 'other')
    for (const each of [store, ControlStore.open(path)]) {
      assert.equal(each.cluster('demo'), undefined)
      assert.deepEqual(each.cluster('other'), clusterRecord({ name: 'other' }))
      assert.deepEqual(
        each.instancesOf('other').map(({ name }) => name),
        ['demo-1', 'demo-2'],
      )
      assert.deepEqual(each.endpointsOf('other'), [{ ...endpoint, cluster: 'other' }])
      each.close()
    }
  })

  it('removes a cluster without instances, together with its endpoints', () => {
    const store = filled()
    for (const name of ['demo-1', 'demo-2']) store.removeInstance(name)
    store.removeCluster('demo')
    assert.deepEqual(everything(store), [[], [], []])
    store.close()
  })

  it('of a newer version is refused and not changed', () => {
    const path = newFile()
    filled(path).close()
    const database = new DatabaseSync(path)
    database.exec('PRAGMA user_version = 99')
    database.close()
    assert.throws(() => ControlStore.open(path), { code: 'UnsupportedFormat' })
  })
})

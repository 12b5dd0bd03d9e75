import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import {
  clusterRecord,
  instanceRecord,
  observationOf,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import type { InstanceCommand } from '../../instance/messages/instance-command.ts'
import type { InstanceReport } from '../../instance/messages/instance-report.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { ClusterPasswords, UnconfirmedPasswords } from './cluster-passwords.ts'

const CHANGE = { id: 'a', password: 'new', previous: 'secret' }

/** A cluster with a writer and a reader, which report what each test sets. */
function open(cluster: Partial<ClusterRecord> = {}) {
  const store = ControlStore.open(':memory:')
  createControlTables(store.database)
  const { resourceId } = store.putCluster(clusterRecord(cluster))
  for (const name of ['demo-1', 'demo-2']) store.putInstance(instanceRecord(name))
  const reports = new Map<string, Partial<InstanceReport>>([
    ['demo-1', { role: 'writer' }],
    ['demo-2', { lagMs: 0 }],
  ])
  const told: [string, InstanceCommand][] = []
  const observe = () => {
    const nowMs = performance.now()
    const seen = [...reports].map(([name, report]) => seenInstance(reportOf(name, report), { reportedAtMs: nowMs }))
    return observationOf(seen, nowMs)
  }
  const hosts = {
    seen: () => new Map(),
    tell: (name: string, command: InstanceCommand) => void told.push([name, command]),
  }
  const scope = { region: 'local-1', account: '123456789012' }
  return {
    store,
    reports,
    told,
    resourceId,
    passwords: new ClusterPasswords({ scope, store, hosts, observer: { observe } }),
    unconfirmed: new UnconfirmedPasswords({ store, hosts, observer: { observe } }),
  }
}

describe('a new password of a master user', () => {
  it('is sent once, and used when the writer has changed it and the readers have followed', () => {
    const { reports, told, resourceId, passwords } = open()
    assert.equal(passwords.change(resourceId, CHANGE), 'sent')
    assert.equal(passwords.change(resourceId, CHANGE), 'sent')
    assert.deepEqual(told, [
      ['demo-1', { do: 'login', name: 'postgres', password: 'new', id: 'a', previous: 'secret' }],
    ])
    reports.set('demo-1', { role: 'writer', login: 'a' })
    reports.set('demo-2', { lagMs: 3000 })
    assert.equal(passwords.change(resourceId, CHANGE), 'sent')
    reports.set('demo-2', { lagMs: 0 })
    assert.equal(passwords.change(resourceId, CHANGE), 'done')
  })

  it('is sent again to another writer', () => {
    const { store, told, resourceId, passwords } = open()
    passwords.change(resourceId, CHANGE)
    store.putCluster(clusterRecord({ writer: 'demo-2' }))
    passwords.change(resourceId, CHANGE)
    assert.deepEqual(
      told.map(([name]) => name),
      ['demo-1', 'demo-2'],
    )
  })

  it('waits for a writer that is not available', () => {
    const { reports, told, resourceId, passwords } = open()
    reports.set('demo-1', { state: 'recovering' })
    assert.equal(passwords.change(resourceId, CHANGE), 'waiting')
    assert.deepEqual(told, [])
  })

  it('is only recorded while the cluster is stopped, and sent when it starts', () => {
    const { store, told, resourceId, passwords } = open({ wanted: 'stopped' })
    assert.equal(passwords.change(resourceId, CHANGE), 'stopped')
    passwords.record(resourceId, 'new', false)
    const { masterPassword, hasOldPassword } = store.cluster('demo') ?? {}
    assert.deepEqual([masterPassword, hasOldPassword, told], ['new', true, []])
  })
})

describe('a password that no writer has confirmed', () => {
  const UNSENT = { masterPassword: 'new', passwordChange: 'b' }

  it('is sent by the next control plane, until a writer reports it', () => {
    const { store, reports, told, unconfirmed } = open(UNSENT)
    for (const nowMs of [0, 1000, 3000, 4000]) unconfirmed.repeat(nowMs)
    assert.deepEqual(told, [['demo-1', { do: 'login', name: 'postgres', password: 'new', id: 'b' }]])
    unconfirmed.repeat(6000)
    assert.equal(told.length, 2)
    reports.set('demo-1', { role: 'writer', login: 'b' })
    unconfirmed.repeat(9000)
    assert.deepEqual([told.length, store.cluster('demo')?.passwordChange], [2, undefined])
  })

  it('does not undo a later rotation', () => {
    const { told, resourceId, passwords, unconfirmed } = open(UNSENT)
    unconfirmed.repeat(0)
    passwords.change(resourceId, CHANGE)
    unconfirmed.repeat(3000)
    assert.equal(told.length, 1)
  })
})

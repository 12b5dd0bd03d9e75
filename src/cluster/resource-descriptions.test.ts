import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  instanceRecord,
  NAMES,
  observationOf,
  reportOf,
  seenInstance,
} from '../../test/support/fakes/cluster-records.ts'
import type { ObservedInstance } from '../host/interface/observed-instance.ts'
import type { ClusterRecord, InstanceRecord } from '../records/clusters/cluster-records.ts'
import {
  clusterStatus,
  describeCluster,
  describeEndpoint,
  describeInstance,
  instanceStatus,
} from './resource-descriptions.ts'

const cluster = clusterRecord()
const writer = instanceRecord('demo-1')
const reader = instanceRecord('demo-2')
const both = [writer, reader]
const seenOf = (...seen: readonly ObservedInstance[]) => observationOf(seen)
const available = seenOf(seenInstance(reportOf('demo-1', { role: 'writer' })), seenInstance(reportOf('demo-2')))
const nothing = seenOf()

describe('the status of an instance', () => {
  const waiting = (change: Partial<InstanceRecord>) =>
    instanceStatus(cluster, { ...reader, run: 2, ...change }, nothing)
  it('is `available` when the instance is', () => assert.equal(instanceStatus(cluster, reader, available), 'available'))
  it('is `creating` until it has been available once, however often it was started', () => {
    assert.equal(waiting({ wasAvailable: false, reason: 'created' }), 'creating')
    assert.equal(waiting({ wasAvailable: false, reason: 'failed' }), 'creating')
  })
  it('shows why it was restarted', () => {
    const reasons = ['started', 'rebooted', 'failover', 'failed', 'rebuilt', 'modified'] as const
    assert.deepEqual(
      reasons.map((reason) => waiting({ reason })),
      ['starting', 'rebooting', 'rebooting', 'rebooting', 'rebooting', 'modifying'],
    )
  })
  it('is `rebooting` while its engine recovers in place', () => {
    const recovering = seenOf(seenInstance(reportOf('demo-2', { state: 'recovering' })))
    assert.equal(instanceStatus(cluster, { ...reader, reason: 'started' }, recovering), 'rebooting')
  })
  it('follows from the cluster while that is stopped or deleted', () => {
    const stopped = clusterRecord({ wanted: 'stopped' })
    assert.equal(instanceStatus(stopped, reader, available), 'stopping')
    assert.equal(instanceStatus(stopped, reader, nothing), 'stopped')
    assert.equal(instanceStatus(clusterRecord({ stage: 'deleting' }), reader, available), 'deleting')
    assert.equal(instanceStatus(cluster, { ...reader, stage: 'deleting' }, available), 'deleting')
  })
})

describe('the status of a cluster', () => {
  const status = (change: Parameters<typeof clusterRecord>[0], seen = available) =>
    clusterStatus(clusterRecord(change), both, seen)
  it('is `available` also while an instance is not, so that the cluster can be modified', () => {
    assert.equal(status({}), 'available')
    assert.equal(status({}, nothing), 'available')
  })
  it('is `failing-over` only when there was a writer before', () => {
    const failover = { from: 'demo-1', to: 'demo-2', sinceMs: 0, why: '' }
    assert.equal(status({ failover }), 'failing-over')
    assert.equal(status({ failover: { ...failover, from: null } }), 'available')
  })
  it('is `starting` until the writer is available', () => {
    const started = [{ ...writer, reason: 'started' } as const, reader]
    assert.equal(clusterStatus(cluster, started, nothing), 'starting')
    assert.equal(clusterStatus(cluster, started, available), 'available')
  })
  it('is `stopping` while an instance runs, then `stopped`', () => {
    assert.equal(status({ wanted: 'stopped' }), 'stopping')
    assert.equal(status({ wanted: 'stopped' }, nothing), 'stopped')
  })
  it('is `creating` or `deleting` while it is created or deleted', () => {
    assert.equal(status({ stage: 'creating' }), 'creating')
    assert.equal(status({ stage: 'deleting', wanted: 'stopped' }), 'deleting')
  })
})

describe('the description', () => {
  it('of a cluster has its endpoints, and the size that the writer reports', () => {
    const seen = seenOf(seenInstance(reportOf('demo-1', { role: 'writer', bytesUsed: 42 })))
    const view = describeCluster(cluster, both, seen, { names: NAMES, zones: ['a', 'b', 'c'], nowMs: 0 })
    assert.deepEqual(
      [view.writerEndpoint, view.readerEndpoint, view.volume.bytesUsed],
      ['demo.cluster-k3j9x0q2m4zt.local-1.test', 'demo.cluster-ro-k3j9x0q2m4zt.local-1.test', 42],
    )
    assert.equal(
      describeCluster(clusterRecord({ writer: null }), [], seen, { names: NAMES, zones: [], nowMs: 0 }).volume
        .bytesUsed,
      null,
    )
  })
  it('of a cluster has the times to which it can be restored: those with data, within the retention period', () => {
    const day = 86_400_000
    const at = (nowMs: number, change: Partial<ClusterRecord>) => {
      const { volume } = describeCluster(clusterRecord({ hasData: true, dataSinceMs: 1000, ...change }), [], nothing, {
        names: NAMES,
        zones: [],
        nowMs,
      })
      return [volume.earliestRestorableMs, volume.latestRestorableMs]
    }
    assert.deepEqual(at(day, {}), [1000, day - 1000])
    assert.deepEqual(at(3 * day, {}), [2 * day - 1000, 3 * day - 1000])
    assert.deepEqual(at(3 * day, { wanted: 'stopped', stoppedMs: day }), [1000, day - 1000])
    assert.deepEqual(at(1001, {}), [1000, 1000])
    assert.deepEqual(at(day, { hasData: false }), [null, null])
  })
  it('of a stopped cluster has the time when it starts automatically', () => {
    const stopped = clusterRecord({ wanted: 'stopped', stoppedMs: 1000 })
    assert.equal(
      describeCluster(stopped, [], nothing, { names: NAMES, zones: [], nowMs: 0 }).restartsMs,
      1000 + 7 * 86_400_000,
    )
  })
  it('of an instance has its desired role, and figures of its desired run only', () => {
    const seen = seenOf(seenInstance(reportOf('demo-2', { lagMs: 3 })))
    const options = { names: NAMES, certificateUntilMs: 9 }
    const view = describeInstance(cluster, reader, seen, options)
    assert.deepEqual([view.role, view.lagMs, view.certificateValidUntilMs], ['reader', 3, 9])
    assert.equal(describeInstance(cluster, { ...reader, run: 2 }, seen, options).lagMs, null)
    assert.equal(describeInstance(clusterRecord({ writer: 'demo-2' }), reader, seen, options).role, 'writer')
  })
  it('of an instance has an endpoint once the instance has been available', () => {
    const options = { names: NAMES, certificateUntilMs: null }
    assert.deepEqual(describeInstance(cluster, reader, nothing, options).endpoint, {
      host: 'demo-2.k3j9x0q2m4zt.local-1.test',
      port: 5432,
    })
    assert.equal(describeInstance(cluster, { ...reader, wasAvailable: false }, nothing, options).endpoint, null)
  })
  it('of a custom endpoint has its host name, and not the address of its load balancer', () => {
    const lists = { type: 'ANY', staticMembers: ['demo-1'], excludedMembers: [] } as const
    const record = { name: 'e', resourceId: 'r', cluster: 'demo', createdMs: 0, address: '127.20.9.8', ...lists }
    const { host, staticMembers, ...rest } = describeEndpoint(record, NAMES)
    assert.deepEqual(
      [host, staticMembers, 'address' in rest],
      ['e.cluster-custom-k3j9x0q2m4zt.local-1.test', ['demo-1'], false],
    )
  })
})

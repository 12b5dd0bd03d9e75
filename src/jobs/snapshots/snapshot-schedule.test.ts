import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { SnapshotRecord } from './snapshot-records.ts'
import { automatedName, planSnapshots, type ScheduledCluster } from './snapshot-schedule.ts'

const at = (text: string): number => Date.parse(`2026-12-${text}Z`)

const cluster = (change: Partial<ScheduledCluster> = {}): ScheduledCluster => ({
  name: 'demo',
  resourceId: 'cluster-ONE',
  isReady: true,
  settings: { backupWindow: '03:00-03:30', backupRetentionDays: 2 },
  ...change,
})

const snapshot = (created: string, is = 'available', type = 'automated'): SnapshotRecord =>
  ({
    id: created,
    type,
    createdMs: at(created),
    cluster: { resourceId: 'cluster-ONE' },
    state: { is },
  }) as SnapshotRecord

describe('automated snapshots', () => {
  const plan = (now: string, snapshots: readonly SnapshotRecord[], clusters = [cluster()]) => {
    const { create, expired } = planSnapshots(clusters, snapshots, at(now))
    return { create, expired: expired.map(({ id }) => id) }
  }

  it('are created in each backup window, or later if the region did not run then', () => {
    const last = snapshot('19T03:01')
    assert.deepEqual(plan('20T02:59', [last]).create, [])
    assert.deepEqual(plan('20T03:00', [last]).create, ['demo'])
    assert.deepEqual(plan('20T17:00', [last]).create, ['demo'])
    assert.deepEqual(plan('20T17:00', [last, snapshot('20T12:00')]).create, [])
  })

  it('are created for a new cluster as soon as it has data; manual ones do not count', () => {
    assert.deepEqual(plan('20T12:00', [snapshot('20T11:00', 'available', 'manual')]).create, ['demo'])
    assert.deepEqual(plan('20T12:00', [], [cluster({ isReady: false })]).create, [])
  })

  it('do not accumulate while the backup store is unreachable', () => {
    assert.deepEqual(plan('20T12:00', [snapshot('18T03:00', 'uploading')]).create, [])
  })

  it('are deleted after the retention period, but not before there is a newer complete one', () => {
    const days = ['15T03:00', '16T03:00', '17T03:00']
    const complete = days.map((day) => snapshot(day))
    assert.deepEqual(plan('20T12:00', complete).expired, ['15T03:00', '16T03:00'])
    assert.deepEqual(plan('20T12:00', [...complete, snapshot('20T03:00', 'uploading')]).expired, [
      '15T03:00',
      '16T03:00',
    ])
    assert.deepEqual(plan('20T12:00', [...complete, snapshot('20T03:00')]).expired, days)
  })

  it('are deleted with their cluster; manual ones are not', () => {
    const both = [snapshot('20T03:00'), snapshot('20T04:00', 'available', 'manual')]
    assert.deepEqual(plan('20T12:00', both, []).expired, ['20T03:00'])
  })

  it('have the names of RDS', () => assert.equal(automatedName('demo', at('20T03:05')), 'rds:demo-2026-12-20-03-05'))
})

import assert from 'node:assert/strict'
import { availableParallelism } from 'node:os'
import { describe, it } from 'node:test'
import { MetricSampler } from '../../cluster/metric-sampler.ts'
import type { EngineActivity, EngineMetric } from '../../engine/interface/engine-activity.ts'
import type { Cluster, Instance } from '../../records/clusters/descriptions.ts'
import { DAY_MS, MetricHistory, type MetricSeries } from './metric-history.ts'

const MINUTE_MS = 60_000
const lag: MetricSeries = {
  metric: 'AuroraReplicaLag',
  unit: 'Milliseconds',
  dimensions: { DBInstanceIdentifier: 'demo-2' },
}

describe('metrics', () => {
  it('are returned by period, without empty periods', () => {
    const history = new MetricHistory()
    for (const [minute, value] of [
      [0, 4],
      [0.5, 6],
      [1, 1],
      [5, 9],
    ] as const)
      history.record(minute * MINUTE_MS, lag, value)
    assert.deepEqual(history.statistics(lag, 0, 10 * MINUTE_MS, MINUTE_MS), [
      { atMs: 0, count: 2, sum: 10, least: 4, most: 6 },
      { atMs: MINUTE_MS, count: 1, sum: 1, least: 1, most: 1 },
      { atMs: 5 * MINUTE_MS, count: 1, sum: 9, least: 9, most: 9 },
    ])
    assert.deepEqual(history.statistics(lag, 0, 5 * MINUTE_MS, 5 * MINUTE_MS), [
      { atMs: 0, count: 3, sum: 11, least: 1, most: 6 },
    ])
  })

  it('are kept for a day', () => {
    const history = new MetricHistory()
    for (let minute = 0; minute <= 24 * 60; minute++) history.record(minute * MINUTE_MS, lag, minute)
    assert.equal(history.statistics(lag, 0, Number.MAX_SAFE_INTEGER, MINUTE_MS).length, 24 * 60)
    assert.equal(history.series(DAY_MS).length, 1)
    assert.equal(history.series(3 * DAY_MS).length, 0)
  })

  it('contain what the control plane knows, and gaps for unknown values', () => {
    const history = new MetricHistory()
    const cluster = (name: string, bytesUsed: number | null) =>
      ({ name, resourceId: name, earliestBacktrackMs: name === 'demo' ? 0 : null, volume: { bytesUsed } }) as Cluster
    const changeRecords = new Map(['demo', 'new'].map((id) => [id, { stored: 5, created: 2 }]))
    const instance = (name: string, lagMs: number | null) =>
      ({ name, cluster: 'demo', role: 'reader', lagMs, connections: null, activity: null }) as Instance
    const plane = {
      storage: { space: null, localFreeBytes: null, changeRecords },
      clusters: () => [cluster('demo', 8192), cluster('new', null)],
      instances: () => [instance('demo-1', null), instance('demo-2', 7), instance('demo-3', 3)],
    }
    new MetricSampler(plane, () => history).sample(0)
    assert.deepEqual(
      history.series(0).map(({ metric, dimensions }) => [metric, ...Object.values(dimensions)].join(' ')),
      [
        'VolumeBytesUsed demo',
        'BacktrackWindowActual demo',
        'BacktrackWindowAlert demo',
        'BacktrackChangeRecordsStored demo',
        'BacktrackChangeRecordsCreationRate demo',
        'AuroraReplicaLagMaximum demo',
        'AuroraReplicaLagMinimum demo',
        'AuroraReplicaLag demo-2',
        'AuroraReplicaLag demo',
        'AuroraReplicaLag demo READER',
        'AuroraReplicaLag demo-3',
      ],
    )
    assert.equal(history.statistics(lag, 0, 1, MINUTE_MS)[0]?.sum, 7)
  })

  it('of an engine are rates between two readings, with a gap when the engine was restarted', () => {
    const history = new MetricHistory()
    const first = { atMs: 10_000, startedMs: 0, commits: 100, deadlocks: 1, blocksHit: 50, blocksRead: 50 }
    let activity: EngineActivity = { ...first, transactionIdsUsed: 7, processorMs: 0 }
    // More processors than any machine has, so the number of the machine is used.
    const settings = { instanceClass: 'db.r6g.16xlarge' }
    const plane = {
      storage: { space: null, localFreeBytes: 5000 },
      clusters: () => [],
      instances: () =>
        [
          { name: 'demo-1', cluster: 'demo', role: 'writer', settings, lagMs: null, connections: 3, activity },
        ] as readonly unknown[] as Instance[],
    }
    const sampler = new MetricSampler(plane, () => history)
    const value = (metric: string, fromMs: number, unit: MetricSeries['unit'] = 'Count/Second') => {
      const of = { metric, unit, dimensions: { DBClusterIdentifier: 'demo', Role: 'WRITER' } }
      return history.statistics(of, fromMs, fromMs + MINUTE_MS, MINUTE_MS)[0]?.sum
    }
    sampler.sample(0)
    assert.deepEqual(
      [value('CommitThroughput', 0), value('EngineUptime', 0), value('DatabaseConnections', 0)],
      [undefined, 10, 3],
    )
    activity = {
      ...activity,
      atMs: 20_000,
      commits: 150,
      blocksHit: 140,
      blocksRead: 60,
      processorMs: 1000 * availableParallelism(),
    }
    sampler.sample(MINUTE_MS)
    assert.deepEqual(
      ['CommitThroughput', 'Deadlocks', 'BufferCacheHitRatio'].map((metric) => value(metric, MINUTE_MS)),
      [5, 0, 90],
    )
    assert.equal(Math.round(value('CPUUtilization', MINUTE_MS, 'Percent') ?? 0), 10)
    // An unchanged reading adds no value.
    sampler.sample(2 * MINUTE_MS)
    assert.deepEqual(
      [value('CommitThroughput', 2 * MINUTE_MS), value('DatabaseConnections', 2 * MINUTE_MS)],
      [undefined, 3],
    )
    activity = { ...activity, atMs: 30_000, startedMs: 25_000, commits: 4 }
    sampler.sample(3 * MINUTE_MS)
    assert.deepEqual([value('CommitThroughput', 3 * MINUTE_MS), value('EngineUptime', 3 * MINUTE_MS)], [undefined, 5])
  })

  it('that only some engines have are recorded by their kind', () => {
    const history = new MetricHistory()
    const metric = (kind: EngineMetric['kind'], value: number, count?: number): EngineMetric => ({
      ...{ name: kind, unit: 'Count', kind, value },
      ...(count === undefined ? {} : { count }),
    })
    const counters = { startedMs: 0, commits: 0, deadlocks: 0, blocksHit: 0, blocksRead: 0, processorMs: 0 }
    const sampleAt = (atMs: number, more: readonly EngineMetric[]) => {
      const activity: EngineActivity = { ...counters, atMs, transactionIdsUsed: 0, more }
      const settings = { instanceClass: 'db.r6g.large' }
      const instance = { name: 'demo-1', cluster: 'demo', role: 'writer', settings, lagMs: null, activity }
      activities.push({ ...instance, connections: null } as unknown as Instance)
      sampler.sample(atMs)
    }
    const activities: Instance[] = []
    const plane = {
      storage: { space: null, localFreeBytes: null },
      clusters: () => [],
      instances: () => activities.slice(-1),
    }
    const sampler = new MetricSampler(plane, () => history)
    const recorded = (atMs: number) =>
      ['value', 'growth', 'rate', 'average'].map((name) => {
        const series = { metric: name, unit: 'Count', dimensions: { DBInstanceIdentifier: 'demo-1' } } as const
        return history.statistics(series, atMs, atMs + MINUTE_MS, MINUTE_MS)[0]?.sum
      })
    sampleAt(MINUTE_MS, [metric('value', 5), metric('growth', 10), metric('rate', 10), metric('average', 10, 1)])
    assert.deepEqual(recorded(MINUTE_MS), [5, undefined, undefined, undefined])
    sampleAt(2 * MINUTE_MS, [metric('value', 4), metric('growth', 70), metric('rate', 70), metric('average', 70, 4)])
    assert.deepEqual(recorded(2 * MINUTE_MS), [4, 60, 1, 20])
    // Nothing was counted, and a counter was reset.
    sampleAt(3 * MINUTE_MS, [metric('value', 4), metric('growth', 0), metric('rate', 70), metric('average', 70, 4)])
    assert.deepEqual(recorded(3 * MINUTE_MS), [4, undefined, 0, undefined])
  })
})

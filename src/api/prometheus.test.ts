import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { RegionPlane } from '../control/interface/control-plane.ts'
import type { Instance } from '../records/clusters/descriptions.ts'
import { ApiMetrics } from './prometheus.ts'

describe('/metrics', () => {
  it('has the free disk space, the lag of copies, the known figures of history, and the compaction backlog', async () => {
    const nodes = [{ node: 'a1', level: 'no-growth', freeBytes: 700 }] as const
    const lag = [{ node: 'a1', copies: [{}, {}], lagBytes: 4096, unreadyMs: 1500 }]
    const compaction = new Map([['a1', { mergeBytes: 5, garbageBytes: 6 }]])
    const figures = { cluster: 'demo', bytes: 1, budgetBytes: null, growthBytesPerDay: 2, neededBytes: 3, fits: false }
    const history = new Map([['cluster-ONE', figures]])
    const text = await new ApiMetrics({
      clustersFrom: () => [],
      instancesFrom: () => [],
      insights: { currentLoads: () => [] },
      storage: { space: { level: 'no-growth', freeBytes: 700, nodes }, localFreeBytes: 800, lag, history, compaction },
    } as unknown as RegionPlane).text()
    assert.deepEqual(
      text.split('\n').filter((line) => /^borealis_(storage|local|history)/.test(line)),
      [
        'borealis_storage_node_free_bytes{node="a1"} 700',
        'borealis_storage_level 3',
        'borealis_local_storage_free_bytes 800',
        'borealis_storage_node_lag_bytes{node="a1"} 4096',
        'borealis_storage_node_unready_copies{node="a1"} 2',
        'borealis_storage_node_unready_seconds{node="a1"} 1.5',
        'borealis_history_bytes{cluster="demo"} 1',
        'borealis_history_daily_growth_bytes{cluster="demo"} 2',
        'borealis_history_needed_bytes{cluster="demo"} 3',
        'borealis_history_fits{cluster="demo"} 0',
        'borealis_storage_node_compaction_backlog_bytes{node="a1",kind="merge"} 5',
        'borealis_storage_node_compaction_backlog_bytes{node="a1",kind="garbage"} 6',
      ],
    )
  })

  it('has the replication lag of readers in seconds', async () => {
    const instance = { cluster: 'demo', connections: null, activity: null, settings: { instanceClass: 'c' } }
    const instances = [
      { ...instance, name: 'demo-1', lagMs: null },
      { ...instance, name: 'demo-2', lagMs: 1250 },
    ] as unknown as Instance[]
    const text = await new ApiMetrics({
      clustersFrom: () => [],
      instancesFrom: () => instances,
      insights: { currentLoads: () => [] },
      storage: { space: null, localFreeBytes: null },
    } as unknown as RegionPlane).text()
    assert.deepEqual(
      text.split('\n').filter((line) => line.startsWith('borealis_replica_lag_seconds')),
      ['borealis_replica_lag_seconds{cluster="demo",instance="demo-2"} 1.25'],
    )
  })
})

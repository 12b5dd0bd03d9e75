import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { CLUSTER, ClusterModel, SETTLED_MS_MAX } from '../../../test/support/models/cluster-model.ts'
import { machineOf } from '../../records/clusters/cluster-records.ts'
import { RETURN_MS_MAX } from './instance-moves.ts'

function settle(model: ClusterModel): void {
  assert(model.advanceUntil(() => model.isSettled, SETTLED_MS_MAX) !== undefined, model.describe())
  // The model may have killed the control plane after its last decision.
  model.advance(10_000)
}

/** `demo-1` is the writer, on `host-1`; `demo-2` is on `host-2`, and so on. */
function clusterWith(instances: number, inMaintenance: string, zones = ['a', 'b', 'c']): ClusterModel {
  const model = new ClusterModel(new Random(1), zones)
  model.createCluster(instances)
  settle(model)
  model.decisions.length = 0
  for (const { name } of model.machines.observed)
    if (inMaintenance === 'region') model.machines.setMaintenance(name, 'region')
    else if (inMaintenance === name) model.machines.setMaintenance(name, 'host')
  return model
}

const layoutOf = (model: ClusterModel) => [model.cluster?.writer, ...model.instances.map(machineOf)]

describe('maintenance mode', () => {
  for (const target of ['region', 'host-1'])
    it(`of ${target} keeps the writer of a lost host, which continues when the host returns`, () => {
      const model = clusterWith(2, target)
      model.loseHost('host-1', 'power')
      model.killControl()
      model.advance(30_000)
      assert.deepEqual(model.decisions, [])
      model.restoreHost('host-1')
      settle(model)
      assert.deepEqual(layoutOf(model), ['demo-1', 'host-1', 'host-2'])
    })

  it('moves no instance of a lost host until it ends', () => {
    const model = clusterWith(2, 'host-2')
    model.loseHost('host-2', 'power')
    model.advance(RETURN_MS_MAX + 10_000)
    assert.deepEqual(model.decisions, [])
    model.machines.setMaintenance('host-2', undefined)
    model.advance(2000)
    assert.equal(model.store.machineOf('demo-2'), 'host-3')
  })

  it('restarts a writer that exits in place, and leaves one that hangs alone', () => {
    const model = clusterWith(2, 'region')
    model.crash('demo-1')
    model.advance(2000)
    settle(model)
    assert.deepEqual(layoutOf(model), ['demo-1', 'host-1', 'host-2'])
    model.decisions.length = 0
    model.processes.get('demo-1')!.isSilent = true
    model.advance(30_000)
    assert.deepEqual(model.decisions, [])
    model.machines.setMaintenance('host-1', undefined)
    model.advance(1000)
    assert.equal(model.cluster?.writer, 'demo-2')
  })

  it('carries out a requested failover, even if the chosen reader is then lost', () => {
    const model = clusterWith(3, 'region')
    model.command((control) => control.failoverCluster(CLUSTER, 'demo-2'))
    model.loseHost('host-2', 'power')
    model.advance(30_000)
    assert.notEqual(model.cluster?.writer, 'demo-2')
    assert.deepEqual([model.cluster?.failover, model.acknowledging.length], [null, 1])
  })

  it('of another host does not delay a failover, which avoids that host', () => {
    for (const [host, promoted] of [
      ['host-2', 'demo-3'],
      ['host-3', 'demo-2'],
    ] as const) {
      const model = clusterWith(3, host)
      model.crash('demo-1')
      model.advance(2000)
      assert.equal(model.cluster?.writer, promoted)
    }
  })

  it('postpones the move to a host of the right zone, but neither a drain nor a deletion', () => {
    const model = clusterWith(2, 'region', ['a'])
    model.machines.join('b', model.nowMs)
    model.machines.setMaintenance('host-2', 'region')
    model.advance(20_000)
    assert.deepEqual(model.decisions, [])
    model.machines.drain('host-1')
    model.advance(30_000)
    assert.deepEqual(model.instances.map(machineOf), ['host-2', 'host-2'])
    model.loseHost('host-2', 'power')
    model.command((control) => control.deleteInstance('demo-1'))
    model.advance(15_000)
    assert.equal(model.store.instance('demo-1'), undefined)
  })
})

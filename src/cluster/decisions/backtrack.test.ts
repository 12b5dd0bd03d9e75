import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import {
  clusterRecord,
  clusterStateOf,
  instanceRecord,
  PORT,
  plannedSteps,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import { ClusterModel, SETTLED_MS_MAX } from '../../../test/support/models/cluster-model.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { BacktrackState, ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { volumesOf } from '../cluster-kinds.ts'
import { clusterStatus, instanceStatus } from '../resource-descriptions.ts'
import { addBacktrack, currentBacktrack } from './backtrack.ts'
import type { DesiredState } from './cluster-state.ts'
import { stateAfter } from './decision.ts'

const NOW_MS = 1_000_000
const [OLD, NEW] = [1 as VolumeId, 2 as VolumeId]
const BRANCHING: BacktrackState = { is: 'branching', from: { volume: OLD, lsn: 7 }, volume: NEW }

const withBacktrack = (state: BacktrackState, change: Partial<ClusterRecord> = {}): DesiredState => ({
  cluster: addBacktrack(clusterRecord(change), { id: 'one', requestedMs: 0, toMs: 0, state }),
  instances: ['demo-1', 'demo-2'].map((name) => instanceRecord(name)),
})
const PRIMARY = { host: '127.20.0.1', port: PORT }
/** Both instances run, with the runs that they had before a backtrack. */
const SEEN = [
  seenInstance(reportOf('demo-1', { role: 'writer' }), { reportedAtMs: NOW_MS }),
  seenInstance(reportOf('demo-2', { primary: PRIMARY }), { reportedAtMs: NOW_MS }),
]
const plan = (state: DesiredState, seen = SEEN) => plannedSteps(clusterStateOf(state, seen, NOW_MS))
const GONE = SEEN.map((each) => ({ ...each, phase: 'gone' as const }))

describe('a backtrack', () => {
  it('creates the new volume while the cluster continues to run', () => {
    const state = withBacktrack(BRANCHING)
    assert.deepEqual(plan(state), [{ do: 'branch-volume' }])
    assert.deepEqual(volumesOf(state.cluster), [OLD, NEW])
    assert.equal(clusterStatus(state.cluster, state.instances, clusterStateOf(state, SEEN, NOW_MS)), 'backtracking')
  })

  it('then changes the volume and all runs in one decision', () => {
    const before = withBacktrack(BRANCHING, { failover: { from: 'demo-2', to: 'demo-1', sinceMs: 0, why: '' } })
    const after = stateAfter(before, { kind: 'backtrack' }, 500)
    const { volume, formerVolumes, failover } = after.cluster
    assert.deepEqual([volume, formerVolumes, failover], [NEW, [{ volume: OLD, untilMs: 500 }], null])
    assert.deepEqual(
      after.instances.map(({ run, reason, ending }) => [run, reason, ending]),
      [
        [2, 'backtracked', 'kill'],
        [2, 'backtracked', 'kill'],
      ],
    )
    const [writer] = after.instances
    assert(writer !== undefined)
    assert.equal(instanceStatus(after.cluster, writer, clusterStateOf(after, [], NOW_MS)), 'backtracking')
    // A second one, with a clock that was set back.
    const again = addBacktrack(stateAfter(after, { kind: 'backtrack-completed' }, 0).cluster, {
      id: 'two',
      requestedMs: 0,
      toMs: null,
      state: { ...BRANCHING, volume: 3 as VolumeId },
    })
    const { cluster } = stateAfter({ ...after, cluster: again }, { kind: 'backtrack' }, 400)
    assert.deepEqual(cluster.formerVolumes?.at(-1), { volume: NEW, untilMs: 500 })
    assert.deepEqual(volumesOf(cluster), [OLD, NEW, 3])
  })

  it('starts no instance on the new volume before nothing can write to the old one', () => {
    const retiring = stateAfter(withBacktrack(BRANCHING), { kind: 'backtrack' }, 0)
    const end = ['demo-1', 'demo-2'].map((instance) => ({ do: 'end', instance, how: 'kill' }))
    assert.deepEqual(plan(retiring), [{ do: 'retire-volume' }, ...end])
    assert.deepEqual(plan(retiring, GONE), [{ do: 'retire-volume' }])
    // The writer comes first.
    const starting = stateAfter(retiring, { kind: 'volume-retired' }, 0)
    assert.deepEqual(plan(starting, GONE), [{ do: 'start', instance: 'demo-1' }])
  })

  it('is completed when the writer is available; without instances, and in a stopped cluster, at once', () => {
    const completed = { do: 'decide', decision: { kind: 'backtrack-completed' } }
    const starting = withBacktrack({ is: 'starting' })
    assert.deepEqual(plan(starting)[0], completed)
    assert.deepEqual(plan(starting, [{ ...SEEN[0], report: reportOf('demo-1', { state: 'starting' }) } as never]), [
      { do: 'start', instance: 'demo-2' },
    ])
    assert.deepEqual(plan({ ...withBacktrack({ is: 'starting' }, { writer: null }), instances: [] }, []), [completed])
    assert.deepEqual(plan(withBacktrack({ is: 'starting' }, { wanted: 'stopped' }), []), [completed])
    const { cluster } = stateAfter(starting, { kind: 'backtrack-completed' }, 0)
    assert.equal(currentBacktrack(cluster), undefined)
  })

  it('changes nothing when the earlier data is no longer kept', () => {
    const before = withBacktrack(BRANCHING)
    const after = stateAfter(before, { kind: 'backtrack-failed', why: 'it is too old' }, 0)
    assert.deepEqual([after.cluster.volume, after.instances], [OLD, before.instances])
    assert.deepEqual(after.cluster.backtracks?.[0]?.state, { is: 'failed', reason: 'it is too old' })
    assert.deepEqual(plan(after), [])
  })

  it('loses no later commit, although the old writer is frozen and does not end', () => {
    const backtracks = Array.from({ length: 50 }, (_, seed) => {
      const model = new ClusterModel(new Random(seed))
      model.createCluster(2)
      assert(model.advanceUntil(() => model.isSettled, SETTLED_MS_MAX) !== undefined)
      const { writer, volume } = model.cluster ?? {}
      const process = model.processes.get(writer ?? '')
      assert(process !== undefined)
      model.backtrack()
      process.isSilent = true
      // It is stopped, which takes long, while the other instance becomes the writer. The model checks who can commit.
      model.command((control) => control.deleteInstance(writer ?? ''))
      assert(model.advanceUntil(() => model.isSettled, SETTLED_MS_MAX) !== undefined, model.describe())
      return model.cluster?.volume !== volume
    })
    assert(backtracks.filter(Boolean).length > 25)
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  clusterStateOf,
  instanceRecord,
  PORT,
  plannedSteps,
  reportOf,
  seenInstance,
  VERSION,
} from '../../../test/support/fakes/cluster-records.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import { TIMEOUTS } from '../../instance/failure-detection/timeouts.ts'
import type { InstanceReport } from '../../instance/messages/instance-report.ts'
import { sourceOf } from '../../jobs/snapshots/snapshot-source.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { clusterStatus, instanceStatus } from '../resource-descriptions.ts'
import type { DesiredState } from './cluster-state.ts'
import { stateAfter } from './decision.ts'
import { START_FAILURES_MAX } from './start-failures.ts'

const { startHungMs } = TIMEOUTS.dedicated

const NOW_MS = 1_000_000
const NEXT = '17.12'
const installing = (change: Partial<ClusterRecord> = {}): DesiredState => ({
  cluster: clusterRecord({ upgrade: { is: 'installing', to: NEXT }, ...change }),
  instances: ['demo-1', 'demo-2'].map((name) => instanceRecord(name)),
})
const PRIMARY = { host: '127.20.0.1', port: PORT }
const writerOfRun = (run: number, state: 'starting' | 'available' = 'available') =>
  seenInstance(reportOf('demo-1', { role: 'writer', run, state }), { reportedAtMs: NOW_MS })
const READER = seenInstance(reportOf('demo-2', { primary: PRIMARY }), { reportedAtMs: NOW_MS })
const gone = (seen: ObservedInstance): ObservedInstance => ({ ...seen, phase: 'gone' })
const plan = (state: DesiredState, ...seen: readonly ObservedInstance[]) =>
  plannedSteps(clusterStateOf(state, seen, NOW_MS))
const statusOf = ({ cluster, instances }: DesiredState) =>
  clusterStatus(cluster, instances, clusterStateOf({ cluster, instances }, [], NOW_MS))

describe('an upgrade', () => {
  it('installs the programs while the cluster runs with its present release', () => {
    const state = installing()
    assert.deepEqual(plan(state, writerOfRun(1), READER), [{ do: 'install-engine' }])
    assert.deepEqual([statusOf(state), state.cluster.engineVersion], ['upgrading', VERSION])
  })

  it('changes nothing when they cannot be installed', () => {
    const before = installing()
    const after = stateAfter(before, { kind: 'upgrade-failed', why: 'no network' }, 0)
    assert.deepEqual([after.cluster, after.instances], [clusterRecord(), before.instances])
    assert.deepEqual(plan(after, writerOfRun(1), READER), [])
  })

  it('then stops all instances, and starts the writer when no process of the earlier release is left', () => {
    const state = stateAfter(installing(), { kind: 'upgrade' }, 0)
    assert.equal(state.cluster.engineVersion, NEXT)
    const end = (instance: string) => ({ do: 'end', instance, how: 'stop' })
    assert.deepEqual(plan(state, writerOfRun(1), READER), [end('demo-1'), end('demo-2')])
    assert.deepEqual(plan(state, gone(writerOfRun(1)), READER), [end('demo-2')])
    assert.deepEqual(plan(state, gone(writerOfRun(1)), gone(READER)), [{ do: 'start', instance: 'demo-1' }])
  })

  it('starts readers when the writer is available, as that may rebuild indexes', () => {
    const state = stateAfter(installing(), { kind: 'upgrade' }, 0)
    assert.deepEqual(plan(state, writerOfRun(2, 'starting'), gone(READER)), [])
    const [reader] = state.instances.slice(1)
    assert(reader !== undefined)
    assert.equal(instanceStatus(state.cluster, reader, clusterStateOf(state, [], NOW_MS)), 'upgrading')
    assert.deepEqual(plan(state, writerOfRun(2), gone(READER))[0], {
      do: 'decide',
      decision: { kind: 'upgrade-completed' },
    })
    const after = stateAfter(state, { kind: 'upgrade-completed' }, 0)
    assert(plan(after, writerOfRun(2), gone(READER)).some((step) => step.do === 'start' && step.instance === 'demo-2'))
    assert.equal(statusOf(after), 'available')
  })

  it('is completed at the next start of a stopped cluster', () => {
    const stopped = installing({ wanted: 'stopped' })
    assert.equal(statusOf(stopped), 'upgrading')
    const state = stateAfter(stopped, { kind: 'upgrade' }, 0)
    assert.equal(statusOf(state), 'stopped')
    assert.deepEqual(plan(state), [])
    const started: DesiredState = { ...state, cluster: { ...state.cluster, wanted: 'running' } }
    assert.deepEqual(plan(started), [{ do: 'start', instance: 'demo-1' }])
  })

  it('is given up when the new release does not start', () => {
    const begun = stateAfter(installing(), { kind: 'upgrade' }, 0)
    const failing = { run: 2 + START_FAILURES_MAX, reason: 'failed', failure: 'a library is missing' } as const
    const state = { ...begun, instances: begun.instances.map((each) => ({ ...each, ...failing })) }
    const decision = { kind: 'upgrade-failed', why: 'a library is missing' } as const
    assert.deepEqual(plan(state, gone(writerOfRun(failing.run)), gone(READER))[0], { do: 'decide', decision })
    const after = stateAfter(state, decision, 0)
    assert.deepEqual([after.cluster.engineVersion, after.cluster.upgrade], [VERSION, undefined])
    assert.deepEqual(plan(after, gone(writerOfRun(1)), gone(READER)), [
      { do: 'start', instance: 'demo-1' },
      { do: 'start', instance: 'demo-2' },
    ])
  })
})

describe('an upgrade to another major version', () => {
  const BRANCH = 9 as VolumeId
  const groups = { cluster: 'default.aurora-postgresql18', instance: 'default.aurora-postgresql18' }
  const stopping = stateAfter(
    installing({ upgrade: { is: 'installing', to: '18.6', groups } }),
    { kind: 'upgrade', volume: BRANCH },
    0,
  )
  const converting = stateAfter(stopping, { kind: 'upgrade-branched' }, 0)
  const converter = (change: Partial<InstanceReport> = {}) =>
    seenInstance(reportOf('demo-1', { role: 'writer', run: 2, state: 'upgraded', ...change }), { reportedAtMs: NOW_MS })
  const decisionOf = (state: DesiredState, ...seen: readonly ObservedInstance[]) => {
    const [step] = plan(state, ...seen)
    return step?.do === 'decide' ? step.decision : undefined
  }

  it('ends all instances, creates a branch, and has the writer convert it', () => {
    assert.deepEqual([stopping.cluster.engineVersion, stopping.cluster.volume], [VERSION, clusterRecord().volume])
    assert.deepEqual(plan(stopping, gone(writerOfRun(1)), READER), [{ do: 'end', instance: 'demo-2', how: 'stop' }])
    assert.deepEqual(plan(stopping, gone(writerOfRun(1)), gone(READER)), [{ do: 'branch-for-upgrade' }])
    assert.deepEqual(plan(converting, gone(writerOfRun(1)), gone(READER)), [{ do: 'start', instance: 'demo-1' }])
    assert.deepEqual(plan(converting, converter({ state: 'preparing' }), gone(READER)), [])
  })

  it('continues with the branch, the new version and its parameters when the data is converted', () => {
    assert.deepEqual(decisionOf(converting, converter()), { kind: 'data-upgraded' })
    const { cluster, instances } = stateAfter(converting, { kind: 'data-upgraded' }, 5)
    const former = [{ engineVersion: VERSION, volume: clusterRecord().volume, untilMs: 5 }]
    assert.deepEqual([cluster.volume, cluster.engineVersion, cluster.formerVolumes], [BRANCH, '18.6', former])
    for (const each of [cluster, ...instances]) assert.equal(each.settings.parameterGroup, groups.cluster)
    // No instance starts before the earlier volume is retired.
    const steps = plan({ cluster, instances }, gone(converter()), gone(READER))
    assert.deepEqual(steps, [{ do: 'retire-earlier-volume' }])
  })

  it('changes nothing when the conversion fails, or its instance is restarted or deleted', () => {
    const [writer, ...readers] = converting.instances
    assert(writer !== undefined)
    const failures = [
      [converting, gone(converter({ state: 'failed', reason: 'pg_upgrade failed' })), /^pg_upgrade failed$/],
      [converting, converter({ state: 'preparing', answeredMsAgo: startHungMs + 1 }), /has failed: it is preparing/],
      [{ ...converting, instances: [{ ...writer, run: 3 }, ...readers] }, converter(), /was restarted or deleted$/],
      [{ ...converting, instances: readers }, converter(), /was restarted or deleted$/],
    ] as const
    for (const [state, seen, why] of failures) {
      const decision = decisionOf(state, seen, gone(READER))
      assert(decision?.kind === 'upgrade-failed')
      assert.match(decision.why, why)
      const { cluster, instances } = stateAfter(state, decision, 0)
      assert.deepEqual([cluster.volume, cluster.engineVersion], [clusterRecord().volume, VERSION])
      assert.deepEqual(cluster.upgrade, { is: 'returning', volume: BRANCH })
      if (!instances.some(({ name }) => name === cluster.writer)) continue
      const next = plan({ cluster, instances }, ...instances.map(({ name }) => gone(seenInstance(reportOf(name)))))
      assert.equal(next[0]?.do, 'discard-branch')
      assert.equal(next.filter((step) => step.do === 'start').length, instances.length)
    }
  })
})

describe('a snapshot that is restored into a later version', () => {
  const BRANCH = 2 as VolumeId
  function restored(engineVersion: string): DesiredState {
    const { settings } = clusterRecord()
    const own = { ...settings, parameterGroup: 'own', iamAuthentication: true }
    const instances = ['demo-1', 'demo-2'].map((name) => {
      const instance = instanceRecord(name, { wasAvailable: false, availableRun: 0 })
      return { ...instance, settings: { ...instance.settings, parameterGroup: name } }
    })
    return { cluster: clusterRecord({ engineVersion, dataVersion: VERSION, hasData: false, settings: own }), instances }
  }
  const after = (state: DesiredState, ...decisions: Parameters<typeof stateAfter>[1][]): DesiredState =>
    decisions.reduce((before, decision) => stateAfter(before, decision, 0), state)
  const BEGIN = { kind: 'upgrade-restored-data' } as const
  const converting = () =>
    after(restored('18.6'), BEGIN, { kind: 'upgrade', volume: BRANCH }, { kind: 'upgrade-branched' })
  const groupsOf = ({ cluster, instances }: DesiredState) =>
    [cluster, ...instances].map((each) => each.settings.parameterGroup)

  it('is available without instances, and its snapshots have the version of the data', () => {
    const state = { cluster: { ...restored('18.6').cluster, writer: null }, instances: [] }
    assert.deepEqual([plan(state), statusOf(state)], [[], 'available'])
    const { engineVersion, hasData, settings } = sourceOf(state.cluster)
    assert.deepEqual([engineVersion, hasData, settings.parameterGroup], [VERSION, true, 'default.aurora-postgresql17'])
  })

  it('starts no instance before the upgrade, and then only the writer', () => {
    assert.deepEqual(plan(restored(NEXT)), [{ do: 'decide', decision: BEGIN }])
    assert.deepEqual(plan(after(restored(NEXT), BEGIN)), [{ do: 'install-engine' }])
    const minor = after(restored(NEXT), BEGIN, { kind: 'upgrade' })
    assert.deepEqual(minor.cluster.upgrade, { is: 'restarting', from: VERSION })
    for (const state of [minor, converting()]) assert.deepEqual(plan(state), [{ do: 'start', instance: 'demo-1' }])
  })

  it('keeps the parameter groups that it was created with', () => {
    const state = after(converting(), { kind: 'data-upgraded' })
    const { engineVersion, dataVersion, volume, formerVolumes } = state.cluster
    assert.deepEqual([engineVersion, dataVersion, volume], ['18.6', undefined, BRANCH])
    assert.equal(formerVolumes?.[0]?.engineVersion, VERSION)
    assert.deepEqual(groupsOf(state), ['own', 'demo-1', 'demo-2'])
  })

  it("gets the snapshot's version, and settings that work with it, when the upgrade fails", () => {
    const state = after(converting(), { kind: 'upgrade-failed', why: 'reg* types' }, { kind: 'upgrade-discarded' })
    const { engineVersion, dataVersion, settings } = state.cluster
    assert.deepEqual([engineVersion, dataVersion, settings.iamAuthentication], [VERSION, undefined, false])
    assert.deepEqual(groupsOf(state), new Array(3).fill('default.aurora-postgresql17'))
    assert.deepEqual(plan(state)[0], { do: 'start', instance: 'demo-1' })
  })
})

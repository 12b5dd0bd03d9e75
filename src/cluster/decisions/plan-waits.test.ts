import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  clusterStateOf,
  instanceRecord,
  PORT,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import type { InstanceReport } from '../../instance/messages/instance-report.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { planCluster } from './cluster-plan.ts'

const NOW_MS = 1_000_000
const instances = [instanceRecord('demo-1'), instanceRecord('demo-2')]
const says = (name: string, report: Partial<InstanceReport>, seen: Partial<ObservedInstance>): ObservedInstance =>
  seenInstance(reportOf(name, report), { reportedAtMs: NOW_MS, ...seen })
const writer = (report: Partial<InstanceReport> = {}, seen: Partial<ObservedInstance> = {}) =>
  says('demo-1', { role: 'writer', ...report }, seen)
const reader = (report: Partial<InstanceReport> = {}, seen: Partial<ObservedInstance> = {}) =>
  says('demo-2', { primary: { host: '127.20.0.1', port: PORT }, ...report }, seen)

const plan = (seen: readonly ObservedInstance[], cluster: Partial<ClusterRecord> = {}) =>
  planCluster(clusterStateOf({ cluster: clusterRecord(cluster), instances }, seen, NOW_MS))
const waits = (...args: Parameters<typeof plan>): string[] => [
  ...new Set(plan(...args).flatMap((step) => (step.do === 'wait' ? step.for : []))),
]

const UPGRADE = { to: '18.4', groups: { cluster: 'a', instance: 'a' }, volume: 2 as VolumeId }

describe('the plan says that it waits for', () => {
  const cases: [string, ObservedInstance[], Partial<ClusterRecord>?][] = [
    ['demo-2 to replay WAL', [writer(), reader({ state: 'starting' })]],
    ['demo-1 to replay the redo log', [writer({ state: 'starting' }), reader()], { engine: 'aurora-mysql' }],
    ['demo-2 to open the volume', [writer(), reader({ state: 'opening' })]],
    ['demo-2 to report its state', [writer(), reader({}, { report: null })]],
    ['demo-2 to report its state', [writer(), reader({}, { run: null })]],
    ['the engine of demo-2 to respond', [writer(), reader({ answeredMsAgo: 4000 })]],
    ['a quorum of storage nodes to respond to demo-1', [writer({ storage: 'waiting' }), reader()]],
    ['demo-2 to receive changes from the writer', [writer(), reader({ streaming: false })]],
    ['the next attempt to start demo-2, which has ended', [writer(), reader({}, { phase: 'gone' })]],
    ['the next attempt to start demo-1, which has ended', [writer({ state: 'fenced' }, { phase: 'gone' }), reader()]],
    ['demo-1 to accept its readers', [reader({ primary: null })]],
    [
      'the sessions of demo-2 to end, to restart it with free disk space',
      [writer(), reader({ rebuild: 'full', rebuildWhen: 'without-sessions', connections: 1 })],
    ],
    ['the writer to become available for the first time, before readers start', [], { hasData: false }],
    ['its KMS key to become usable', [], { keyProblem: { code: 'DisabledException', reason: 'disabled', sinceMs: 0 } }],
    [
      'demo-1 to convert the data to the new version',
      [],
      { upgrade: { is: 'converting', instance: 'demo-1', run: 1, ...UPGRADE } },
    ],
    ['the writer to start with the new version', [], { upgrade: { is: 'restarting' } }],
  ]
  for (const [what, seen, cluster] of cases) it(what, () => assert.deepEqual(waits(seen, cluster), [what]))

  it('nothing, when the cluster is available or stopped', () => {
    const reasons = (...args: Parameters<typeof plan>) =>
      new Set(plan(...args).map((step) => step.do === 'nothing' && step.because))
    assert.deepEqual(reasons([writer(), reader()]), new Set(['it is available']))
    assert.deepEqual(reasons([], { wanted: 'stopped' }), new Set(['it is stopped']))
    assert.deepEqual(reasons([], { wanted: 'stopped', upgrade: { is: 'restarting' } }), new Set(['it is stopped']))
  })
})

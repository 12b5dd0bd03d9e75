/** Records and reports of a cluster and its instances, for tests of the control plane. */

import { clusterKind } from '../../../src/cluster/cluster-kinds.ts'
import type { Observation } from '../../../src/cluster/decisions/availability.ts'
import type { ClusterState, DesiredState } from '../../../src/cluster/decisions/cluster-state.ts'
import type { Decision } from '../../../src/cluster/decisions/decision.ts'
import { isAction, type Step } from '../../../src/cluster/decisions/plan-steps.ts'
import { DEFAULT_ENGINE } from '../../../src/engine/engines.ts'
import type { EndpointNamespace } from '../../../src/gateway/endpoint-name.ts'
import type { ObservedInstance } from '../../../src/host/interface/observed-instance.ts'
import { type ObservedMachine, releaseName } from '../../../src/host/interface/observed-machine.ts'
import { TIMEOUTS } from '../../../src/instance/failure-detection/timeouts.ts'
import { type InstanceReport, readReport } from '../../../src/instance/messages/instance-report.ts'
import type { VolumeId } from '../../../src/protocol/lsn.ts'
import type { ClusterRecord, InstanceRecord } from '../../../src/records/clusters/cluster-records.ts'
import { defaultClusterSettings, defaultInstanceSettings } from '../../../src/records/settings/defaults.ts'
import { machineAt } from './fake-machines.ts'

export const VERSION = '17.10'
/** What clusters and instances in tests have in common. */
export const ENGINE = { engine: DEFAULT_ENGINE.name, engineVersion: VERSION }
export const PORT = 5432
export const NAMES: EndpointNamespace = { hash: 'k3j9x0q2m4zt', region: 'local-1', domain: 'test' }

export const clusterRecord = (change: Partial<ClusterRecord> = {}): ClusterRecord => ({
  name: 'demo',
  resourceId: 'cluster-ONE',
  createdMs: 0,
  ...ENGINE,
  masterUser: 'postgres',
  masterPassword: 'secret',
  databaseName: null,
  settings: defaultClusterSettings(ENGINE, PORT),
  pending: {},
  volume: 1 as VolumeId,
  branchOf: null,
  stage: 'live',
  hasData: true,
  wanted: 'running',
  stoppedMs: null,
  writer: 'demo-1',
  term: 1,
  failover: null,
  readerAddress: '127.20.9.9',
  ...change,
})

/** Its desired run has been available. */
export const instanceRecord = (name: string, change: Partial<InstanceRecord> = {}): InstanceRecord => ({
  name,
  resourceId: `db-${name}`,
  cluster: 'demo',
  createdMs: 0,
  zone: 'a',
  address: `127.20.0.${name.split('-').at(-1)}`,
  settings: defaultInstanceSettings(ENGINE),
  pending: {},
  stage: 'live',
  run: 1,
  reason: 'created',
  ending: 'kill',
  wasAvailable: true,
  availableRun: change.run ?? 1,
  pendingReboot: [],
  ...change,
})

/** The report of an available reader. */
export function reportOf(name: string, change: Partial<InstanceReport> = {}): InstanceReport {
  const report = readReport({ name, run: 1, role: 'reader', state: 'available', answeredMsAgo: 0 })
  if (report === undefined) throw new Error('the report is invalid')
  return { ...report, ...change }
}

export function seenInstance(report: InstanceReport, change: Partial<ObservedInstance> = {}): ObservedInstance {
  const { name, run } = report
  const times = { reportedAtMs: 0, waitingSinceMs: null, availableSinceMs: 0 }
  return { name, run, phase: 'running', report, reason: null, ...times, ...change }
}

/** A machine that has always answered, and has the engine. */
export const observedMachine = (
  index: number,
  zone: string,
  change: Partial<ObservedMachine> = {},
): ObservedMachine => ({
  ...machineAt(index, zone),
  isLocal: index === 0,
  contact: 'answers',
  sinceMs: Number.NEGATIVE_INFINITY,
  answeredAtMs: Number.POSITIVE_INFINITY,
  releases: new Set([releaseName(ENGINE.engine, VERSION)]),
  ...change,
})

export const observationOf = (seen: readonly ObservedInstance[], nowMs = 0): Observation => ({
  nowMs,
  seen: new Map(seen.map((each) => [each.name, each])),
  watchingSinceMs: 0,
  timeouts: TIMEOUTS.dedicated,
  storageAnswersSinceMs: null,
})

export const clusterStateOf = (
  desired: DesiredState,
  seen: readonly ObservedInstance[],
  nowMs: number,
  change: Partial<ClusterState> = {},
): ClusterState => ({
  ...desired,
  ...observationOf(seen, nowMs),
  machines: [observedMachine(0, 'a')],
  failures: new Map(),
  stalled: new Map(),
  ...change,
})

/** Lists the actions and decisions of a plan, without its waits. */
export const plannedSteps = (state: ClusterState): Step<Decision>[] =>
  clusterKind(state.cluster)
    .plan(state)
    .filter((step) => step.do === 'decide' || isAction(step))

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  instanceRecord,
  observationOf,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import type { InstanceReport } from '../../instance/messages/instance-report.ts'
import type { InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { drainingReader, isRenewalPostponed } from './reader-renewal.ts'

const NAMES = ['demo-1', 'demo-2', 'demo-3', 'demo-4']
const NEARLY_FULL = { rebuild: 'it is nearly full', rebuildWhen: 'without-sessions', connections: 3 } as const
const FULL = { rebuild: 'it is full', rebuildWhen: 'in-turn', connections: 3 } as const

const members = (
  reports: Readonly<Record<string, Partial<InstanceReport>>>,
  changed: Readonly<Record<string, Partial<InstanceRecord>>> = {},
) => ({
  cluster: clusterRecord(),
  instances: NAMES.map((name) => instanceRecord(name, changed[name])),
  ...observationOf(NAMES.map((name) => seenInstance(reportOf(name, { connections: 0, ...reports[name] })))),
})

/** The readers that are restarted now. */
const renewed = (given: ReturnType<typeof members>): string[] =>
  given.instances
    .filter(({ name }) => given.seen.get(name)?.report?.rebuild != null && !isRenewalPostponed(name, given))
    .map(({ name }) => name)

describe('readers that have nearly used up their local disk space', () => {
  it('are drained one at a time, and restarted when their last session has ended', () => {
    const all = { 'demo-2': NEARLY_FULL, 'demo-3': { ...NEARLY_FULL, connections: 0 }, 'demo-4': NEARLY_FULL }
    assert.equal(drainingReader(members(all)), 'demo-2')
    assert.deepEqual(renewed(members(all)), [])
    assert.deepEqual(renewed(members({ ...all, 'demo-2': { ...NEARLY_FULL, connections: 0 } })), ['demo-2'])
  })

  it('wait in a DSQL cluster while another processor is away for any reason', () => {
    const given = members({ 'demo-2': { ...NEARLY_FULL, connections: 0 }, 'demo-3': { state: 'starting' } })
    const dsql = { journal: given.cluster.volume, hasOwnKey: false, policyVersion: 0 }
    assert.deepEqual([renewed(given), renewed({ ...given, cluster: { ...given.cluster, dsql } })], [['demo-2'], []])
  })

  it('are not restarted while the number of their sessions is unknown', () => {
    assert.deepEqual(renewed(members({ 'demo-2': { ...NEARLY_FULL, connections: null } })), [])
  })

  it('are restarted with their sessions, one after the other, when no space is left', () => {
    const all = { 'demo-2': NEARLY_FULL, 'demo-3': FULL, 'demo-4': FULL }
    assert.deepEqual(renewed(members(all)), ['demo-3'])
    const isBack = (state: InstanceReport['state']) =>
      members({ ...all, 'demo-3': { state, run: 2 } }, { 'demo-3': { run: 2, reason: 'rebuilt' } })
    assert.deepEqual([drainingReader(isBack('opening')), renewed(isBack('opening'))], [undefined, []])
    assert.deepEqual(renewed(isBack('available')), ['demo-4'])
  })

  it('do not delay readers that must be restarted for another reason; the writer is never drained', () => {
    const lost = { rebuild: 'its lease has ended', rebuildWhen: 'at-once', connections: 3 } as const
    assert.deepEqual(renewed(members({ 'demo-2': NEARLY_FULL, 'demo-3': lost, 'demo-4': lost })), ['demo-3', 'demo-4'])
    assert.equal(drainingReader(members({ 'demo-1': FULL, 'demo-3': lost })), undefined)
  })
})

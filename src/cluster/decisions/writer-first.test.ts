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
} from '../../../test/support/fakes/cluster-records.ts'
import type { Failover } from '../../records/clusters/cluster-records.ts'
import { WRITER_FIRST_MS_MAX } from './cluster-plan.ts'

const NOW_MS = 1_000_000
const FAILOVER: Failover = { from: 'demo-2', to: 'demo-1', sinceMs: 0, why: '' }
const START = { do: 'start', instance: 'demo-2' }

/** The old writer, `demo-2`, ended some time ago. */
function steps(failover: Failover | null, newWriter: 'starting' | 'available', endedMsAgo: number) {
  const old = instanceRecord('demo-2')
  const desired = {
    cluster: clusterRecord({ failover }),
    instances: [instanceRecord('demo-1'), { ...old, run: old.run + 1 }],
  }
  const primary = { host: '127.20.0.1', port: PORT }
  const seen = [
    seenInstance(reportOf('demo-1', { role: 'writer', state: newWriter }), { reportedAtMs: NOW_MS }),
    seenInstance(reportOf('demo-2', { primary }), { phase: 'gone', reportedAtMs: NOW_MS - endedMsAgo }),
  ]
  return plannedSteps(clusterStateOf(desired, seen, NOW_MS))
}

describe('after a failover, the old writer', () => {
  it('starts as a reader when the new writer is available, or after a while', () => {
    assert.deepEqual(steps(FAILOVER, 'starting', WRITER_FIRST_MS_MAX - 1), [])
    assert.deepEqual(steps(FAILOVER, 'starting', WRITER_FIRST_MS_MAX), [START])
    assert.deepEqual(steps(FAILOVER, 'available', 0), [{ do: 'decide', decision: { kind: 'failover-completed' } }])
  })

  it('starts at once when the failover has completed', () => assert.deepEqual(steps(null, 'available', 0), [START]))
})

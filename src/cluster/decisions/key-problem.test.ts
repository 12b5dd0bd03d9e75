import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  clusterStateOf,
  instanceRecord,
  plannedSteps,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import type { KeyProblem } from '../../records/clusters/cluster-records.ts'
import type { KeyErrorCode } from '../../records/sealing/key-error.ts'
import { stateAfter } from './decision.ts'
import { keyProblemAfter } from './key-problem.ts'

const problem = (code: KeyErrorCode): KeyProblem => ({ code, reason: 'It is so.', sinceMs: 0 })
const DISABLED = problem('DisabledException')
const UNREACHABLE = problem('KeyUnavailableException')

describe('a cluster whose KMS key', () => {
  it('is refused stops; one whose KMS is unreachable continues to run, but does not start', () => {
    for (const [before, refused, isLoaded, after] of [
      [undefined, DISABLED, true, DISABLED],
      [undefined, UNREACHABLE, true, undefined],
      [undefined, UNREACHABLE, false, UNREACHABLE],
      [DISABLED, UNREACHABLE, true, DISABLED],
      [DISABLED, undefined, false, undefined],
    ] as const)
      assert.equal(keyProblemAfter(before, refused, isLoaded), after)
  })

  it('cannot be used has no instances, and no failover, until the key can be used again', () => {
    const names = ['demo-1', 'demo-2']
    const running = names.map((name, i) => seenInstance(reportOf(name, { role: i === 0 ? 'writer' : 'reader' })))
    const desired = { cluster: clusterRecord(), instances: names.map((name) => instanceRecord(name)) }
    const stopped = stateAfter(desired, { kind: 'key-refused', problem: DISABLED }, 0)
    assert.deepEqual(
      plannedSteps(clusterStateOf(stopped, running, 0)),
      names.map((instance) => ({ do: 'end', instance, how: 'stop' })),
    )
    const gone = running.map((seen) => ({ ...seen, phase: 'gone' as const }))
    assert.deepEqual(plannedSteps(clusterStateOf(stopped, gone, 0)), [])
    const usable = stateAfter(stopped, { kind: 'key-usable' }, 0)
    assert.deepEqual(plannedSteps(clusterStateOf(usable, gone, 60_000)), [
      { do: 'start', instance: 'demo-1' },
      { do: 'start', instance: 'demo-2' },
    ])
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { until } from '../../../test/support/harness/waiting.ts'
import { GLOBAL_RPO } from '../../engine/interface/global-database.ts'
import { EngineTopology } from './engine-topology.ts'
import { mustHoldCommits, nextReplication, type Replication } from './loss-limit.ts'

describe('commits with a limit of 20 s', () => {
  const UNKNOWN: Replication = { is: 'unknown' }
  const heard = (before: Replication, replicatedMs: number | null, wallMs: number, steadyMs: number) =>
    nextReplication(before, { replicatedMs }, { wallMs, steadyMs })

  it('wait until the region has said that a secondary is close, or that there is none', () => {
    const now = { wallMs: 0, steadyMs: 0 }
    const states = [
      UNKNOWN,
      heard(UNKNOWN, null, 0, 0),
      nextReplication(UNKNOWN, {}, now),
      nextReplication(UNKNOWN, undefined, now),
    ]
    assert.deepEqual(
      states.map((each) => mustHoldCommits(each, 20, 0)),
      [true, true, false, false],
    )
    assert.equal(mustHoldCommits(UNKNOWN, undefined, 0), false)
  })

  it('wait 20 s after the last confirmed time, whatever the region repeats and the wall clock does', () => {
    const first = heard(UNKNOWN, 100_000, 105_000, 5000)
    for (const state of [first, heard(first, null, 110_000, 10_000), heard(first, 100_000, 90_000, 15_000)])
      assert.deepEqual([mustHoldCommits(state, 20, 20_000), mustHoldCommits(state, 20, 20_001)], [false, true])
    assert.equal(mustHoldCommits(heard(UNKNOWN, 900_000, 100_000, 0), 20, 20_001), true)
  })

  it('are held before the engine starts, and released by a reset even if that fails at first', async () => {
    const calls: unknown[] = []
    const topology = new EngineTopology(
      { role: 'writer', parameters: { [GLOBAL_RPO]: '20' } },
      { onLimit: (kind) => calls.push(kind), onError: (what) => calls.push(what) },
    )
    const holdCommits = async (isHeld: boolean): Promise<void> => {
      if (calls.push(isHeld) === 3) throw new Error('the disk is full')
    }
    const attached = topology.attach({ setMembers: async () => {}, global: { setStatus: async () => {}, holdCommits } })
    const status = { clusters: [], instances: [] }
    await topology.receive({ do: 'topology', members: [], global: { status, replicatedMs: Date.now() - 21_000 } })
    await attached
    assert.equal(topology.holdsCommits, true)
    topology.configure({ parameters: {} })
    await until('commits are released', () => !topology.holdsCommits)
    assert.deepEqual(calls, [true, 'commitsHeld', false, 'releasing commits', false, 'commitsReleased'])
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Faults } from '../../src/dsql/interface/server-options.ts'
import type { AnomalyName } from '../../test/support/histories/list-append.ts'
import { anomaliesWith, runSeed } from './simulation.ts'

/** The search ends at the first seed that completes the list. */
const SEEDS_MAX = 200

async function assertFinds(faults: Faults, names: readonly AnomalyName[]): Promise<void> {
  const missing = new Set(names)
  for (let seed = 1; seed <= SEEDS_MAX && missing.size > 0; seed++)
    for (const { name } of await anomaliesWith(faults, seed)) missing.delete(name)
  assert.deepEqual([...missing], [])
}

describe('a simulated DSQL cluster', () => {
  it("loses updates without the adjudicator's check", () =>
    assertFinds({ skipsConflictCheck: true }, ['lost update', 'lost append', 'other order']))

  it('shows long forks when processors commit out of turn', () => assertFinds({ skipsApplyOrder: true }, ['long fork']))

  it('has the same result for a seed in every run', async () => {
    assert.deepEqual(await runSeed(3, {}), await runSeed(3, {}))
  })
})

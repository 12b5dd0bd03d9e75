import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runSeed } from './simulation.ts'

describe('the journal of a DSQL cluster in two regions and a witness', () => {
  // `npm run sim -- dsql-regions` runs many seeds.
  it('loses no acknowledged entry, confirms nothing stale, and goes on without any one region', async () => {
    const happened = new Set<string>()
    for (let seed = 1; seed <= 60; seed++)
      for (const what of Object.keys((await runSeed(seed, { isHashed: false })).counts)) happened.add(what)
    for (const what of ['the witness leads', 'entries of an earlier term deleted', 'trimmed'])
      assert(happened.has(what), what)
  })

  it('has the same result for a seed in every run', async () => {
    assert.deepEqual(await runSeed(3, {}), await runSeed(3, {}))
  })
})

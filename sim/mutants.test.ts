/** Checks that each mutant is detected by its test file, or within its range of seeds. The commit chooses the sample. */
import assert from 'node:assert/strict'
import { availableParallelism } from 'node:os'
import { describe, it } from 'node:test'
import { someOf } from '../test/support/harness/cases.ts'
import { MUTANTS } from './mutants/catalogue.ts'
import { runMutant } from './mutants/run-mutant.ts'
import { firstNewSeed } from './new-seeds.ts'
import { Random } from './random.ts'

describe('the tests detect a mutant', { concurrency: availableParallelism() }, () => {
  for (const mutant of someOf(new Random(firstNewSeed()).shuffled(MUTANTS), 12)) {
    it(`of ${mutant.file}: ${mutant.rule} (${mutant.name})`, async () => {
      const { verdict, output } = await runMutant(mutant)
      assert.equal(verdict, 'detected', output.slice(-4_000))
    })
  }
})

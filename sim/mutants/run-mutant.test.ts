import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { MUTANTS } from './catalogue.ts'
import { type Mutant, mutate } from './mutant.ts'
import { runMutant } from './run-mutant.ts'

const sourceOf = (mutant: Mutant): string =>
  readFileSync(fileURLToPath(new URL(`../../${mutant.file}`, import.meta.url)), 'utf8')

describe('the catalogue of mutants', () => {
  it('has unique names', () => {
    assert.equal(new Set(MUTANTS.map(({ name }) => name)).size, MUTANTS.length)
  })

  it('can be applied to the current source', () => {
    for (const mutant of MUTANTS) mutate(mutant, sourceOf(mutant))
  })
})

describe('a mutant', () => {
  const mutant: Mutant = {
    name: 'test of the harness',
    rule: 'A record consists of a header and a payload.',
    file: 'src/protocol/record.ts',
    find: '=> RECORD_HEADER_BYTES + payloadBytes',
    replace: '=> payloadBytes',
    runner: { kind: 'test', file: 'src/protocol/record.test.ts' },
  }

  it('must be exactly one change that can be parsed', () => {
    const source = sourceOf(mutant)
    assert.throws(() => mutate({ ...mutant, find: 'not there' }, source), /0 times/)
    assert.throws(() => mutate({ ...mutant, find: 'record' }, source), /times instead of once/)
    assert.throws(() => mutate({ ...mutant, replace: mutant.find }, source), /changes nothing/)
    assert.throws(() => mutate({ ...mutant, replace: '((' }, source))
  })

  it('is detected by a test of its rule', async () => {
    assert.equal((await runMutant(mutant)).verdict, 'detected')
  })

  it('survives if its change has no effect', async () => {
    assert.equal((await runMutant({ ...mutant, replace: '=> payloadBytes + RECORD_HEADER_BYTES' })).verdict, 'survived')
  })

  it('is not applied if the test does not load its file, or crashes', async () => {
    const elsewhere: Mutant = { ...mutant, runner: { kind: 'test', file: 'sim/random.test.ts' } }
    assert.equal((await runMutant(elsewhere)).verdict, 'not applied')
    assert.equal((await runMutant({ ...mutant, find: 'not there' })).verdict, 'not applied')
  })

  it('is detected if the test hangs', async () => {
    const hangs: Mutant = { ...mutant, replace: '=> { for (;;); }' }
    assert.equal((await runMutant(hangs, 3_000)).verdict, 'detected')
  })
})

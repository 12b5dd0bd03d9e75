import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { it } from 'node:test'
import { apiPage } from '../../scripts/api-reference.ts'

it('docs/use/api.md lists every operation (scripts/api-reference.ts updates it)', () => {
  const page = readFileSync(`${import.meta.dirname}/../../docs/use/api.md`, 'utf8')
  assert.equal(page, apiPage(page))
})

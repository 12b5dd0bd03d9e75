import assert from 'node:assert/strict'
import { it } from 'node:test'
import { planPageWorkers } from './page-worker-plan.ts'

it('page workers need spare CPUs, and wait for load', () => {
  const counts = [1, 2, 3, 4, 7, 8, 64].map((cpus) => planPageWorkers('', cpus).count)
  assert.deepEqual(counts, [0, 0, 0, 1, 1, 2, 2])
  assert(planPageWorkers('', 8).startPages > 0)
})

it('BOREALIS_PAGE_WORKERS sets their number on any host, and refuses other values', () => {
  assert.deepEqual(planPageWorkers('3', 2), { count: 3, startPages: 0 })
  assert.equal(planPageWorkers('0', 64).count, 0)
  for (const text of ['on', '-1', '1.5', '9']) assert.throws(() => planPageWorkers(text, 2), /from 0 to 8, not/)
})

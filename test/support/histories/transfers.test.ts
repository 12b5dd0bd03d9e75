import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Transfer, transferProblems } from './transfers.ts'

const found = (outcome: Transfer['outcome'], balances: number[], ledger: number[], totals = [2000]): string[] =>
  transferProblems([{ id: 7, debtor: 0, creditor: 1, amount: 5, outcome }], totals, { balances, ledger }).map(
    (problem) => problem.split(':')[0]!,
  )

describe('histories of transfers', () => {
  it('are valid with or without a transfer of unknown outcome', () => {
    assert.deepEqual(found('unknown', [995, 1005], [7]), [])
    assert.deepEqual(found('unknown', [1000, 1000], []), [])
  })

  it('have exactly the acknowledged transfers', () => {
    assert.deepEqual(found('committed', [1000, 1000], []), ['lost transfer'])
    assert.deepEqual(found('failed', [995, 1005], [7]), ['failed transfer'])
    assert.deepEqual(found('committed', [995, 1005], [7, 8]), ['phantom transfer'])
    assert.deepEqual(found('committed', [995, 1005], [7, 7]), ['doubled transfer'])
  })

  it('apply each transfer once, and as a whole', () => {
    assert.deepEqual(found('committed', [990, 1010], [7]), ['wrong balance', 'wrong balance'])
    assert.deepEqual(found('committed', [995, 1005], [7], [1995]), ['wrong total'])
  })
})

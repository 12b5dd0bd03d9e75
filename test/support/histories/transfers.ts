/** Checks a history of transfers between accounts. Each transfer also inserts its row into a ledger. */
import type { Transaction } from './list-append.ts'

export const ACCOUNT_BALANCE = 1000

export interface Transfer {
  readonly id: number
  readonly debtor: number
  readonly creditor: number
  readonly amount: number
  readonly outcome: Transaction['outcome']
}

export interface Bank {
  /** The balances, by the number of the account. */
  readonly balances: readonly number[]
  /** The ids in the ledger. */
  readonly ledger: readonly number[]
}

/** @param totals the sums of all accounts that transactions have seen */
export function transferProblems(transfers: readonly Transfer[], totals: readonly number[], final: Bank): string[] {
  const problems: string[] = []
  const unexplained = new Set(final.ledger)
  if (unexplained.size < final.ledger.length) problems.push('doubled transfer: the ledger has an id twice')
  const expected = final.balances.map(() => ACCOUNT_BALANCE)
  for (const { id, debtor, creditor, amount, outcome } of transfers) {
    if (!unexplained.delete(id)) {
      if (outcome === 'committed') problems.push(`lost transfer: ${id} was acknowledged`)
      continue
    }
    if (outcome === 'failed') problems.push(`failed transfer: ${id} is in the ledger`)
    expected[debtor]! -= amount
    expected[creditor]! += amount
  }
  for (const id of unexplained) problems.push(`phantom transfer: ${id} was never sent`)
  for (const [account, balance] of final.balances.entries())
    if (balance !== expected[account])
      problems.push(`wrong balance: account ${account} has ${balance}, but ${expected[account]} by the ledger`)
  const total = final.balances.length * ACCOUNT_BALANCE
  for (const seen of new Set(totals)) if (seen !== total) problems.push(`wrong total: ${seen} instead of ${total}`)
  return problems
}

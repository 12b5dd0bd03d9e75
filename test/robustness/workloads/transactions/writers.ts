/** Transactions that append entries, transfer money, or read and append to lists. Each records its outcome. */
import type { Random } from '../../../../sim/random.ts'
import type { Operation, Transaction } from '../../../support/histories/list-append.ts'
import type { Outcome } from '../../checks/ledger.ts'
import { Author } from '../../checks/snapshots.ts'
import type { Query } from '../../ledger.ts'
import { type Dialect, itemsOf } from './dialects.ts'

export const ACCOUNTS = Array.from({ length: 20 }, (_, id) => id)
/** A snapshot counts the entries of each author. */
const ENTRIES_MAX = 200
/** Few lists make transactions conflict. */
const LISTS = 5
const LIST_LENGTH = 30

/** One round of a client. It throws if the client has to reconnect. */
export type Round = (query: Query) => Promise<void>

export class Writers {
  readonly authors: Author[] = []
  readonly transactions: Transaction[] = []
  commits = 0
  readonly #dialect: Dialect
  readonly #writing = new Set<Author>()
  readonly #lists = Array.from({ length: LISTS }, (_, key) => ({ key, next: 1 }))
  #nextList = LISTS

  constructor(dialect: Dialect) {
    this.#dialect = dialect
  }

  /** Returns pairs: each author that is writing now, and its last acknowledged entry. */
  acknowledged(): Int32Array {
    const known = [...this.#writing].filter(({ acknowledged }) => acknowledged >= 0)
    return Int32Array.from(known.flatMap(({ id, acknowledged }) => [id, acknowledged]))
  }

  /** @param work returns the statement that ends the transaction */
  async #attempt(query: Query, settle: (outcome: Outcome) => void, work: () => Promise<string>): Promise<void> {
    let mayCommit = false
    try {
      const last = await work()
      mayCommit = last !== 'ROLLBACK'
      await query(last)
      if (mayCommit) this.commits++
      settle(mayCommit ? 'committed' : 'failed')
    } catch (error) {
      const isRefused = this.#dialect.isRefusal(error)
      settle(mayCommit && !isRefused ? 'unknown' : 'failed')
      if (!isRefused || /read.only|hot standby/.test(`${error}`)) throw error
      await query('ROLLBACK')
    }
  }

  /** @param pays whether each entry is a transfer, or else a single statement */
  author(random: Random, pays: boolean): Round {
    let author: Author
    return (query) => {
      if (author === undefined || author.outcomes.length >= ENTRIES_MAX || author.outcomes.at(-1) === 'unknown') {
        this.#writing.delete(author)
        author = new Author(this.authors.length)
        this.authors.push(author)
        this.#writing.add(author)
      }
      const entry = author.begin()
      return this.#attempt(query, author.settle.bind(author, entry), async () => {
        if (!pays) return this.#dialect.addEntry(author.id, `${entry}, NULL, NULL, NULL`)
        const [[debtor, creditor], amount] = [random.shuffled(ACCOUNTS), random.between(1, 50)]
        await query('BEGIN')
        await query(`UPDATE chaos.accounts SET balance = balance - ${amount} WHERE id = ${debtor}`)
        await query(`UPDATE chaos.accounts SET balance = balance + ${amount} WHERE id = ${creditor}`)
        await query(this.#dialect.addEntry(author.id, `${[entry, debtor, creditor, amount]}`))
        return random.chance(0.1) ? 'ROLLBACK' : 'COMMIT'
      })
    }
  }

  listWriter(random: Random): Round {
    return (query) => {
      const transaction = { id: this.transactions.length, outcome: 'unknown' as Outcome, operations: [] }
      this.transactions.push(transaction)
      const settle = (outcome: Outcome) => Object.assign(transaction, { outcome })
      return this.#attempt(query, settle, async () => {
        for (const sql of this.#dialect.beginSerializable) await query(sql)
        for (let i = random.between(1, 4); i > 0; i--) await this.#useList(query, random, transaction.operations)
        return random.chance(0.05) ? 'ROLLBACK' : 'COMMIT'
      })
    }
  }

  async #useList(query: Query, random: Random, operations: Operation[]): Promise<void> {
    const list = random.pick(this.#lists)
    const { key } = list
    const table = key % 2 === 0 ? 'arrays' : 'texts'
    if (random.chance(0.5)) {
      const [row] = await query(`SELECT items FROM chaos.${table} WHERE id = ${key}`)
      return void operations.push({ kind: 'read', key, values: itemsOf(row?.items) })
    }
    const value = list.next++
    if (value >= LIST_LENGTH) Object.assign(list, { key: this.#nextList++, next: 1 })
    operations.push({ kind: 'append', key, value })
    await query(`INSERT INTO chaos.${table} ${this.#dialect.append(key, value)[table]}`)
  }
}

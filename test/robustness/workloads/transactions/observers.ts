/** Sessions that record the snapshots which they see. */
import { isPrefix, type Lists } from '../../../support/histories/list-append.ts'
import type { Snapshot } from '../../checks/snapshots.ts'
import { type Dialect, itemsOf } from './dialects.ts'
import type { Round, Writers } from './writers.ts'

/** A snapshot has the authors and lists that are in use, and some that have just finished. */
const AUTHORS = 24
const LISTS = 12

const snapshotQuery = ({ isReader, asJson }: Dialect): string => `
  SELECT ${isReader} AS is_reader, (SELECT sum(balance) FROM chaos.accounts) AS balance,
    (SELECT ${asJson('author, last, entries')} FROM (
      SELECT author, max(entry) AS last, count(*) AS entries
      FROM (SELECT author FROM chaos.authors ORDER BY author DESC LIMIT ${AUTHORS}) a JOIN chaos.ledger USING (author)
      GROUP BY author) seen) AS authors,
    (SELECT ${asJson('id, items')} FROM (SELECT * FROM chaos.arrays ORDER BY id DESC LIMIT ${LISTS}) a) AS arrays,
    (SELECT ${asJson('id, items')} FROM (SELECT * FROM chaos.texts ORDER BY id DESC LIMIT ${LISTS}) t) AS texts`

const rowsOf = (json: unknown): [number, ...number[]][] => JSON.parse(`${json ?? '[]'}`)

export class Observers {
  readonly snapshots: Snapshot[] = []
  readonly #problems: string[] = []
  /** The longest version of each list that any session has seen. */
  readonly #lists = new Map<number, readonly number[]>()
  #sessions = 0

  newSession(dialect: Dialect, writers: Writers): Round {
    const session = ++this.#sessions
    const seen = new Map<number, readonly number[]>()
    return async (query) => {
      const acknowledged = writers.acknowledged()
      const [row = {}] = await query(snapshotQuery(dialect))
      const authors = rowsOf(row.authors).sort(([a], [b]) => a - b)
      this.snapshots.push({
        session,
        role: Number(row.is_reader) ? 'reader' : 'writer',
        from: authors.length < AUTHORS ? 0 : authors[0]![0],
        authors: Int32Array.from(authors.flat()),
        acknowledged,
        balance: Number(row.balance),
      })
      for (const [key, value] of [...rowsOf(row.arrays), ...rowsOf(row.texts)]) {
        const [items, longest] = [itemsOf(value), this.#lists.get(key) ?? []]
        if (isPrefix(longest, items)) this.#lists.set(key, items)
        else if (!isPrefix(items, longest)) this.#problems.push(`list ${key} was seen as ${items} and as ${longest}`)
        if (!isPrefix(seen.get(key) ?? [], items))
          this.#problems.push(`session ${session} saw list ${key} shrink to ${items}`)
        seen.set(key, items)
      }
    }
  }

  /** Everything that a session has seen must exist at the end. */
  listProblems(final: Lists): string[] {
    const lost = [...this.#lists].filter(([key, items]) => !isPrefix(items, final.get(key) ?? []))
    return [...this.#problems, ...lost.map(([key, items]) => `list ${key} was ${items}, and ends as ${final.get(key)}`)]
  }
}

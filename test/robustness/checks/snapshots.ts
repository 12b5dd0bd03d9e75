/**
 * Checks an append-only ledger against the recorded outcome of each write and the snapshots that sessions saw.
 *
 * An author writes entries 0, 1, 2 ... one after the other, each in its own transaction. It stops after an entry with
 * unknown outcome, because that may still be committed at any time. Every snapshot must therefore show a prefix of the
 * author's entries, without failed ones, and one number describes it.
 */
import { ledgerProblems, type Outcome } from './ledger.ts'

/** What a session saw with one query. */
export interface Snapshot {
  readonly session: number
  readonly role: 'writer' | 'reader'
  /** The first author that is included. */
  readonly from: number
  /** Triples, sorted by author: author, its last visible entry, its number of visible entries. */
  readonly authors: Int32Array
  /** Pairs: author, and its last entry that was acknowledged before the query was sent. */
  readonly acknowledged: Int32Array
  /** The sum of all accounts. */
  readonly balance: number
}

export class Author {
  readonly id: number
  readonly outcomes: Outcome[] = []
  #acknowledged = -1

  constructor(id: number) {
    this.id = id
  }

  /** The last entry that was acknowledged; -1 for none. */
  get acknowledged(): number {
    return this.#acknowledged
  }

  /** @returns the number of a new entry, whose outcome is unknown so far */
  begin(): number {
    return this.outcomes.push('unknown') - 1
  }

  settle(entry: number, outcome: Outcome): void {
    this.outcomes[entry] = outcome
    if (outcome === 'committed') this.#acknowledged = entry
  }
}

/** The entries of each author at the end. */
export type FinalLedger = ReadonlyMap<number, ReadonlySet<number>>

export function finalProblems(authors: readonly Author[], final: FinalLedger): string[] {
  const problems = authors.flatMap(({ id: author, outcomes }) => {
    const history = { writes: outcomes.map((outcome, id) => ({ id, outcome })), nextId: outcomes.length }
    return ledgerProblems(history, [...(final.get(author) ?? [])]).map((text) => `${text} (author ${author})`)
  })
  const known = new Set(authors.map(({ id }) => id))
  for (const id of final.keys()) if (!known.has(id)) problems.push(`phantom: there is no author ${id}`)
  return problems
}

interface Seen {
  readonly author: number
  readonly last: number
  readonly count: number
}

function* seenIn({ authors }: Snapshot): Generator<Seen> {
  for (let i = 0; i < authors.length; i += 3)
    yield { author: authors[i]!, last: authors[i + 1]!, count: authors[i + 2]! }
}

/** The entries of each author in order, to count those up to a given one. */
class FinalEntries {
  readonly #entries: ReadonlyMap<number, readonly number[]>

  constructor(final: FinalLedger) {
    this.#entries = new Map([...final].map(([author, entries]) => [author, [...entries].sort((a, b) => a - b)]))
  }

  /** The number of entries up to this one; undefined if it does not exist. */
  upTo(author: number, entry: number): number | undefined {
    const at = this.#entries.get(author)?.indexOf(entry) ?? -1
    return at < 0 ? undefined : at + 1
  }

  before(author: number): number {
    let count = 0
    for (const [each, entries] of this.#entries) if (each < author) count += entries.length
    return count
  }
}

const lastOf = (snapshot: Snapshot, author: number): number => {
  for (const seen of seenIn(snapshot)) if (seen.author === author) return seen.last
  return -1
}

/** @returns an author with fewer entries in `later` than in `earlier`; undefined if there is none */
function missing(earlier: Snapshot, later: Snapshot): Seen | undefined {
  for (const seen of seenIn(earlier))
    if (seen.author >= later.from && lastOf(later, seen.author) < seen.last) return seen
  return undefined
}

const nameOf = ({ role, session }: Snapshot): string => `session ${session} on a ${role}`

/** A session must continue to see what it saw before. */
function sessionProblems(snapshots: readonly Snapshot[]): string[] {
  const before = new Map<number, Snapshot>()
  return snapshots.flatMap((snapshot) => {
    const last = before.get(snapshot.session)
    before.set(snapshot.session, snapshot)
    const gone = last === undefined ? undefined : missing(last, snapshot)
    return gone === undefined
      ? []
      : [`${nameOf(snapshot)} saw entry ${gone.last} of ${gone.author}, and later no longer`]
  })
}

/** All snapshots must be prefixes of the same order of commits: of any two, one contains the other. */
function orderProblems(snapshots: readonly Snapshot[], final: FinalEntries): string[] {
  const before = new Map<number, number>()
  const size = (snapshot: Snapshot): number => {
    const { from } = snapshot
    let sum = before.get(from) ?? final.before(from)
    before.set(from, sum)
    for (const { count } of seenIn(snapshot)) sum += count
    return sum
  }
  const sorted = snapshots.map((snapshot) => ({ snapshot, size: size(snapshot) })).sort((a, b) => a.size - b.size)
  return sorted.slice(1).flatMap(({ snapshot }, i) => {
    const smaller = sorted[i]!.snapshot
    const seen = missing(smaller, snapshot)
    return seen === undefined
      ? []
      : [`${nameOf(smaller)} saw entry ${seen.last} of ${seen.author}, ${nameOf(snapshot)} saw others but not this one`]
  })
}

/** @param balance the sum of all accounts, which never changes */
export function snapshotProblems(snapshots: readonly Snapshot[], ledger: FinalLedger, balance: number): string[] {
  const final = new FinalEntries(ledger)
  const problems: string[] = []
  for (const snapshot of snapshots) {
    const name = nameOf(snapshot)
    if (snapshot.balance !== balance) problems.push(`${name} saw balances of ${snapshot.balance}, not ${balance}`)
    for (const { author, last, count } of seenIn(snapshot)) {
      const there = final.upTo(author, last)
      if (there === undefined) problems.push(`${name} saw entry ${last} of ${author}, which is not there at the end`)
      else if (there !== count) problems.push(`${name} saw ${count} of ${there} entries of ${author} up to ${last}`)
    }
    if (snapshot.role === 'reader') continue
    const { acknowledged } = snapshot
    for (let i = 0; i < acknowledged.length; i += 2) {
      const [author = 0, entry = 0] = acknowledged.subarray(i, i + 2)
      if (author >= snapshot.from && lastOf(snapshot, author) < entry)
        problems.push(`${name} did not see entry ${entry} of ${author}, which had been acknowledged`)
    }
  }
  const of = (role: Snapshot['role']) => snapshots.filter((each) => each.role === role)
  problems.push(...sessionProblems(snapshots))
  // The writer may show commits in another order than the WAL has them, so writer and readers are checked separately.
  for (const role of ['writer', 'reader'] as const) problems.push(...orderProblems(of(role), final))
  return problems
}

/**
 * The terms of the entries in a copy of the journal. Entries carry no term: the copy stores where each term begins. The beginning of
 * a term has the role of the empty entry that a new leader appends in Raft, but takes no position.
 */
import type { Position } from '../interface/journal.ts'

/** The entries behind `after` are from this term, up to the next start. */
export interface TermStart {
  readonly term: number
  readonly after: Position
}

/**
 * Starts in ascending order, at least one. Everything up to the first one is the same in all copies. A follower stores its leader's
 * history before it has the entries, so only the starts up to its end count.
 */
export type TermHistory = readonly TermStart[]

export const FIRST_HISTORY: TermHistory = [{ term: 0, after: 0 }]

/** The last term whose start a copy has reached. */
export const lastTerm = (history: TermHistory, end: Position): number =>
  history.findLast(({ after }) => after <= end)?.term ?? 0

/** The position up to which a copy has the same entries as a leader. */
export function commonEnd(own: TermHistory, end: Position, leader: TermHistory): Position {
  const shared = Math.max(own[0]?.after ?? 0, leader[0]?.after ?? 0)
  const differing = [...own, ...leader]
    .map(({ after }) => after)
    .filter((after) => after >= shared && lastTerm(own, after) !== lastTerm(leader, after))
  return Math.min(end, ...differing)
}

/** Begins a term at the end of a copy. Leaves out terms without entries, and those that all copies have deleted. */
export function withTerm(history: TermHistory, term: number, trimmed: Position, end: Position): TermHistory {
  const starts = [...history.filter(({ after }) => after < end), { term, after: end }]
  return starts.slice(
    Math.max(
      0,
      starts.findLastIndex(({ after }) => after <= trimmed),
    ),
  )
}

export const isSameHistory = (a: TermHistory, b: TermHistory): boolean =>
  a.length === b.length && a.every(({ term, after }, index) => term === b[index]?.term && after === b[index].after)

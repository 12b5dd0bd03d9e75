/** The requests to the adjudicator, its answers, and the entries of the journal. */
import type { Position } from './journal.ts'

/**
 * The keys of a transaction. Two concurrent transactions conflict if a write key of one is a write key or a shared key of
 * the other, whichever commits first. Shared keys do not conflict with each other.
 */
export interface Keys {
  readonly writeKeys: readonly string[]
  readonly sharedKeys: readonly string[]
}

/** A committed transaction. The adjudicator does not look into `body`. */
export interface CommitEntry<Body = Uint8Array> extends Keys {
  readonly kind: 'commit'
  /** Unique for ever; also the name of the prepared transaction on its processor. */
  readonly id: string
  /** Whether all transactions with an earlier snapshot must fail with OC001. */
  readonly changesSchema: boolean
  readonly body: Body
}

/** The numbers `first` to `first + count - 1` of a counter were handed out. */
export interface AllocationEntry {
  readonly kind: 'allocation'
  readonly id: string
  readonly counter: string
  readonly first: number
  readonly count: number
}

export type Entry<Body = Uint8Array> = CommitEntry<Body> | AllocationEntry

export interface CommitRequest<Body = Uint8Array> extends CommitEntry<Body> {
  /** A position that the transaction's snapshot includes. */
  readonly snapshot: Position
}

export interface AllocationRequest extends AllocationEntry {
  /** The position at which `first` was the counter's next number. The adjudicator knows the allocations since then. */
  readonly snapshot: Position
}

/** A request can be repeated, also to a later adjudicator: it takes effect at most once. */
export type Request<Body = Uint8Array> = CommitRequest<Body> | AllocationRequest

export type Verdict =
  | { readonly outcome: 'committed'; readonly position: Position }
  | { readonly outcome: 'allocated'; readonly first: number }
  | { readonly outcome: 'conflict' | 'schema-changed' }
  /**
   * The adjudicator has forgotten entries behind the snapshot. The request is refused, unless an earlier attempt is among
   * the entries up to `horizon`.
   */
  | { readonly outcome: 'expired'; readonly horizon: Position }

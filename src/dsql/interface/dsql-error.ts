import { CodedError } from '../../system/coded-error.ts'
import { messageOf } from '../../system/user-error.ts'
import type { Position } from './journal.ts'

export type DsqlErrorCode =
  /** A concurrent transaction has committed a change of the same key (OC000). */
  | 'Conflict'
  /** The schema has changed since the snapshot (OC001). */
  | 'SchemaChanged'
  | 'TooManyRows'
  | 'TooManyBytes'
  /** The transaction contains a change that the journal cannot carry. */
  | 'Unsupported'
  /** The adjudicator or the processor does not answer. Nothing was committed. */
  | 'Unavailable'
  /** The adjudicator got the request, or may have, and did not answer: the transaction may be committed. */
  | 'OutcomeUnknown'
  /** A base cannot apply the journal, so commits are refused. Nothing was committed. */
  | 'ClusterFailed'
  /** The journal no longer has the entries that this server needs: replace it with a new branch of the base. */
  | 'Trimmed'
  /** An invariant is violated, and the process must stop. */
  | 'Broken'

export class DsqlError extends CodedError<DsqlErrorCode> {}

/** PostgreSQL has refused an entry, or its result was not the expected one. The entries before it are applied. */
export class ApplyError extends DsqlError {
  readonly position: Position
  constructor(position: Position, cause: unknown) {
    super('Broken', `entry ${position} of the journal cannot be applied: ${messageOf(cause)}`, { cause })
    this.position = position
  }
}

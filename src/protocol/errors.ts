/**
 * The closed set of error codes of the volume.
 *
 * Three families: `caller` (the request is wrong), `operation` (it cannot be done now), `invariant` (a rule that must
 * always hold is broken: the process or the segment stops).
 */
import { CodedError } from '../system/coded-error.ts'

export type ErrorFamily = 'caller' | 'operation' | 'invariant'

interface CodeTraits {
  readonly family: ErrorFamily
  /** The same request may succeed later or on another node. */
  readonly retryable: boolean
}

const CODES = {
  /** A value of the request is out of range or malformed. */
  BadRequest: { family: 'caller', retryable: false },
  NotFound: { family: 'caller', retryable: false },
  AlreadyExists: { family: 'caller', retryable: false },
  /** The caller lacks permission: it runs as another user, or the request is not signed with the volume's `orderKey`. */
  Forbidden: { family: 'caller', retryable: false },
  /** The read point is below the cutoff and not pinned: that version may have been deleted. */
  ReadPointTooOld: { family: 'caller', retryable: false },
  /** The read point is above the LSN up to which this node is known to be complete. Another node may have it. */
  ReadPointAhead: { family: 'operation', retryable: true },
  /** Another process opened the volume with a higher epoch: this writer must stop. */
  Fenced: { family: 'operation', retryable: false },
  StaleVolumeEpoch: { family: 'operation', retryable: false },
  /** The node does not know this volume epoch yet: seal it there, then retry. */
  UnknownEpoch: { family: 'operation', retryable: true },
  StaleMembership: { family: 'operation', retryable: true },
  UnknownSegment: { family: 'operation', retryable: true },
  /** The segment may have lost acknowledged log; it recovers from its peers. */
  SuspectSegment: { family: 'operation', retryable: true },
  WrongIncarnation: { family: 'operation', retryable: false },
  /** The peer has deleted the requested log: copy its layers instead. */
  LogCollected: { family: 'operation', retryable: false },
  /** The node holds as much unapplied log as it may: slow down. */
  Overloaded: { family: 'operation', retryable: true },
  /** The volume is encrypted, and the node does not have its key at the moment. */
  KeyUnavailable: { family: 'operation', retryable: true },
  DiskFull: { family: 'operation', retryable: true },
  /** The registry cell was changed concurrently: read it again. */
  Conflict: { family: 'operation', retryable: true },
  Unreachable: { family: 'operation', retryable: true },
  TimedOut: { family: 'operation', retryable: true },
  NoQuorum: { family: 'operation', retryable: true },
  Closed: { family: 'operation', retryable: false },
  LeaseExpired: { family: 'operation', retryable: false },
  /** Data that does not match its checksum, or has unexpected content. */
  Corrupt: { family: 'operation', retryable: true },
  UnsupportedFormat: { family: 'operation', retryable: false },
  /** A rule of docs/spec/volume.md is broken. */
  Invariant: { family: 'invariant', retryable: false },
} as const satisfies Record<string, CodeTraits>

export type ErrorCode = keyof typeof CODES

export class VolumeError extends CodedError<ErrorCode> {
  override readonly name = 'VolumeError'
  get family(): ErrorFamily {
    return CODES[this.code].family
  }
  get retryable(): boolean {
    return CODES[this.code].retryable
  }
}

export const isErrorCode = (text: string): text is ErrorCode => Object.hasOwn(CODES, text)

/** An assertion that stays active in production. @throws VolumeError `Invariant` */
export function invariant(holds: boolean, message: string | (() => string)): asserts holds {
  if (!holds) throw new VolumeError('Invariant', typeof message === 'string' ? message : message())
}

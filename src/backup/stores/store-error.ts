/** Failures of a backup store. Their messages are for users, and name the store. */
import { CodedError } from '../../system/coded-error.ts'

const CODES = {
  /** The store has answered that there is no object with this key. */
  NotFound: { retryable: false },
  /** The location is malformed, or the store is not there: its folder or bucket is missing, or has lost all objects. */
  BadLocation: { retryable: true },
  /** Credentials are missing or wrong, or permissions do not suffice. */
  Forbidden: { retryable: true },
  /** The store does not answer, or refuses requests for now. */
  Unavailable: { retryable: true },
  /** The store has no space. */
  Full: { retryable: true },
  /** An object does not match its checksum, or has unexpected content. */
  Corrupt: { retryable: false },
  /** The recovery key is malformed, or belongs to other backups. */
  WrongKey: { retryable: false },
  /** Another copy of the region writes to the same place. */
  Foreign: { retryable: true },
} as const satisfies Record<string, { readonly retryable: boolean }>

export type StoreErrorCode = keyof typeof CODES

export class StoreError extends CodedError<StoreErrorCode> {
  override readonly name = 'StoreError'
  /** The same request may succeed later, perhaps after a user has done something. */
  get retryable(): boolean {
    return CODES[this.code].retryable
  }
}

/** Whether the store cannot be used until its operator does something. */
export const isRefusal = (error: unknown): error is StoreError =>
  error instanceof StoreError && ['BadLocation', 'Forbidden', 'Foreign'].includes(error.code)

export const emptyStoreError = (location: string): StoreError =>
  new StoreError(
    'BadLocation',
    `backup store ${location} is empty, although it contained backups: check whether its disk is mounted. If it was emptied on purpose, choose another place`,
  )

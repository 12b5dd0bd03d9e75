import { CodedError } from './coded-error.ts'

export type SystemErrorCode =
  /** A text that must be an IP address and a port. */
  | 'InvalidAddress'
  /** JSON that cannot be parsed, or a field that is missing, unknown or of the wrong type. */
  | 'InvalidField'
  /** Another process holds the lock. */
  | 'AlreadyExists'
  /** The process at the other end, or the owner of a folder, is another user. */
  | 'Forbidden'
  /** A system call failed, or no process listens on a socket. */
  | 'Unreachable'

/** A failure of the operating system, of a connection, or of a file that another process writes. */
export class SystemError extends CodedError<SystemErrorCode> {
  override readonly name = 'SystemError'
}

/**
 * The errors of file operations: POSIX names with the numbers of Linux.
 *
 * An operation that failed has changed nothing, except for completed steps of the removal of a large file.
 */
import { VolumeError } from '../../protocol/errors.ts'
import { messageOf } from '../../system/user-error.ts'

/** Numbers of `asm-generic/errno-base.h` and `errno.h`. */
const ERRNO = {
  EPERM: 1,
  ENOENT: 2,
  EIO: 5,
  EEXIST: 17,
  EXDEV: 18,
  ENOTDIR: 20,
  EISDIR: 21,
  EINVAL: 22,
  EFBIG: 27,
  ENOSPC: 28,
  EROFS: 30,
  EMLINK: 31,
  ENAMETOOLONG: 36,
  ENOTEMPTY: 39,
  ELOOP: 40,
} as const

export type FsErrorCode = keyof typeof ERRNO

export class FsError extends Error {
  readonly code: FsErrorCode

  constructor(code: FsErrorCode, message: string, options?: ErrorOptions) {
    const { stackTraceLimit } = Error
    // Not a failure, but the answer whenever an engine creates a file. Collecting the stack would take 15 us.
    if (code === 'ENOENT') Error.stackTraceLimit = 0
    super(message, options)
    Error.stackTraceLimit = stackTraceLimit
    this.name = 'FsError'
    this.code = code
  }

  /** The number of Linux, positive. */
  get errno(): number {
    return ERRNO[this.code]
  }
}

/** Converts any error of a device or an operation; the original is its `cause`. */
export function toFsError(error: unknown): FsError {
  if (error instanceof FsError) return error
  const message = messageOf(error)
  const isFull = error instanceof VolumeError && error.code === 'DiskFull'
  return new FsError(isFull ? 'ENOSPC' : 'EIO', message, { cause: error })
}

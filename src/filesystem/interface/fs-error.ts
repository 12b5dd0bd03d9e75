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
    super(message, options)
    this.name = 'FsError'
    this.code = code
  }

  /** The number of Linux, positive. */
  get errno(): number {
    return ERRNO[this.code]
  }
}

/** @throws FsError ENOENT */
export function throwMissing(name: string): never {
  throw new FsError('ENOENT', `${name} does not exist`)
}

/** Converts any error of a device or an operation; the original is its `cause`. */
export function toFsError(error: unknown): FsError {
  if (error instanceof FsError) return error
  const message = messageOf(error)
  const isFull = error instanceof VolumeError && error.code === 'DiskFull'
  return new FsError(isFull ? 'ENOSPC' : 'EIO', message, { cause: error })
}

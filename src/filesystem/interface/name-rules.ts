/** The rules for file names and link targets. */
import { type ByteName, NAME_BYTES_MAX, TARGET_BYTES_MAX } from './file-operations.ts'
import { FsError } from './fs-error.ts'

const FORBIDDEN_IN_NAMES = /[/\0\u0100-\uffff]/

/** @throws FsError EINVAL, ENAMETOOLONG, ENOENT for an empty name */
export function checkName(name: ByteName): void {
  if (name.length > NAME_BYTES_MAX)
    throw new FsError('ENAMETOOLONG', `a name has at most ${NAME_BYTES_MAX} bytes, not ${name.length}`)
  if (name.length === 0) throw new FsError('ENOENT', 'the name is empty')
  if (FORBIDDEN_IN_NAMES.test(name)) throw new FsError('EINVAL', `invalid name ${JSON.stringify(name)}`)
}

export const isDots = (name: ByteName): boolean => name === '.' || name === '..'

/** @throws FsError EINVAL, ENAMETOOLONG, ENOENT for an empty target */
export function checkTarget(target: ByteName): void {
  if (target.length > TARGET_BYTES_MAX)
    throw new FsError('ENAMETOOLONG', `a link target has at most ${TARGET_BYTES_MAX} bytes, not ${target.length}`)
  if (target.length === 0) throw new FsError('ENOENT', 'the link target is empty')
  if (/[\0\u0100-\uffff]/.test(target)) throw new FsError('EINVAL', 'a link target may not contain a zero byte')
}

/**
 * Repeats requests that an earlier server had received. It may have carried them out without answering. Then the repeated
 * operation fails because of its own earlier result, and success is returned instead. Reads, writes, and changes of sizes and
 * times can be repeated without this.
 */

import { type Eventual, orElse } from '../filesystem/interface/eventual.ts'
import type { Attributes, ByteName, FileOperations, Ino } from '../filesystem/interface/file-operations.ts'
import { FsError } from '../filesystem/interface/fs-error.ts'

const isCode = (error: unknown, code: 'ENOENT' | 'EEXIST'): boolean => error instanceof FsError && error.code === code

/** Succeeds if the name does not exist. */
export const repeatRemoval = (remove: () => Eventual<void>): Eventual<void> =>
  orElse(remove, (error) => {
    if (!isCode(error, 'ENOENT')) throw error
  })

/** Succeeds if the name exists and `isExpected` accepts the file. */
export const repeatCreation = (
  files: FileOperations,
  make: () => Eventual<Attributes>,
  parent: Ino,
  name: ByteName,
  isExpected: (found: Attributes) => boolean,
): Eventual<Attributes> =>
  orElse(make, (error) => {
    if (!isCode(error, 'EEXIST')) throw error
    const found = files.lookup(parent, name)
    if (!isExpected(found)) throw error
    return found
  })

/** Succeeds if the old name does not exist and the new one does. */
export const repeatRename = (
  files: FileOperations,
  rename: () => Eventual<void>,
  newParent: Ino,
  newName: ByteName,
): Eventual<void> =>
  orElse(rename, (error) => {
    if (!isCode(error, 'ENOENT')) throw error
    files.lookup(newParent, newName)
  })

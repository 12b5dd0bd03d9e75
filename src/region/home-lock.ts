/** A home has at most one region: it holds a lock, which ends with its process. */

import type { Home } from '../host/home/home.ts'
import { endIncompatibleProcesses } from '../host/processes/incompatible-processes.ts'
import { type FolderLock, lockFolder } from '../system/files/folder-lock.ts'
import { SystemError } from '../system/system-error.ts'
import { UserError } from '../system/user-error.ts'

/** @throws UserError when a region runs there */
export function lockHome(home: Home): FolderLock {
  try {
    return lockFolder(home.lock)
  } catch (error) {
    if (!(error instanceof SystemError)) throw error
    throw new UserError(`a region runs in ${home.root} already: see borealis status, or choose another BOREALIS_HOME`)
  }
}

/** Locks the home for a new region, and ends processes that it could not adopt. @throws UserError when a region runs there */
export async function claimHome(home: Home, say: (line: string) => void): Promise<FolderLock> {
  const lock = lockHome(home)
  try {
    const ended = await endIncompatibleProcesses(home)
    if (ended > 0) say('stopped processes of an earlier version of Borealis')
    return lock
  } catch (error) {
    lock.release()
    throw error
  }
}

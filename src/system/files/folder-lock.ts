/** An exclusive lock on a folder, which is released when the process that holds it ends. */
import { closeSync, constants, ftruncateSync, openSync, readFileSync, writeSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { EINTR, EWOULDBLOCK, errno, errorName, libc } from '../libc.ts'
import { isDiskFull } from '../log-line.ts'
import { SystemError } from '../system-error.ts'

const LOCK_EX_NB = 2 | 4
const LOCKED_PAUSE_MS = 100

export interface FolderLock {
  /** A child process that inherits it holds the lock as well. */
  readonly fd: number
  release(): void
}

/** @throws SystemError `AlreadyExists` with the id of the process that holds the lock */
export function lockFolder(path: string): FolderLock {
  const fd = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600)
  try {
    while (libc.flock(fd, LOCK_EX_NB) !== 0) {
      const why = errno()
      if (why === EINTR) continue
      if (why !== EWOULDBLOCK) throw new Error(`flock of ${path}: ${errorName(why)}`)
      const holder = readFileSync(path, 'utf8').trim()
      throw new SystemError('AlreadyExists', `${path} is locked by process ${holder === '' ? 'unknown' : holder}`)
    }
    writeProcessId(fd)
  } catch (error) {
    closeSync(fd)
    throw error
  }
  return { fd, release: () => closeSync(fd) }
}

/** Waits without a limit while another process holds the lock. */
export async function waitForLock(path: string): Promise<FolderLock> {
  for (;;) {
    try {
      return lockFolder(path)
    } catch (error) {
      if (!(error instanceof SystemError) || error.code !== 'AlreadyExists') throw error
      await pause(LOCKED_PAUSE_MS)
    }
  }
}

/** Writes our process id for error messages. On a full disk it may be missing. Overwriting keeps the file's block. */
function writeProcessId(fd: number): void {
  const text = `${process.pid}\n`
  try {
    writeSync(fd, text, 0)
    ftruncateSync(fd, text.length)
  } catch (error) {
    if (!isDiskFull(error)) throw error
  }
}

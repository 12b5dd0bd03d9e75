/** The layout of an instance's folder on the local disk, and the lock that prevents a second supervisor in it. */
import { execFile } from 'node:child_process'
import { mkdirSync, openSync, rmSync, statfsSync } from 'node:fs'
import { type FileHandle, lstat, mkdir, open, readdir, readlink } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { type FolderLock, lockFolder } from '../../system/files/folder-lock.ts'
import { type Account, letThrough } from '../../system/process/account.ts'
import { SystemError } from '../../system/system-error.ts'

/** The data directory, in the root of the file system. */
export const DATA_FOLDER = 'data'

export const mountPath = (folder: string): string => join(folder, 'mount')
export const dataDirectoryOf = (folder: string): string => join(mountPath(folder), DATA_FOLDER)

/** Configuration, keys and the socket of the engine. The engine's user owns it. */
export const runFolder = (folder: string): string => join(folder, 'run')
export const logFolder = (folder: string): string => join(folder, 'logs')

/**
 * Files of the engine that are not needed after the instance has ended: a mount of its own, which is encrypted. Without a
 * volume, an ordinary folder.
 */
export const temporaryFolder = (folder: string): string => join(folder, 'temporary')

const run = promisify(execFile)

/**
 * Creates the folder of an instance, or of data without a volume, which only the engine's user can pass through. Files of an engine that ran as another user
 * are given to this one. No engine may run in the folder.
 * @param account the engine's user; undefined: the current one
 */
export async function prepareInstanceFolder(folder: string, account: Account | undefined): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 })
  if (account === undefined) return
  const owner = `${account.uid}:${account.gid}`
  for (const each of [runFolder(folder), logFolder(folder), join(folder, DATA_FOLDER)]) {
    const found = await lstat(each).catch(() => undefined)
    if (found === undefined || (found.uid === account.uid && found.gid === account.gid)) continue
    // `chown -P` does not follow links, which an engine could have created in its folders.
    await run('chown', ['--recursive', '--no-dereference', '-P', owner, each])
  }
  await letThrough(folder, account)
}

/** Resolves when everything that was written to the folder's file system is durable. */
export const syncFileSystem = (folder: string): Promise<unknown> => run('sync', ['--file-system', folder])

const SCRATCH_FILE = 'blocks'
/** Contains the files in `temporaryFolder`. */
const TEMPORARY_FILE = 'temporary'
const scratchFolder = (folder: string): string => join(folder, 'scratch')
export const diskCacheFile = (folder: string): string => join(scratchFolder(folder), 'cache')

/** The scratch file's share of the free disk space: the engine's temporary files, and the overlay of a reader. */
const SCRATCH_SHARE = 0.5
/** Allowed even if less is free: an engine cannot start without it, and then no data could be deleted to free space. */
const SCRATCH_BYTES_MIN = 16 << 20

/** A file server needs a moment to notice that its supervisor was killed. */
const LOCK_MS_MAX = 10_000
const LOCK_POLL_MS = 20

/**
 * Locks the folder until this process and all that inherit the lock's descriptor have ended: two supervisors would unmount
 * each other's files, and so would the file server of a previous supervisor.
 */
export async function lockInstance(folder: string): Promise<FolderLock> {
  mkdirSync(scratchFolder(folder), { recursive: true, mode: 0o700 })
  for (const end = performance.now() + LOCK_MS_MAX; ; await pause(LOCK_POLL_MS)) {
    try {
      return lockFolder(join(scratchFolder(folder), '.lock'))
    } catch (error) {
      if (!(error instanceof SystemError) || performance.now() > end) throw error
    }
  }
}

/** Creates a file without a name, which is deleted when the last process closes it. */
function openUnnamedFile(folder: string, name: string): number {
  const path = join(scratchFolder(folder), name)
  const fd = openSync(path, 'w+', 0o600)
  rmSync(path)
  return fd
}

export const openTemporaryFile = (folder: string): number => openUnnamedFile(folder, TEMPORARY_FILE)

export interface ScratchFile {
  readonly fd: number
  readonly bytesMax: number
}

/** @param bytesMax default: half of the free space */
export function openScratchFile(folder: string, bytesMax?: number): ScratchFile {
  const fd = openUnnamedFile(folder, SCRATCH_FILE)
  const { bavail, bsize } = statfsSync(scratchFolder(folder))
  return { fd, bytesMax: bytesMax ?? Math.max(Math.floor(bavail * bsize * SCRATCH_SHARE), SCRATCH_BYTES_MIN) }
}

const SCRATCH_PATH = new RegExp(`/scratch/(?:${SCRATCH_FILE}|${TEMPORARY_FILE}) \\(deleted\\)$`)

/**
 * Opens the local files of a file server that is about to be killed. The process that closes them last waits until the disk
 * has freed their blocks, which may be gigabytes; this way the file server can end at once.
 * @returns those that exist and can be opened
 */
export async function holdScratchFiles(server: number): Promise<readonly FileHandle[]> {
  const descriptors = `/proc/${server}/fd`
  const held: FileHandle[] = []
  try {
    for (const each of await readdir(descriptors)) {
      const path = join(descriptors, each)
      if (SCRATCH_PATH.test(await readlink(path).catch(() => ''))) held.push(await open(path))
    }
  } catch {
    // The process has ended.
  }
  return held
}

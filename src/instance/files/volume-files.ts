/** The files of an instance: a volume opened for writing, and the file system in it. */
import { setTimeout as pause } from 'node:timers/promises'
import type { FileRules } from '../../engine/interface/file-rules.ts'
import { ScratchDevice } from '../../filesystem/devices/volume-devices.ts'
import { FileSystem } from '../../filesystem/file-system.ts'
import type { BlockDevice } from '../../filesystem/interface/block-device.ts'
import type { FileOperations, Ino } from '../../filesystem/interface/file-operations.ts'
import { FsError } from '../../filesystem/interface/fs-error.ts'
import { ScratchDirectories } from '../../filesystem/scratch-directories.ts'
import type { SavedPage } from '../../fuse/held-pages.ts'
import type { SavedSplits } from '../../fuse/split-writes.ts'
import { VolumeError } from '../../protocol/errors.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { DiskFile } from '../../storage/disk/disk.ts'
import type { BlockCipher } from '../../system/crypto/block-cipher.ts'
import { OverlayStore, type SavedIndex } from '../../volume/reading/overlay-store.ts'
import type { Fleet } from '../../volume/tcp-fleet.ts'
import type { VolumeWriter } from '../../volume/writing/writer.ts'
import type { WriterOptions } from '../../volume/writing/writer-options.ts'
import { DATA_FOLDER } from '../resources/instance-folder.ts'
import { ourAccount } from './engine-owners.ts'
import { localClock } from './local-clock.ts'
import { waitWhileHeld } from './write-hold.ts'

const OPEN_PAUSE_MS = 250

/**
 * Opens the volume; retries while its storage nodes do not answer, and waits while an upgrade holds its writes.
 * @throws VolumeError `NotFound`, `Fenced`, `Closed` when `isWanted` returns false
 */
export async function openVolume(
  { volumes }: Pick<Fleet, 'volumes'>,
  volume: VolumeId,
  options: Partial<WriterOptions>,
  isWanted: () => boolean,
): Promise<VolumeWriter> {
  for (;;) {
    try {
      const writer = await volumes.open(volume, options)
      await waitWhileHeld(volumes, volume, isWanted).catch((error: unknown) => {
        writer.close()
        throw error
      })
      return writer
    } catch (error) {
      if (!(error instanceof VolumeError) || !error.retryable) throw error
      if (!isWanted()) throw new VolumeError('Closed', 'the volume is no longer needed', { cause: error })
      await pause(OPEN_PAUSE_MS)
    }
  }
}

export async function formatIfNew(device: BlockDevice): Promise<void> {
  // In the namespaces of an ordinary user there is no other user, so the root directory has to belong to it.
  const owner = ourAccount()
  try {
    await FileSystem.format(device, { now: localClock, owner })
  } catch (error) {
    // There is a file system already. If it is something else, attaching it fails.
    if (!(error instanceof FsError) || error.code !== 'EEXIST') throw error
  }
}

/** The local file for data that is not needed after a restart, and its size limit. */
export interface ScratchFileLimit {
  readonly file: DiskFile
  readonly bytesMax: number
  /** undefined: the file is not encrypted, because a supervisor of an earlier version created it. */
  readonly cipher?: BlockCipher | undefined
}

/** The version of `FilesLeft`, as the next file server may be of another version. */
export const FILES_LEFT_FORMAT = 1
/**
 * The format that is like format 1, but with pages in the kernel's page cache. File servers that would write past it refuse
 * this format.
 */
export const CACHED_FILES_LEFT_FORMAT = 2
/** Local files are encrypted, and the supervisor decides whether pages are in the kernel's page cache. */
export const ENCRYPTED_FILES_LEFT_FORMAT = 3
/** The kernel writes pages back by itself, and parts of them may be held. */
export const HELD_FILES_LEFT_FORMAT = 4
/** The kernel has other inode numbers than the volume, because the instance was promoted in place. */
export const PROMOTED_FILES_LEFT_FORMAT = 5

const FORMATS = [
  FILES_LEFT_FORMAT,
  CACHED_FILES_LEFT_FORMAT,
  ENCRYPTED_FILES_LEFT_FORMAT,
  HELD_FILES_LEFT_FORMAT,
  PROMOTED_FILES_LEFT_FORMAT,
] as const

/** The inode number and generation of a file in the kernel, and those in the volume. */
export type SavedPair = readonly [node: Ino, nodeGeneration: number, inode: Ino, generation: number]

export interface TemporaryFilesLeft {
  /** Open files without a name. */
  readonly openOrphans: readonly Ino[]
}

/** The state that a file server hands over to the next one, which continues while programs have files open. */
export interface FilesLeft {
  readonly format: (typeof FORMATS)[number]
  /** Open files without a name. */
  readonly openOrphans: readonly Ino[]
  /** The index of the scratch file. */
  readonly scratch: SavedIndex
  /** The LSN of a reader's view. */
  readonly readPoint?: number
  /** Missing in formats 1 and 2. */
  readonly temporary?: TemporaryFilesLeft
  /** Only in format 4. */
  readonly heldPages?: readonly SavedPage[]
  /** Only in format 5. */
  readonly nodes?: readonly SavedPair[]
  /** Missing up to 0.3.0, which refused split pages. */
  readonly splitWrites?: SavedSplits | undefined
}

/** @throws Error if it has an unknown format */
export function parseFilesLeft(raw: unknown): FilesLeft {
  const left = raw as FilesLeft
  if (!FORMATS.includes(left?.format))
    throw new Error(`the state of the previous file server has format ${left?.format}`)
  return left
}

export interface AttachedFiles {
  readonly files: FileOperations
  /** `FileSystem.usedBytes` of the volume, without the scratch file. */
  usedBytes(): Iterable<number>
  /** Call this last: nothing may be written afterwards. */
  leave(): FilesLeft
}

/**
 * @param left the state of the previous file server, if programs still have its files open
 * @throws FsError if the volume contains no file system, or it cannot be read
 */
export async function attachFiles(
  volume: BlockDevice,
  { localFolders }: FileRules,
  scratch: ScratchFileLimit,
  left?: FilesLeft,
): Promise<AttachedFiles> {
  if (left === undefined) await formatIfNew(volume)
  const stillOpen = left?.openOrphans ?? []
  const main = await FileSystem.attach(volume, { now: localClock, stillOpen })
  const directories = localFolders.map((path) => `${DATA_FOLDER}/${path}`)
  const store = new OverlayStore(scratch.file, volume.blockBytes, scratch.bytesMax, scratch.cipher)
  if (left !== undefined) store.load(left.scratch)
  const scratchDevice = new ScratchDevice(store, volume.blockBytes)
  const files = await ScratchDirectories.attach(main, {
    now: localClock,
    device: scratchDevice,
    directories,
    stillOpen,
  })
  return {
    files,
    usedBytes: () => main.usedBytes(),
    leave: () => ({ format: FILES_LEFT_FORMAT, openOrphans: files.openOrphans, scratch: store.save() }),
  }
}

/**
 * Creates files and folders for an engine in folders that belong to it. No link is followed (`confined-files.ts`): a program that has
 * taken over an engine could leave a link to any file of the machine and be made its owner.
 */
import { constants } from 'node:fs'
import { chown, type FileHandle, mkdir, open } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Account } from '../process/account.ts'
import {
  below,
  type ConfinedPath,
  inItsFolder,
  moveEntry,
  openFile,
  removeEntry,
  statEntry,
  withEntry,
  withFolder,
} from './confined-files.ts'

const PRIVATE_FOLDER = 0o700
const PRIVATE_FILE = 0o600

/** A text names a file directly in one of the folders of an engine (`inItsFolder`). */
type OwnedPath = string | ConfinedPath

const confined = (path: OwnedPath): ConfinedPath => (typeof path === 'string' ? inItsFolder(path) : path)

/** Closes the file if it cannot be given to the account. */
async function give(file: FileHandle, account: Account | undefined): Promise<FileHandle> {
  try {
    if (account !== undefined) await file.chown(account.uid, account.gid)
    return file
  } catch (error) {
    await file.close()
    throw error
  }
}

/** Creates a file and replaces what has its name; the caller closes it. @param account undefined: the current user */
export async function createOwned(
  path: OwnedPath,
  account: Account | undefined,
  mode = PRIVATE_FILE,
): Promise<FileHandle> {
  await removeEntry(confined(path))
  return give(await withEntry(confined(path), (entry) => open(entry, 'wx', mode)), account)
}

/** Replaces a file atomically: readers find either the old content or the new one. */
export async function replaceOwned(
  path: OwnedPath,
  content: string | Uint8Array,
  account: Account | undefined,
): Promise<void> {
  const { folder, names } = confined(path)
  const temporary = below(folder, `${names.join('/')}.new`)
  const file = await createOwned(temporary, account)
  try {
    await file.writeFile(content)
  } finally {
    await file.close()
  }
  await moveEntry(temporary, confined(path))
}

const { O_APPEND, O_CREAT, O_WRONLY } = constants

/** Opens a file to append to it, and creates it if necessary; the caller closes it. */
export const openOwnedLog = async (path: OwnedPath, account: Account | undefined): Promise<FileHandle> =>
  give(await openFile(confined(path), O_WRONLY | O_APPEND | O_CREAT, PRIVATE_FILE), account)

/**
 * Creates a folder that only the engine's user can enter, unless it exists. A link or a file with its name is replaced.
 * @param path as a text: the engine cannot replace the folders above it
 */
export async function makeOwnedFolder(path: string | ConfinedPath, account: Account | undefined): Promise<void> {
  const folder = below(path)
  const found = await statEntry(folder)
  if (found === undefined) await mkdir(dirname(folder.folder), { recursive: true, mode: PRIVATE_FOLDER })
  else if (!found.isDirectory()) await removeEntry(folder)
  const giveFolder = async (opened: string): Promise<void> => account && chown(opened, account.uid, account.gid)
  await withFolder(folder, giveFolder, PRIVATE_FOLDER)
}

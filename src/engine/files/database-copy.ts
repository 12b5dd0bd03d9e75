/**
 * Creates a new database as a copy of a template. The folder may be on a mount that this process serves, so everything here is
 * asynchronous: a blocking call would wait for itself.
 */

import { constants } from 'node:fs'
import { chmod, open, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  below,
  type ConfinedPath,
  listNames,
  removeEntry,
  syncFolder,
  withEntry,
  withFile,
  withFolder,
} from '../../system/files/confined-files.ts'
import { createOwned, makeOwnedFolder } from '../../system/files/owned-files.ts'
import type { Account } from '../../system/process/account.ts'
import { EngineError } from '../interface/engine-error.ts'

/**
 * A file that exists from the first file of a copy until the last one is written: the folder does not contain a database
 * before.
 */
export const UNFINISHED = 'borealis.unfinished'

/** More requests at once gain nothing on a volume. */
const COPIES_AT_ONCE = 3
const PRIVATE_FOLDER = 0o700
const PRIVATE_FILE = 0o600

const BLOCK_BYTES = 8192
/** Shorter runs of zeros are written: a request costs more than their bytes. */
const HOLE_BYTES_MIN = 64 << 10

export interface DatabaseCopy {
  readonly template: string
  readonly directory: string
  /** The owner of the files; undefined: the current user. */
  readonly account: Account | undefined
  /** Changes the content of a file, for databases that have an identity. @param path relative to the template */
  change?(path: string, content: Buffer): Buffer
  /** The file whose fsync makes the copy durable, relative to the directory. */
  readonly syncedFile?: string
}

/** The parts of a file that are not zeros, as offsets; the rest need not be written. */
export function writtenRanges(content: Buffer): { readonly start: number; readonly end: number }[] {
  const ranges: { start: number; end: number }[] = []
  const zeros = Buffer.alloc(BLOCK_BYTES)
  for (let at = 0; at < content.length; at += BLOCK_BYTES) {
    const end = Math.min(at + BLOCK_BYTES, content.length)
    if (content.compare(zeros, 0, end - at, at, end) === 0) continue
    const last = ranges.at(-1)
    if (last !== undefined && at - last.end < HOLE_BYTES_MIN) last.end = end
    else ranges.push({ start: at, end })
  }
  return ranges
}

async function writeCopy(path: ConfinedPath, content: Buffer, account: Account | undefined): Promise<void> {
  const file = await withEntry(path, (entry) => open(entry, 'wx', PRIVATE_FILE))
  try {
    const ranges = writtenRanges(content)
    for (const { start, end } of ranges) await file.write(content, start, end - start, start)
    if ((ranges.at(-1)?.end ?? 0) < content.length) await file.truncate(content.length)
    if (account !== undefined) await file.chown(account.uid, account.gid)
  } finally {
    await file.close()
  }
}

async function copyAll({ template, directory, account, change }: DatabaseCopy): Promise<void> {
  const entries = await readdir(template, { recursive: true, withFileTypes: true })
  const pathOf = (entry: (typeof entries)[number]): string =>
    join(entry.parentPath, entry.name).slice(template.length + 1)
  const folders = entries.filter((entry) => entry.isDirectory()).map(pathOf)
  // Parents sort before their children.
  for (const folder of folders.sort()) await makeOwnedFolder(below(directory, folder), account)
  const files = entries.filter((entry) => entry.isFile()).map(pathOf)
  const copyRest = async (): Promise<void> => {
    for (let path = files.pop(); path !== undefined; path = files.pop()) {
      const content = await readFile(join(template, path))
      await writeCopy(below(directory, path), change?.(path, content) ?? content, account)
    }
  }
  await Promise.all(Array.from({ length: COPIES_AT_ONCE }, copyRest))
}

async function clearUnfinished(directory: string): Promise<void> {
  const names = await listNames(below(directory))
  if (names.length === 0) return
  if (!names.includes(UNFINISHED)) throw new EngineError('AlreadyExists', `${directory} is not empty`)
  // The mark is removed last.
  for (const name of names.filter((each) => each !== UNFINISHED)) {
    await removeEntry(below(directory, name))
  }
  await removeEntry(below(directory, UNFINISHED))
}

/**
 * Creates a database in a folder that is empty, does not exist, or contains an unfinished copy.
 * @throws EngineError `AlreadyExists`
 */
export async function copyDatabase(copy: DatabaseCopy): Promise<void> {
  const { directory, account, syncedFile } = copy
  await makeOwnedFolder(directory, account)
  await withFolder(below(directory), (folder) => chmod(folder, PRIVATE_FOLDER))
  await clearUnfinished(directory)
  await (await createOwned(below(directory, UNFINISHED), undefined)).close()
  await copyAll(copy)
  // A volume keeps the order of all changes: what was written before is durable as well. On other file systems only this file
  // and the folder are, so a power cut may damage a database that was just created.
  if (syncedFile !== undefined) await withFile(below(directory, syncedFile), constants.O_RDONLY, (file) => file.sync())
  await removeEntry(below(directory, UNFINISHED))
  await syncFolder(below(directory))
}

/**
 * The WAL folder of a reader is among its temporary files, and a link in the data directory leads there: what the writer streams
 * needs no request to the file server for each write. The WAL files of the reader's view of the volume stay where they are, and are
 * reached by links, so this takes as long for a gigabyte of WAL as for none.
 */

import { symlink } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import {
  below,
  type ConfinedPath,
  createLink,
  inItsFolder,
  listEntries,
  moveEntry,
  removeEntry,
  statEntry,
  withFolder,
} from '../../../system/files/confined-files.ts'
import { makeOwnedFolder } from '../../../system/files/owned-files.ts'
import type { Account } from '../../../system/process/account.ts'
import type { EnginePaths } from '../../interface/database-engine.ts'
import { WAL_FOLDER } from './data-directory-names.ts'

/** Prepares the WAL of a data directory in a new view, in which no engine runs yet. */
export async function prepareReaderWal(
  paths: Pick<EnginePaths, 'temporary' | 'data'>,
  account: Account | undefined,
): Promise<void> {
  const link = join(paths.data, WAL_FOLDER)
  const walOfView = join(dirname(paths.data), WAL_FOLDER)
  const local = join(paths.temporary, WAL_FOLDER)
  await makeOwnedFolder(local, account)
  await moveEntry(inItsFolder(link), below(walOfView))
  const target = relative(local, walOfView)
  const files = (await listEntries(below(walOfView))).filter((entry) => entry.isFile())
  await withFolder(below(local), async (folder) => {
    // The folder must stay open until the last call has ended.
    const results = await Promise.allSettled(files.map(({ name }) => symlink(join(target, name), join(folder, name))))
    for (const result of results) if (result.status === 'rejected') throw result.reason
  })
  await createLink(relative(dirname(link), local), inItsFolder(link))
}

/** Deletes the WAL that a reader has received, after its promotion. */
export const removeReaderWal = (temporary: string): Promise<void> => removeEntry(below(temporary, WAL_FOLDER))

/** Returns where WAL files are, without reading the targets of links, which the engine could change. */
export async function findWal(
  data: string,
  temporary: string | undefined,
): Promise<{ readonly folder: ConfinedPath; readonly linkedFiles?: ConfinedPath }> {
  const folder = below(data, WAL_FOLDER)
  if (temporary === undefined || (await statEntry(folder))?.isSymbolicLink() !== true) return { folder }
  return { folder: below(temporary, WAL_FOLDER), linkedFiles: below(join(dirname(data), WAL_FOLDER)) }
}

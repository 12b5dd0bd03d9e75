/**
 * Puts PostgreSQL's temporary files (sorts and hashes larger than `work_mem`) on the local disk, with a link in the data
 * directory. In the volume, the kernel would have to send each page to the file server at once. The link is relative, so it is
 * valid for every instance that opens the volume.
 */

import { readlink, statfs } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { below, createLink, pathText, removeEntry, withEntry } from '../../../system/files/confined-files.ts'
import { makeOwnedFolder } from '../../../system/files/owned-files.ts'
import type { Account } from '../../../system/process/account.ts'
import type { EnginePaths } from '../../interface/database-engine.ts'
import { WAL_FOLDER } from './data-directory-names.ts'

const LINK = join('base', 'pgsql_tmp')

/** The share of the free disk that one process may use; for all of them together see `temporary-files.ts`. */
const PROCESS_SHARE = 0.5

export const temporaryFilesFolder = (temporary: string): string => join(temporary, 'sorts')

/** Folders of `EnginePaths.run` in which 0.1.0 kept temporary files and received WAL, without encryption. */
const FORMER_FOLDERS = ['sorts', 'wal', WAL_FOLDER, `${WAL_FOLDER}.left`]

/** Prepares temporary files for a data directory in which no engine runs. @returns how many bytes one process may write there */
export async function prepareTemporaryFiles(
  { instance, run, data, temporary }: Pick<EnginePaths, 'instance' | 'run' | 'data' | 'temporary'>,
  account: Account | undefined,
): Promise<number> {
  for (const name of FORMER_FOLDERS) await removeEntry(below(run, name))
  const local = temporaryFilesFolder(temporary)
  await removeEntry(below(local))
  for (const folder of [temporary, local]) await makeOwnedFolder(folder, account)
  const link = below(data, LINK)
  const target = relative(dirname(pathText(link)), local)
  if ((await withEntry(link, (entry) => readlink(entry)).catch(() => undefined)) !== target) {
    // There may be a folder that PostgreSQL created itself.
    await removeEntry(link)
    await createLink(target, link)
  }
  const { bavail, bsize } = await statfs(instance)
  return Math.floor(bavail * bsize * PROCESS_SHARE)
}

/**
 * Writes a private key for an engine, which reads it from a file. The file is among the engine's temporary files, as these are encrypted
 * on the local disk, and a link leads to it. So a copy of the disk contains no key with which to receive the data of a cluster.
 */

import { basename, join } from 'node:path'
import { createLink, inItsFolder, moveEntry, removeEntry } from '../../system/files/confined-files.ts'
import { makeOwnedFolder, replaceOwned } from '../../system/files/owned-files.ts'
import type { Account } from '../../system/process/account.ts'

const KEYS = 'keys'

/** @param path the link @param temporary `EnginePaths.temporary` */
export async function writePrivateKey(
  path: string,
  key: string,
  temporary: string,
  account: Account | undefined,
): Promise<void> {
  const folder = join(temporary, KEYS)
  for (const each of [temporary, folder]) await makeOwnedFolder(each, account)
  await replaceOwned(join(folder, basename(path)), key, account)
  const link = inItsFolder(`${path}.new`)
  await removeEntry(link)
  await createLink(join(folder, basename(path)), link)
  await moveEntry(link, inItsFolder(path))
}

/** The log files that an instance's engine writes on this host. */

import type { Stats } from 'node:fs'
import { basename } from 'node:path'
import { below, errorCode, listNames, openFile, readPart, statEntry } from '../system/files/confined-files.ts'
import type { HostLogFile } from './interface/host-agent.ts'

/** A new file may get the inode of a deleted one. */
const fileId = ({ ino, birthtimeMs }: Stats): string => `${ino}-${birthtimeMs}`

/** @returns the files of a folder, the one written last at the end */
export async function listLogFiles(folder: string): Promise<readonly HostLogFile[]> {
  const names = await listNames(below(folder)).catch((error: unknown) => {
    // After an empty list, exports of logs forget their positions, and would send all entries again.
    if (errorCode(error) !== 'ENOENT' && errorCode(error) !== 'ENOTDIR') throw error
    return []
  })
  const files = await Promise.all(
    names.map(async (name) => {
      const stats = await statEntry(below(folder, name))
      return stats?.isFile() ? [{ name, id: fileId(stats), bytes: stats.size, writtenMs: stats.mtimeMs }] : []
    }),
  )
  return files.flat().sort((a, b) => a.writtenMs - b.writtenMs)
}

/** @param id if given, another file of this name is not read @returns undefined when there is no such file */
export async function readLogFile(
  folder: string,
  name: string,
  offset: number,
  length: number,
  id?: string,
): Promise<Uint8Array | undefined> {
  // A path could lead out of the folder.
  if (basename(name) !== name || name.startsWith('.')) return undefined
  await using handle = await openFile(below(folder, name)).catch(() => undefined)
  if (handle === undefined) return undefined
  if (id !== undefined && fileId(await handle.stat()) !== id) return undefined
  return await readPart(handle, offset, length)
}

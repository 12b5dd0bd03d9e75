/** Removes files from the kernel's page cache, without touching those of other programs. */
import { closeSync, openSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { libc } from '../../../src/system/libc.ts'
import { runProgram } from './fuse-mounts.ts'

const POSIX_FADV_DONTNEED = 4

/** Links and other kinds of files are not followed. */
function filesBelow(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name)
    if (entry.isDirectory()) return filesBelow(path)
    return entry.isFile() ? [path] : []
  })
}

/** Drops the pages that are already on the disk. Another process must serve the files. */
export function dropCleanPages(folder: string): void {
  for (const file of filesBelow(folder)) {
    try {
      const fd = openSync(file, 'r')
      libc.posix_fadvise(fd, 0n, 0n, POSIX_FADV_DONTNEED)
      closeSync(fd)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
}

/** Leaves only the first half of each of PostgreSQL's pages, as memory pressure can. */
export function dropHalfPages(file: string): void {
  const fd = openSync(file, 'r')
  const { length } = readFileSync(fd)
  for (let offset = 4096; offset < length; offset += 8192)
    libc.posix_fadvise(fd, BigInt(offset), 4096n, POSIX_FADV_DONTNEED)
  closeSync(fd)
}

/** First writes what is not yet on the disk, which could not be dropped otherwise. */
export async function dropFromPageCache(folder: string): Promise<void> {
  await runProgram('sync', ['--file-system', folder])
  dropCleanPages(folder)
}

/** Removes files from the kernel's page cache, without touching those of other programs. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { runProgram } from '../../test/support/filesystem/fuse-mounts.ts'

/** Files below `folder`, sorted by nothing in particular. Links and other kinds of files are not followed. */
function filesBelow(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name)
    if (entry.isDirectory()) return filesBelow(path)
    return entry.isFile() ? [path] : []
  })
}

/** Writes what is not yet on the disk, which could not be dropped otherwise. */
export async function dropFromPageCache(folder: string): Promise<void> {
  await runProgram('sync', [])
  for (const file of filesBelow(folder)) {
    // With a count of 0, `nocache` applies to the whole file (posix_fadvise, POSIX_FADV_DONTNEED).
    const { status, output } = await runProgram('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none'])
    if (status !== 0) throw new Error(`dropping ${file} from the page cache: ${output}`)
  }
}

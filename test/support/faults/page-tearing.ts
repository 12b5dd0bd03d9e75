/** Makes the kernel write back halves of PostgreSQL's pages, as it does by chance, and finds torn pages in a volume. */
import { closeSync, globSync, openSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { DataFiles } from '../../../src/engine/interface/file-rules.ts'
import { PAGE_BYTES, POSTGRES_FILES } from '../../../src/engine/postgres/files/file-rules.ts'
import { ffi } from '../../../src/system/libc.ts'

const { sync_file_range: syncRange } = ffi.dlopen('libc.so.6', {
  sync_file_range: { return: 'i32', arguments: ['i32', 'i64', 'i64', 'u32'] },
}).functions
const SYNC_FILE_RANGE_WRITE = 2
const HALF = PAGE_BYTES / 2
/** Tables and indexes of users have five digits. */
const USER_FILES = 'base/*/[1-9][0-9][0-9][0-9][0-9]*'
const CHANGED_WITHIN_MS = 1000

/** Files are removed, and file servers are killed. */
function orNothing<T>(access: () => T): T | undefined {
  try {
    return access()
  } catch {
    return undefined
  }
}

/** Writes back the first half of each changed page at once. The other halves follow when the result closes the files. */
export function tearPages(dataDirectory: string): Disposable {
  const opened = new DisposableStack()
  for (const path of orNothing(() => globSync(USER_FILES, { cwd: dataDirectory })) ?? [])
    orNothing(() => {
      const { size, mtimeMs } = statSync(join(dataDirectory, path))
      if (Date.now() - mtimeMs > CHANGED_WITHIN_MS) return
      const fd = opened.adopt(openSync(join(dataDirectory, path), 'r'), (fd) => orNothing(() => closeSync(fd)))
      for (let at = 0; at < size; at += PAGE_BYTES) syncRange(fd, BigInt(at), BigInt(HALF), SYNC_FILE_RANGE_WRITE)
    })
  return opened
}

/** Checks the tables of the database `postgres` before any recovery. @returns a line for each torn page */
export async function findTornPages(files: DataFiles): Promise<string[]> {
  const problems: string[] = []
  for (const name of files.names('base/5') ?? []) {
    const path = `base/5/${name}`
    const file = files.file(path)
    if (file === undefined || POSTGRES_FILES.ruleOf(path, 'file').pageBytes === undefined) continue
    const bytes = new Uint8Array(Math.ceil(file.bytes / PAGE_BYTES) * PAGE_BYTES)
    await file.read(0, bytes)
    const isWhole = POSTGRES_FILES.pageCheckOf!(path)
    for (let at = 0; at < bytes.length; at += PAGE_BYTES)
      if (!isWhole(bytes.subarray(at, at + PAGE_BYTES), at)) problems.push(`${path}: the page at ${at} is torn`)
  }
  return problems
}

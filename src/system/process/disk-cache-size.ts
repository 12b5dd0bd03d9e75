/** Decides how large an instance's disk cache may become. */
import { parseBytes } from '../text/size-text.ts'
import { UserError } from '../user-error.ts'

/** The index takes memory from the block cache. */
const MEMORY_FACTOR = 16
/** The index is a `Map`, which blocks the file server while it is rehashed. */
const BYTES_MAX = 32 * 2 ** 30

/** Reads `BOREALIS_DISK_CACHE`. @param memoryBytes the size of the block cache @throws UserError */
export function diskCacheBytes(memoryBytes: number, text = process.env.BOREALIS_DISK_CACHE): number {
  const limit = text ? parseBytes(text) : BYTES_MAX
  if (limit === undefined) throw new UserError(`BOREALIS_DISK_CACHE must be 0 or a size such as 2GiB, not ${text}`)
  return Math.min(MEMORY_FACTOR * memoryBytes, limit, BYTES_MAX)
}

/** Decides how large an instance's disk cache may become. */
import { parseBytes } from '../text/size-text.ts'
import { UserError } from '../user-error.ts'

/** The index has 60 bytes for each block, so it then takes an eighth of the block cache's memory. */
const MEMORY_FACTOR = 16
/** A `Map` of four million blocks pauses the file server for a tenth of a second when it grows. */
const BYTES_MAX = 32 * 2 ** 30

/** Reads `BOREALIS_DISK_CACHE`. @param memoryBytes the size of the block cache @throws UserError */
export function diskCacheBytes(memoryBytes: number, text = process.env.BOREALIS_DISK_CACHE): number {
  const limit = text ? parseBytes(text) : BYTES_MAX
  if (limit === undefined) throw new UserError(`BOREALIS_DISK_CACHE must be 0 or a size such as 2GiB, not ${text}`)
  return Math.min(MEMORY_FACTOR * memoryBytes, limit, BYTES_MAX)
}

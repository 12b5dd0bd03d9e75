/** The clock for the times of files that are changed locally. */
import type { Timestamp } from '../../filesystem/interface/file-operations.ts'

export const localClock = (): Timestamp => {
  const ms = Date.now()
  return { seconds: Math.floor(ms / 1000), nanoseconds: (ms % 1000) * 1_000_000 }
}

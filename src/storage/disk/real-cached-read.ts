/** Reads that never wait for the disk: preadv2(2) with `RWF_NOWAIT`. Hot path (`npm run bench -- cold`). */
import { addressOf, EAGAIN, errno, libc, NativeBytes } from '../../system/libc.ts'

const RWF_NOWAIT = 8
const POSIX_FADV_RANDOM = 1
const POSIX_FADV_WILLNEED = 3

/** Turns the kernel's read-ahead off. */
export const expectRandomReads = (fd: number): void => void libc.posix_fadvise(fd, 0n, 0n, POSIX_FADV_RANDOM)

/** A `struct iovec`: address and length. */
const vector = new NativeBytes(16)

/**
 * Fills `into` from the kernel's page cache.
 * @returns `started` if the kernel is now reading the bytes; `refused` if an ordinary read has to follow, as on a file system
 *   without this flag
 */
export function readCached(fd: number, offset: number, into: Uint8Array): 'read' | 'started' | 'refused' {
  vector.view.setBigUint64(0, addressOf(into), true)
  vector.view.setUint32(8, into.length, true)
  const count = libc.preadv2(fd, vector.address, 1, BigInt(offset), RWF_NOWAIT)
  if (count === into.length) return 'read'
  if (count === 0 || (count < 0 && errno() !== EAGAIN)) return 'refused'
  // The attempt only starts a read since Linux 5.9, and only up to the first page that is missing.
  return libc.posix_fadvise(fd, BigInt(offset), BigInt(into.length), POSIX_FADV_WILLNEED) === 0 ? 'started' : 'refused'
}

/**
 * Refuses or blocks writes on a mount that writes back, where write(2) usually succeeds before the server knows about it.
 *
 * With `HANDLE_KILLPRIV_V2`, the kernel sends writes to a set-user-ID file at once, so that the server can clear the bit
 * (`fuse_cache_write_iter` in fs/fuse/file.c). So the server shows that bit while it may have to refuse writes, or cannot store them. The mount is
 * `nosuid`, and the bit is not stored.
 */
import type { Eventual } from '../filesystem/interface/eventual.ts'
import type { Attributes, Ino } from '../filesystem/interface/file-operations.ts'
import { S_ISUID } from './kernel-abi.ts'

export interface WriteLimit {
  /** Whether writes to the file are refused at times. */
  appliesTo(file: Ino): boolean
  /** Whether this is such a time. */
  isActive(): boolean
  /** Checks a write for which its program waits. @throws FsError to refuse it */
  check(file: Ino, offset: number, data: Uint8Array): Eventual<void>
}

/**
 * How long the kernel may cache the attributes of a file with a limit, and so how late the limit begins. Notifying the kernel
 * instead could block the server behind the eviction of an inode, which waits for the server.
 */
export const LIMITED_VALID_SECONDS = 3

/** Returns attributes with which the kernel writes through. */
export const writingThrough = (attributes: Attributes): Attributes => ({
  ...attributes,
  mode: attributes.mode | S_ISUID,
})

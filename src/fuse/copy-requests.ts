/**
 * Copies a range of a file in the file server (copy_file_range(2)), so that the data does not pass through the kernel and the
 * program. PostgreSQL 18 copies databases in this way, 1 MiB in each call (`file_copy_method`). The kernel does not support
 * FICLONE and FICLONERANGE for FUSE.
 */
import { andThen, type Eventual } from '../filesystem/interface/eventual.ts'
import type { FileOperations } from '../filesystem/interface/file-operations.ts'
import type { HeldPages } from './held-pages.ts'
import type { PageWrites } from './page-writes.ts'
import type { Request } from './request.ts'

/** The number of bytes in the reply has 32 bits. */
const COPY_BYTES_MAX = 2 ** 30

/**
 * Copies a part of the range. Programs continue with the rest after a short copy, as after a short write.
 * @returns the number of copied bytes; 0 at the end of the source
 */
export function copyRange(
  files: FileOperations,
  pageWrites: PageWrites,
  request: Request,
  held?: HeldPages,
): Eventual<number> {
  const { node: source, offset, copyTarget: target, copyTargetOffset: targetOffset, copyLength } = request
  const copy = (): Eventual<number> => {
    const wanted = Math.min(copyLength, COPY_BYTES_MAX, files.getattr(source).size - offset)
    if (wanted <= 0) return 0
    const length = pageWrites.allowedBytes(target, targetOffset, wanted, false)
    if (length === 0) throw pageWrites.refusal(target, targetOffset, wanted)
    return files.copyRange(source, offset, target, targetOffset, length)
  }
  // The kernel has written back both ranges.
  return andThen(held?.store(source), () => andThen(held?.store(target), copy))
}

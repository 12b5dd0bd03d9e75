/** Copies a range by reading and writing it: from one file system to another, or where nothing better is possible. */
import { andThen, type Eventual } from './interface/eventual.ts'
import { type FileOperations, type Ino, WRITE_BYTES_MAX } from './interface/file-operations.ts'

export interface CopiedBytes {
  readonly source: Ino
  readonly offset: number
  readonly target: Ino
  readonly targetOffset: number
  readonly length: number
}

/** Copies at most what one write can contain. @returns the number of bytes; 0 at the end of the source */
export function copyContent(
  from: Pick<FileOperations, 'read'>,
  to: Pick<FileOperations, 'write'>,
  { source, offset, target, targetOffset, length }: CopiedBytes,
): Eventual<number> {
  const buffer = new Uint8Array(Math.min(length, WRITE_BYTES_MAX))
  return andThen(from.read(source, offset, buffer), (count) =>
    count === 0 ? 0 : to.write(target, targetOffset, buffer.subarray(0, count)),
  )
}

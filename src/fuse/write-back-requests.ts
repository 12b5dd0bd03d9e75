/** The requests that differ on a mount whose pages the kernel writes back. */
import { andThen, type Eventual } from '../filesystem/interface/eventual.ts'
import type { AttributeChange, Attributes, FileOperations, Ino } from '../filesystem/interface/file-operations.ts'
import type { HeldPages } from './held-pages.ts'
import { WRITE_CACHE } from './kernel-abi.ts'
import type { Request } from './request.ts'
import { type WriteLimit, writingThrough } from './write-limit.ts'

interface PageWrite {
  /** Resolves when the request may be answered. If it is a promise, the request's bytes are needed until `stored`. */
  readonly answer: Eventual<void>
  readonly stored: Eventual<void>
}

export function writePages(
  held: HeldPages,
  limit: WriteLimit | undefined,
  request: Request,
  pageBytes: number,
): PageWrite {
  const { node, offset, data, writeFlags } = request
  const write = () => held.write(node, offset, data, pageBytes)
  if (writeFlags & WRITE_CACHE) return { answer: write(), stored: held.backlog.whenStored(node) }
  // A process that writes through waits until its pages are stored, which bounds the backlog.
  const stored = andThen(limit?.check(node, offset, data), () => andThen(write(), () => held.backlog.whenStored(node)))
  return { answer: stored, stored }
}

export function setPageAttributes(
  held: HeldPages,
  files: FileOperations,
  file: Ino,
  change: AttributeChange,
): Eventual<Attributes> {
  const { size, mtime, ...others } = change
  if (size !== undefined)
    return andThen(held.whenStored(file), () => {
      held.truncate(file, size)
      return files.setattr(file, change)
    })
  const changed = files.setattr(file, change)
  // The kernel sends the time of its last write in close(2), also for a process that has only read.
  const isTimeOfWrite =
    mtime !== undefined && Object.keys(others).length === 0 && files.pageBytesOf?.(file) !== undefined
  if (!(isTimeOfWrite && changed instanceof Promise)) return changed
  // The writes set the time, too.
  changed.catch(() => {})
  return files.getattr(file)
}

/** Returns the attributes for the kernel. */
export function shownAttributes({ backlog }: HeldPages, limit: WriteLimit | undefined, stored: Attributes): Attributes {
  const size = backlog.sizeOf(stored.ino)
  const attributes = size > stored.size ? { ...stored, size } : stored
  const isLimited = limit !== undefined && (backlog.isStalled || limit.isActive()) && limit.appliesTo(stored.ino)
  return isLimited ? writingThrough(attributes) : attributes
}

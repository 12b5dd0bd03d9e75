/** Delays writes of pages while other threads prepare them (README.md, "Pages that the kernel keeps"). */
import type { Eventual } from '../filesystem/interface/eventual.ts'
import type { Ino } from '../filesystem/interface/file-operations.ts'

export interface PageRequest {
  readonly file: Ino
  readonly offset: number
  /** Must not change until the request is written. It can begin and end inside a page. */
  readonly data: Uint8Array
  readonly pageBytes: number
}

export interface PageQueue {
  /**
   * Calls `write` in a later turn of the event loop, in the order of the requests. It must not throw.
   * @returns the result of `write`; undefined if nothing is queued, and the caller has to write the request itself
   */
  add(request: PageRequest, write: () => Eventual<void>): Promise<void> | undefined
  /** Waits for the queued writes to a file, or to all files. */
  whenWritten(file?: Ino): Eventual<void>
}

/**
 * Keeps torn pages out of the files when the kernel writes pages back by itself (README.md, "Pages that the kernel keeps").
 *
 * The kernel sends pages of memory, at any time: a request can end inside a page of the engine, or contain one that the engine was
 * overwriting. Such bytes are *held* in memory until the rest has arrived and the page has the right checksum. The files with the
 * held bytes on top of them are always what the kernel has sent.
 *
 * Hot path: the whole pages of a request are passed on without a copy.
 */
import { andThen, type Eventual, orElse, whenSettled } from '../filesystem/interface/eventual.ts'
import type { FileOperations, Ino } from '../filesystem/interface/file-operations.ts'
import { FsError } from '../filesystem/interface/fs-error.ts'
import type { PageQueue } from './page-queue.ts'
import { WriteBacklog } from './write-backlog.ts'

/** A held page for the next file server. `bytes` and `received` are in base64. */
export interface SavedPage {
  readonly file: Ino
  readonly offset: number
  readonly bytes: string
  readonly received: string
}

export interface HeldPagesOptions {
  readonly files: Pick<FileOperations, 'read' | 'write'>
  /** Whether the engine has written this page, at this offset in a file. */
  readonly isWhole: (file: Ino, page: Uint8Array, offset: number) => boolean
  /** Ends the process. The engine has seen a write succeed that cannot be stored, so it must recover from its log. */
  readonly onLost: (error: unknown) => never
  readonly saved?: readonly SavedPage[] | undefined
  readonly queue?: PageQueue | undefined
}

interface HeldPage {
  readonly bytes: Uint8Array
  /** Has 1 for each byte that the kernel has sent, and 0 for the others. */
  readonly received: Uint8Array
  /** Counts the requests that have changed it. */
  version: number
}

const isPromise = (value: unknown): value is Promise<void> => value instanceof Promise
const fromBase64 = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'base64'))

/** Copies the received bytes of a page into a buffer. @param at the page's position in it, possibly before its start */
function overlay({ bytes, received }: Omit<HeldPage, 'version'>, into: Uint8Array, at: number): void {
  const end = Math.min(bytes.length, into.length - at)
  for (let i = Math.max(0, -at); i < end; i++) if (received[i] === 1) into[at + i] = bytes[i]!
}

export class HeldPages {
  /** Whole pages that wait to be stored. */
  readonly backlog: WriteBacklog
  /** Requests that wait before `write`. */
  readonly queue: PageQueue | undefined
  readonly #options: HeldPagesOptions
  /** Pages by file and offset. A file without any has no entry. */
  readonly #held = new Map<Ino, Map<number, HeldPage>>()

  constructor(options: HeldPagesOptions) {
    this.#options = options
    this.queue = options.queue
    const { files } = options
    this.backlog = new WriteBacklog({
      read: (file, offset, into) => files.read(file, offset, into),
      write: (file, offset, pages) => this.#orLost(file, () => andThen(files.write(file, offset, pages), () => {})),
    })
    for (const { file, offset, bytes, received } of options.saved ?? [])
      this.#pagesOf(file).set(offset, { bytes: fromBase64(bytes), received: fromBase64(received), version: 0 })
  }

  #pagesOf(file: Ino): Map<number, HeldPage> {
    return this.#held.getOrInsertComputed(file, () => new Map())
  }

  #drop(file: Ino, offset: number): void {
    const pages = this.#held.get(file)
    if (pages?.delete(offset) && pages.size === 0) this.#held.delete(file)
  }

  /** The page size of a file with held pages. */
  pageBytesOf(file: Ino): number | undefined {
    return this.#held.get(file)?.values().next().value?.bytes.length
  }

  /** Stores the whole pages of a request, and holds the others. It never waits for another request. */
  write(file: Ino, offset: number, data: Uint8Array, pageBytes: number): Eventual<void> {
    const end = offset + data.length
    const stored: Eventual<void>[] = []
    let wholeFrom = offset
    const storeUpTo = (upTo: number): void => {
      if (upTo > wholeFrom)
        stored.push(this.backlog.write(file, wholeFrom, data.subarray(wholeFrom - offset, upTo - offset)))
    }
    for (let page = offset - (offset % pageBytes); page < end; page += pageBytes) {
      const from = Math.max(page, offset)
      const part = data.subarray(from - offset, page + pageBytes - offset)
      if (part.length === pageBytes && this.#options.isWhole(file, part, page)) this.#drop(file, page)
      else {
        storeUpTo(from)
        wholeFrom = from + part.length
        stored.push(this.#hold(file, page, pageBytes, part, from - page))
      }
    }
    storeUpTo(end)
    return whenSettled(stored.filter(isPromise))
  }

  /** Ends the process after an error, unless the file has been removed meanwhile. */
  #orLost(file: Ino, work: () => Eventual<void>): Eventual<void> {
    return orElse(work, (error) =>
      error instanceof FsError && error.code === 'ENOENT' ? this.truncate(file, 0) : this.#options.onLost(error),
    )
  }

  #hold(file: Ino, offset: number, pageBytes: number, part: Uint8Array, at: number): Eventual<void> {
    const create = () => ({ bytes: new Uint8Array(pageBytes), received: new Uint8Array(pageBytes), version: 0 })
    const page = this.#pagesOf(file).getOrInsertComputed(offset, create)
    page.bytes.set(part, at)
    page.received.fill(1, at, at + part.length)
    page.version++
    // The stored page is not used yet: it would make far more mixtures, and each can pass the checksum by chance.
    return page.received.includes(0) ? undefined : this.#storeIfWhole(file, offset, page, page.bytes.slice())
  }

  /** The page stays held while its write waits, as reads do not wait for it. */
  #storeIfWhole(file: Ino, offset: number, page: HeldPage, bytes: Uint8Array): Eventual<void> {
    if (!this.#options.isWhole(file, bytes, offset)) return undefined
    page.bytes.set(bytes)
    page.received.fill(1)
    const { version } = page
    return andThen(this.backlog.write(file, offset, bytes), () => {
      if (this.#held.get(file)?.get(offset) === page && page.version === version) this.#drop(file, offset)
    })
  }

  /** Reads the file with the held bytes: the kernel may have dropped them from its cache. */
  read(file: Ino, offset: number, into: Uint8Array): Eventual<number> {
    const held = this.#held.get(file)
    const pages = held && [...held].filter(([at, { bytes }]) => at < offset + into.length && at + bytes.length > offset)
    const count = this.backlog.read(file, offset, into)
    if (!pages?.length) return count
    return andThen(count, (stored) => {
      into.fill(0, stored)
      for (const [at, page] of pages) overlay(page, into, at - offset)
      const ends = pages.map(([at, { received }]) => at + received.lastIndexOf(1) + 1 - offset)
      return Math.min(into.length, Math.max(stored, ...ends))
    })
  }

  /**
   * Completes the held pages of a file with the stored ones. A part remains without its counterpart if that is unchanged, and has
   * completed an earlier part.
   */
  complete(file: Ino): Eventual<void> {
    const completeOne = (offset: number, page: HeldPage): Eventual<void> => {
      const [bytes, { version }] = [new Uint8Array(page.bytes.length), page]
      return andThen(this.backlog.read(file, offset, bytes), (count) => {
        if (this.#held.get(file)?.get(offset) !== page) return undefined
        if (page.version !== version) return completeOne(offset, page)
        overlay(page, bytes.fill(0, count), 0)
        return this.#storeIfWhole(file, offset, page, bytes)
      })
    }
    const pages = [...(this.#held.get(file) ?? [])]
    return whenSettled(pages.map((each) => this.#orLost(file, () => completeOne(...each))).filter(isPromise))
  }

  /** Waits until the whole pages of all earlier requests for a file are in the file system. */
  whenStored(file: Ino): Eventual<void> {
    return andThen(this.queue?.whenWritten(file), () => this.backlog.whenStored(file))
  }

  whenAllStored(): Eventual<void> {
    return andThen(this.queue?.whenWritten(), () => this.backlog.whenAllStored())
  }

  /** Completes the held pages of a file, and waits until its whole pages are in the file system. */
  store(file: Ino): Eventual<void> {
    const stored = () => this.whenStored(file)
    return andThen(stored(), () => andThen(this.complete(file), stored))
  }

  /** Stores all pages of a file. The kernel must have sent all that it has, and must not accept writes meanwhile. */
  flush(file: Ino): Eventual<void> {
    return andThen(this.store(file), () => {
      const [torn] = this.#held.get(file)?.keys() ?? []
      if (torn !== undefined) this.#options.onLost(new Error(`inode ${file}: the page at ${torn} has a wrong checksum`))
    })
  }

  /** Forgets the pages that do not fit into a file of this size. */
  truncate(file: Ino, size: number): void {
    for (const [at, { bytes }] of this.#held.get(file) ?? []) if (at + bytes.length > size) this.#drop(file, at)
  }

  /** Forgets a removed file whose inode number is used again. */
  forget(file: Ino): void {
    this.#held.delete(file)
    this.backlog.forget(file)
  }

  save(): SavedPage[] {
    const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')
    return [...this.#held].flatMap(([file, pages]) =>
      [...pages].map(([offset, page]) => ({
        file,
        offset,
        bytes: base64(page.bytes),
        received: base64(page.received),
      })),
    )
  }
}

/**
 * Serves the kernel's requests from a file system. It does no I/O: `handle` takes a request, and replies go out through
 * `send`, at once or when the promise of the file system resolves.
 *
 * A new server must be able to continue where another one died, so there is no state for nodes and handles: a node is the
 * number of an inode, and a handle is the generation of the server that opened it (`inherited-files.ts`).
 *
 * Hot path: no promises are created for a READ or WRITE that the file system completes at once, and a read is copied once.
 * Measured with `npm run bench -- fuse`.
 */
import { constants } from 'node:os'
import { andThen, type Eventual } from '../filesystem/interface/eventual.ts'
import {
  type Attributes,
  type ByteName,
  type FileOperations,
  FileType,
  type Ino,
  type Statistics,
} from '../filesystem/interface/file-operations.ts'
import { FsError } from '../filesystem/interface/fs-error.ts'
import { copyRange } from './copy-requests.ts'
import { type FileOwners, SAME_OWNERS } from './file-owners.ts'
import type { HeldPages } from './held-pages.ts'
import { InheritedFiles } from './inherited-files.ts'
import { negotiate, WRITE_BYTES_MAX } from './init.ts'
import {
  InitFlag,
  Opcode,
  OpenFlag,
  OpenReplyFlag,
  opcodeName,
  UNIQUE_RESEND_HIGH,
  WRITE_CACHE,
  WRITE_KILL_PRIVILEGES,
} from './kernel-abi.ts'
import { NameRequests } from './name-requests.ts'
import type { PageCacheMode } from './page-cache.ts'
import { PageWrites } from './page-writes.ts'
import { ReadReplies } from './read-replies.ts'
import { entriesMax, type Reply } from './reply.ts'
import type { Request } from './request.ts'
import { allocateMode, attributeChange, RequestRefused } from './request-values.ts'
import { type SavedSplits, SplitWrites } from './split-writes.ts'
import { setPageAttributes, shownAttributes, writePages } from './write-back-requests.ts'
import { LIMITED_VALID_SECONDS, type WriteLimit } from './write-limit.ts'
import { WritePrivileges } from './write-privileges.ts'

const { EIO, ENOSYS, EPROTO } = constants.errno

/**
 * How long the kernel may cache names and attributes, which only change through it. A week: the number is multiplied by the
 * kernel's ticks per second, which must not overflow anywhere.
 */
const VALID_SECONDS = 7 * 86_400

/** When an operation that changes something is answered. */
export type ReplyWhen =
  /** When it is done. As on a disk with a write cache, it is durable after the next fsync. */
  | 'done'
  /** When it is durable, so that no acknowledged change is lost with the server. */
  | 'durable'

export interface ServerOptions {
  readonly files: FileOperations
  /** Writes a reply to the kernel. The reply is reused after `send` has returned. */
  readonly send: (reply: Reply) => void
  /** Creates a buffer for replies with this much data: one for each read that waits, and one for everything else. */
  readonly newReply: (dataBytes: number) => Reply
  /** 0 for the first server of a mount, and one more for each successor. */
  readonly generation?: number
  /** Files without a name that were open under an earlier server. Each must have been opened once in `files`. */
  readonly inherited?: Iterable<Ino>
  /** @defaultValue 'done' */
  readonly replyWhen?: ReplyWhen
  /**
   * Whether files with pages go through the kernel's page cache (`page-cache.ts`). All servers of a mount must use the same
   * value: direct writes would leave old pages in the cache.
   * @defaultValue false
   */
  readonly cachesPages?: boolean
  /** The state of the previous server's `splitWrites`. */
  readonly savedSplits?: SavedSplits | undefined
  /** Whether a regular file without pages bypasses the kernel's page cache. @defaultValue always */
  readonly isDirect?: (file: Ino) => boolean
  /**
   * Maps stored user and group ids to those of this machine. The replies of `newReply` must use the same mapping.
   * @defaultValue no mapping
   */
  readonly owners?: FileOwners
  /** Whether a file changes without the kernel, so that the kernel may not cache anything. @defaultValue never */
  readonly isVolatile?: (file: Ino) => boolean
  /**
   * Whether the kernel keeps writes to files that are not `isDirect` for a while, and sends them later and in larger pieces: for
   * files that are not needed after a crash. A write that fails then has been reported as done.
   *
   * The kernel also sends the times of files that have been removed: that fails, and so does a later syncfs(2), but no data is lost.
   * @defaultValue false
   */
  readonly keepsWrites?: boolean
  /** Lets the kernel keep the writes of `cachesPages`, which then go through this. All servers of a mount must agree. */
  readonly heldPages?: HeldPages | undefined
  /** Only with `heldPages`, which writes past the limits of `files`. */
  readonly writeLimit?: WriteLimit | undefined
  /** Called when a request that had to wait was answered. */
  readonly onReplied?: () => void
  /** Called when a request fails with EIO or an unexpected error. */
  readonly onFailure?: (what: string, error: unknown) => void
}

type Encode<T> = (low: number, high: number, value: T) => void
type Handler = (request: Request, low: number, high: number) => void

export interface ServerCounts {
  requests: number
  /** Requests that were not answered at once. */
  waited: number
  /** Requests that an earlier server had received, too. */
  resent: number
  /** Writes that waited in the `PageQueue`. */
  queued: number
}

/**
 * The engine has seen a write succeed that is lost. It must be restarted, as after any other death of its file server, so this
 * must end the process.
 */
export class AnsweredWriteLost extends Error {}

export class FuseServer {
  readonly counts: ServerCounts = { requests: 0, waited: 0, resent: 0, queued: 0 }
  readonly pageWrites: PageWrites
  /** Undefined unless pages are written through the page cache. */
  readonly splitWrites: SplitWrites | undefined
  readonly #options: ServerOptions
  readonly #files: FileOperations
  readonly #reply: Reply
  readonly #readReplies: ReadReplies
  readonly #generation: number
  readonly #inherited: InheritedFiles | undefined
  readonly #held: HeldPages | undefined
  readonly #names: NameRequests
  readonly #owners: FileOwners
  readonly #privileges: WritePrivileges
  readonly #replyWhen: ReplyWhen
  readonly #table: readonly (Handler | undefined)[]
  #waiting = 0
  /** Whether the kernel has agreed to write back. Only the first server of a mount learns it. */
  #writesBack: boolean | undefined

  readonly #done: Encode<unknown> = (low, high) => this.#reply.done(low, high)
  readonly #entry: Encode<Attributes> = (low, high, value) =>
    this.#reply.entry(low, high, this.#toKernel(value), this.#validSeconds(value.ino))
  readonly #attributes: Encode<Attributes> = (low, high, value) =>
    this.#reply.attributes(low, high, this.#toKernel(value), this.#validSeconds(value.ino))
  readonly #target: Encode<ByteName> = (low, high, value) => this.#reply.target(low, high, value)
  readonly #space: Encode<Statistics> = (low, high, value) => this.#reply.space(low, high, value)
  readonly #written: Encode<number> = (low, high, value) => this.#reply.written(low, high, value)
  readonly #created: Encode<Attributes> = (low, high, value) => {
    // Inode numbers are reused.
    if (value.size === 0) this.#held?.forget(value.ino)
    if (value.size === 0) this.splitWrites?.discard(value.ino)
    const valid = this.#validSeconds(value.ino)
    this.#reply.created(low, high, this.#toKernel(value), valid, this.#generation, this.#openFlags(value, true))
  }
  readonly #opened: Encode<Attributes> = (low, high, value) =>
    this.#reply.opened(low, high, this.#generation, this.#openFlags(value))

  constructor(options: ServerOptions) {
    this.#options = options
    this.#files = options.files
    this.#held = options.heldPages
    this.#reply = options.newReply(WRITE_BYTES_MAX)
    this.#readReplies = new ReadReplies(options.newReply)
    this.#generation = options.generation ?? 0
    this.#replyWhen = options.replyWhen ?? 'done'
    this.#inherited = this.#generation > 0 ? new InheritedFiles(options.files, options.inherited ?? []) : undefined
    this.#owners = options.owners ?? SAME_OWNERS
    this.#names = new NameRequests(options.files, this.#inherited, this.#owners)
    this.#privileges = new WritePrivileges(options.files)
    this.pageWrites = new PageWrites(options.files)
    const writesThrough = options.cachesPages === true && this.#held === undefined
    this.splitWrites = writesThrough ? new SplitWrites(options.files, options.savedSplits) : undefined
    this.#table = this.#handlers()
  }

  /** The number of requests that are not answered yet. */
  get waiting(): number {
    return this.#waiting
  }

  /** Undefined while it is not known. */
  get pageCache(): PageCacheMode | undefined {
    if (this.#held === undefined) return this.splitWrites === undefined ? 'off' : 'write-through'
    if (this.#writesBack === undefined) return undefined
    return this.#writesBack ? 'write-back' : 'write-through'
  }

  /**
   * Handles a request. An error of the request or the file system becomes the reply.
   * @returns undefined if the buffer of the request may be reused now, else a promise that resolves when it may
   * @throws AnsweredWriteLost: the process must end
   */
  handle(request: Request): Promise<void> | undefined {
    const { uniqueLow: low, uniqueHigh: high, opcode } = request
    this.counts.requests++
    if (high >= UNIQUE_RESEND_HIGH) this.counts.resent++
    try {
      if (opcode === Opcode.WRITE) return this.#write(request, low, high)
      if (opcode === Opcode.READ) {
        this.#read(request, low, high)
        return undefined
      }
      const handler = this.#table[opcode]
      if (handler !== undefined) handler(request, low, high)
      else {
        // The kernel remembers this and does not ask again: extended attributes, flush, poll, ioctl, seeking for holes,
        // temporary files without a name.
        this.#reply.failed(low, high, ENOSYS)
        this.#send()
      }
    } catch (error) {
      if (error instanceof AnsweredWriteLost) throw error
      this.#fail(opcode, low, high, error)
    }
    return undefined
  }

  /** Resolves when everything that was answered is durable. */
  async sync(): Promise<void> {
    await this.#held?.whenAllStored()
    await this.#files.fsync()
  }

  /** Answers a malformed request. */
  refuse(request: Request, error: unknown): void {
    this.#fail(request.opcode, request.uniqueLow, request.uniqueHigh, error)
  }

  /** Reads into the reply, from which the kernel copies. */
  #read({ node, offset, size }: Request, low: number, high: number): void {
    const reply = this.#readReplies.take(size)
    const count = (this.#held ?? this.splitWrites ?? this.#files).read(node, offset, reply.dataBuffer(size))
    this.#respond(Opcode.READ, low, high, count, (_low, _high, read) => reply.data(low, high, read), reply, size)
  }

  #write(request: Request, low: number, high: number): Promise<void> | undefined {
    const { node, offset, data, writeFlags } = request
    const isSynchronous =
      request.isSynchronous || this.#replyWhen === 'durable' || this.#files.writeIsDurable?.(node) === true
    const pageBytes = this.#files.pageBytesOf?.(node) ?? this.#held?.pageBytesOf(node)
    const held = this.#held
    if (held !== undefined && pageBytes !== undefined) {
      const write = (): Promise<void> | undefined => {
        const { answer, stored } = writePages(held, this.#options.writeLimit, request, pageBytes)
        const written = andThen(isSynchronous ? this.#whenDurable(stored) : answer, () => data.length)
        this.#respond(Opcode.WRITE, low, high, written, this.#written)
        return answer instanceof Promise ? Promise.allSettled([answer, stored]).then(ignore) : undefined
      }
      const queued = held.queue?.add({ file: node, offset, data, pageBytes }, () => this.#writeQueued(write, low, high))
      if (queued === undefined) return write()
      this.#waiting++
      this.counts.queued++
      return queued
    }
    const isMapped = (writeFlags & WRITE_CACHE) !== 0
    if (pageBytes !== undefined && !isMapped && this.splitWrites?.appliesTo(node, offset, data.length, pageBytes)) {
      this.pageWrites.countSplit(offset, data.length)
      return this.#answerWrite(
        this.splitWrites.write(node, offset, data, pageBytes, request.pid),
        isSynchronous,
        low,
        high,
      )
    }
    const count = this.pageWrites.allowedBytes(node, offset, data.length, isMapped)
    if (count === 0 && data.length > 0) {
      throw this.pageWrites.refusal(node, offset, data.length)
    }
    const allowed = count < data.length ? data.subarray(0, count) : data
    const dropped = (writeFlags & WRITE_KILL_PRIVILEGES) === 0 ? undefined : this.#privileges.drop(node)
    if (dropped === undefined && !isSynchronous) return this.#writeSoon(node, offset, allowed, low, high)
    const written =
      dropped === undefined
        ? this.#files.write(node, offset, allowed)
        : dropped.then(() => this.#files.write(node, offset, allowed))
    return this.#answerWrite(written, isSynchronous, low, high)
  }

  #writeQueued(write: () => Eventual<void>, low: number, high: number): Eventual<void> {
    try {
      return write()
    } catch (error) {
      return this.#fail(Opcode.WRITE, low, high, error)
    } finally {
      this.#endWait()
    }
  }

  #answerWrite(
    written: Eventual<number>,
    isSynchronous: boolean,
    low: number,
    high: number,
  ): Promise<void> | undefined {
    this.#respond(Opcode.WRITE, low, high, isSynchronous ? this.#whenDurable(written) : written, this.#written)
    // The bytes are not needed any more while the write waits for durability.
    return written instanceof Promise ? written.then(ignore, ignore) : undefined
  }

  /**
   * Answers as soon as the file system has accepted the write, so that the engine continues while the page is compressed and sent.
   * Requests are handled in their order, so no later one can overtake it.
   */
  #writeSoon(node: Ino, offset: number, data: Uint8Array, low: number, high: number): Promise<void> | undefined {
    let state: 'open' | 'answered' | 'waiting' = 'open'
    const answer = (): void => {
      if (state !== 'open') return
      state = 'answered'
      this.#written(low, high, data.length)
      this.#send()
    }
    try {
      const written = this.#files.write(node, offset, data, answer)
      if (written instanceof Promise) {
        state = 'waiting'
        this.#respond(Opcode.WRITE, low, high, written, this.#written)
        return written.then(ignore, ignore)
      }
      answer()
      return undefined
    } catch (error) {
      if ((state as string) !== 'answered') throw error
      throw new AnsweredWriteLost(`a write of ${data.length} bytes was answered, and then failed`, { cause: error })
    }
  }

  /** Returns the same result, once the operation and everything before it is durable. */
  #whenDurable<T>(result: Eventual<T>): Eventual<T> {
    if (result instanceof Promise) return result.then((value) => this.#whenDurable<T>(value))
    const synced = this.#files.fsync()
    return synced instanceof Promise ? synced.then(() => result) : result
  }

  /** Waits for the durability of a change if `replyWhen` says so. */
  #afterChange<T>(result: Eventual<T>): Eventual<T> {
    return this.#replyWhen === 'done' ? result : this.#whenDurable(result)
  }

  /** Handlers by opcode. The others are answered with ENOSYS. */
  #handlers(): Handler[] {
    const files = this.#files
    const names = this.#names
    const held = this.#held
    const table: Handler[] = []
    table[Opcode.LOOKUP] = (request, low, high) => this.#lookup(request, low, high)
    table[Opcode.FORGET] = ({ node }) => this.#forget(node)
    table[Opcode.BATCH_FORGET] = (request) => {
      for (let index = 0; index < request.forgottenCount; index++) this.#forget(request.forgottenNode(index))
    }
    const define = <T>(opcode: number, operation: (request: Request) => Eventual<T>, encode: Encode<T>) => {
      table[opcode] = (request, low, high) => this.#respond(opcode, low, high, operation(request), encode)
    }
    const defineChange = <T>(opcode: number, change: (request: Request) => Eventual<T>, encode: Encode<T>) =>
      define(opcode, (request) => this.#afterChange(change(request)), encode)

    define(Opcode.GETATTR, ({ node }) => files.getattr(node), this.#attributes)
    define(Opcode.READLINK, ({ node }) => files.readlink(node), this.#target)
    define(Opcode.STATFS, () => files.statfs(), this.#space)
    const sync = (node: Ino) => (files.syncIsDurable?.(node) === false ? undefined : files.fsync())
    define(Opcode.FSYNC, ({ node }) => andThen(held?.flush(node), () => sync(node)), this.#done)
    define(Opcode.FSYNCDIR, ({ node }) => sync(node), this.#done)
    define(Opcode.SYNCFS, () => this.sync(), this.#done)
    define(Opcode.OPENDIR, ({ node }) => this.#open(node, false), this.#opened)
    const truncates = (request: Request) => (request.openFlags & OpenFlag.TRUNC) !== 0
    define(
      Opcode.OPEN,
      (request) => (truncates(request) ? this.#openTruncated(request) : this.#open(request.node, false)),
      this.#opened,
    )
    // A handle of an earlier server is not open in this file system.
    const release = ({ node, handle }: Request): Eventual<void> =>
      andThen(held?.complete(node), () => (handle === this.#generation ? files.release(node) : undefined))
    for (const opcode of [Opcode.RELEASE, Opcode.RELEASEDIR]) define(opcode, release, this.#done)
    table[Opcode.READDIR] = ({ node, offset, size }, low, high) => {
      this.#reply.entries(low, high, files.readdir(node, offset, entriesMax(size)), size)
      this.#send()
    }

    const setAttributes = (request: Request): Eventual<Attributes> => {
      const change = attributeChange(request, this.#owners)
      this.splitWrites?.discard(request.node)
      return held === undefined
        ? files.setattr(request.node, change)
        : setPageAttributes(held, files, request.node, change)
    }
    defineChange(Opcode.SETATTR, setAttributes, this.#attributes)
    defineChange(Opcode.SYMLINK, (request) => names.symlink(request), this.#entry)
    defineChange(Opcode.MKNOD, (request) => names.mknod(request), this.#entry)
    defineChange(Opcode.MKDIR, (request) => names.mkdir(request), this.#entry)
    defineChange(Opcode.LINK, (request) => names.link(request), this.#entry)
    defineChange(Opcode.CREATE, (request) => names.create(request), this.#created)
    defineChange(Opcode.UNLINK, (request) => names.unlink(request), this.#done)
    defineChange(Opcode.RMDIR, (request) => names.rmdir(request), this.#done)
    defineChange(Opcode.RENAME, (request) => names.rename(request), this.#done)
    defineChange(Opcode.RENAME2, (request) => names.rename2(request), this.#done)
    const allocate = ({ node, allocateMode: flags, offset, allocateLength }: Request): Eventual<void> => {
      const mode = allocateMode(flags)
      this.splitWrites?.discard(node)
      const completed = mode.startsWith('allocate') ? undefined : held?.store(node)
      return andThen(completed, () => files.fallocate(node, mode, offset, allocateLength))
    }
    defineChange(Opcode.FALLOCATE, allocate, this.#done)
    const copy = (request: Request): Eventual<number> => {
      this.splitWrites?.discard(request.copyTarget)
      const copied = copyRange(files, this.pageWrites, request, held)
      // The request does not say whether the target was opened for synchronous writes, so the rule for fsync decides.
      return files.syncIsDurable?.(request.copyTarget) === false ? this.#afterChange(copied) : this.#whenDurable(copied)
    }
    define(Opcode.COPY_FILE_RANGE, copy, this.#written)

    table[Opcode.INIT] = (request, low, high) => this.#init(request, low, high)
    table[Opcode.DESTROY] = (_request, low, high) => {
      this.#reply.done(low, high)
      this.#send()
    }
    // Ignored. Requests wait for durability, and an engine that gets EINTR instead assumes that its disk is broken. To free
    // a process that waits, the descriptor has to be closed.
    table[Opcode.INTERRUPT] = () => {}
    return table
  }

  #openTruncated({ node, uid }: Request): Eventual<Attributes> {
    const dropped = andThen(this.#held?.whenStored(node), () => {
      this.#held?.truncate(node, 0)
      this.splitWrites?.discard(node)
      return uid === 0 ? undefined : this.#privileges.drop(node)
    })
    return this.#afterChange(andThen(dropped, () => this.#open(node, true)))
  }

  #open(node: Ino, truncates: boolean): Eventual<Attributes> {
    return andThen(this.#files.open(node, truncates), () => this.#files.getattr(node))
  }

  #lookup(request: Request, low: number, high: number): void {
    const found = this.#files.find(request.node, request.name(0))
    // The kernel may cache a missing name as well: PostgreSQL often looks for files that do not exist.
    if (found === undefined) this.#reply.entry(low, high, undefined, this.#validSeconds(request.node))
    else this.#entry(low, high, found)
    this.#send()
  }

  #forget(node: Ino): void {
    const forgotten = this.#inherited?.forget(node)
    if (forgotten instanceof Promise) forgotten.catch((error: unknown) => this.#options.onFailure?.('FORGET', error))
  }

  #init(request: Request, low: number, high: number): void {
    const negotiation = negotiate(request, this.#options.keepsWrites, this.#held !== undefined)
    if (negotiation.outcome === 'too-old') {
      this.#options.onFailure?.(
        'INIT',
        new Error(`version ${negotiation.version} of the kernel's FUSE protocol is too old`),
      )
      this.#reply.failed(low, high, EPROTO)
    } else {
      this.#writesBack = (negotiation.terms.flags & InitFlag.WRITEBACK_CACHE) !== 0
      this.#reply.init(low, high, negotiation.terms)
    }
    this.#send()
  }

  #toKernel(attributes: Attributes): Attributes {
    this.#privileges.update(attributes)
    return this.#held === undefined ? attributes : shownAttributes(this.#held, this.#options.writeLimit, attributes)
  }

  #validSeconds(node: Ino): number {
    if (this.#options.isVolatile?.(node) === true) return 0
    return this.#options.writeLimit?.appliesTo(node) ? LIMITED_VALID_SECONDS : VALID_SECONDS
  }

  #openFlags({ ino, mode }: Attributes, isNew = false): number {
    if ((mode & FileType.MASK) !== FileType.REGULAR) return 0
    const { cachesPages = false, isDirect, isVolatile } = this.#options
    const hasPages = this.#files.pageBytesOf?.(ino) !== undefined
    const isCached = hasPages ? cachesPages : isDirect?.(ino) === false
    // The page cache hides changes from outside the kernel.
    if (!isCached || isVolatile?.(ino) === true)
      return OpenReplyFlag.NOFLUSH | OpenReplyFlag.DIRECT_IO | OpenReplyFlag.PARALLEL_DIRECT_WRITES
    // The inode number of a new file may be that of a removed one, whose pages older kernels may still have.
    const isOutdated = this.splitWrites?.takeTorn(ino) || isNew
    return OpenReplyFlag.NOFLUSH | (isOutdated ? 0 : OpenReplyFlag.KEEP_CACHE)
  }

  /** @param reply the buffer that `encode` fills @param readBytes is given if that is one of `#readReplies` */
  #respond<T>(
    opcode: number,
    low: number,
    high: number,
    result: Eventual<T>,
    encode: Encode<T>,
    reply: Reply = this.#reply,
    readBytes?: number,
  ): void {
    if (!(result instanceof Promise)) {
      encode(low, high, result)
      this.#options.send(reply)
      if (readBytes !== undefined) this.#readReplies.release(reply, readBytes)
      return
    }
    this.#waiting++
    this.counts.waited++
    const fail = (error: unknown): void => {
      this.#fail(opcode, low, high, error)
      this.#endWait()
    }
    // One `then` for everything, as each costs a promise.
    result.then((value) => {
      try {
        this.#respond(opcode, low, high, value, encode, reply, readBytes)
      } catch (error) {
        return fail(error)
      }
      this.#endWait()
    }, fail)
  }

  #endWait(): void {
    this.#waiting--
    this.#options.onReplied?.()
  }

  #fail(opcode: number, low: number, high: number, error: unknown): void {
    const errno = error instanceof FsError || error instanceof RequestRefused ? error.errno : EIO
    if (errno === EIO) this.#options.onFailure?.(opcodeName(opcode), error)
    // These requests have no reply, not even for an error.
    if (opcode === Opcode.FORGET || opcode === Opcode.BATCH_FORGET || opcode === Opcode.INTERRUPT) return
    this.#reply.failed(low, high, errno)
    this.#send()
  }

  #send(): void {
    this.#options.send(this.#reply)
  }
}

function ignore(): void {}

/**
 * The append-only log of one node, shared by all its segments: where an append becomes durable. Hot path.
 *
 * A batch of entries gets a sequence number and is written to whole pages of one file with one durable write. Each page is
 * written once in the life of a file. Opening a log only reads and syncs (`log-replay.ts` has the rules), so a crash while
 * opening changes nothing. `log-page.ts` has the format.
 *
 * Cost of an append beside the disk's own write, on one core, bench `hot-log`: 1.7 us for one entry of 300 to 1,000
 * bytes, 6 us for 16 of 1,000, 20 us for one of 64 KiB, of which half is the checksum (1 us for a page). The write
 * itself takes about 100 us.
 *
 * Opening reuses memory: bytes that are given to `onEntry` are valid only during the call.
 */
import { invariant, VolumeError } from '../../protocol/errors.ts'
import type { Disk } from '../disk/disk.ts'
import { BatchWriter, ENTRY_HEADER_BYTES } from './log-batch.ts'
import { type LiveFile, LogFiles } from './log-files.ts'
import { classifyPage, openPage, PAGE_HEADER_BYTES, PAGES_OF_FILE_MAX, SKIPPED_MAX } from './log-page.ts'
import { type Damage, Replay } from './log-replay.ts'

export type { Damage, DamagedPage } from './log-replay.ts'

/** The position of an entry. */
export interface LogPosition {
  readonly file: number
  /** The position of the entry's first byte in the file. */
  readonly offset: number
  /** Bytes of the entry, without the page headers inside it. */
  readonly length: number
}

export const isBehind = (a: LogPosition, b: LogPosition): boolean =>
  a.file > b.file || (a.file === b.file && a.offset > b.offset)

/** An entry, as parts that are concatenated. */
export type LogEntry = readonly Uint8Array[]

export interface HotLogOptions {
  /** 32 bits of the node's incarnation. */
  readonly nodeTag: number
  /** Allocates memory for durable writes. */
  readonly alignedBuffer: (bytes: number) => Uint8Array
  /** Bytes that a disk writes atomically. Default 4,096. */
  readonly pageBytes?: number
  /** Default 64 MiB: a file is allocated in well under a second. */
  readonly fileBytes?: number
  /** The total size of all files. Default: no limit but the disk. */
  readonly capacityBytes?: number
  /** Released files that are kept for reuse. Default 2. */
  readonly sparesMax?: number
  /** No file is created that would leave less free space. Default 0. */
  readonly keepFreeBytes?: number
  /** Earlier files are not replayed: they are kept only for reading single entries. Default 0. */
  readonly fromFile?: number
}

/** Where a log ends: enough to continue it without a replay. */
export interface LogEnd {
  /** Number of files without spares. */
  readonly files: number
  /** The last one's number; 0 when there is none. */
  readonly file: number
  readonly nextPage: number
  readonly nextSequence: number
  readonly complete: number
}

export const LOG_PAGE_BYTES = 4096
export const LOG_FILE_BYTES = 64 * 1024 * 1024
const SPARES_MAX = 2
/** A spare file is allocated in steps of this size, of a few milliseconds each. Where that writes zeros, 64 MiB take 0.1 to 0.3 s. */
const PREPARE_BYTES = 4 << 20
/** Size of the write buffer. A larger batch takes several writes. */
const WRITE_BYTES_MAX = 1 << 20

export class HotLog {
  readonly #files: LogFiles
  readonly #writer: BatchWriter
  readonly #nodeTag: number
  readonly #pageBytes: number
  readonly #payloadBytes: number
  readonly #pagesOfFile: number
  readonly #fileBytes: number
  /** `failed`: a write or rename was interrupted by an error, so the content of the disk is unknown until the log is reopened. */
  #state: 'open' | 'failed' | 'closed' = 'open'
  #nextPage: number
  #nextSequence: number
  /** The last complete batch. */
  #complete: number

  private constructor(
    files: LogFiles,
    end: Pick<LogEnd, 'nextPage' | 'nextSequence' | 'complete'>,
    options: Required<HotLogOptions>,
  ) {
    const { pageBytes, fileBytes, nodeTag } = options
    this.#files = files
    this.#nodeTag = nodeTag
    this.#pageBytes = pageBytes
    this.#payloadBytes = pageBytes - PAGE_HEADER_BYTES
    this.#pagesOfFile = fileBytes / pageBytes
    this.#fileBytes = fileBytes
    const bufferBytes = Math.min(fileBytes, Math.max(pageBytes, WRITE_BYTES_MAX))
    this.#writer = new BatchWriter(options.alignedBuffer(bufferBytes), pageBytes, nodeTag)
    this.#nextPage = end.nextPage
    this.#nextSequence = end.nextSequence
    this.#complete = end.complete
  }

  /**
   * Replays the log on a disk. The caller must note damage durably before the first append: after that, losses at the former
   * end of the log can no longer be distinguished from a torn tail.
   * @param end where the log ended after a clean shutdown, if known: when it still ends there, nothing is replayed
   * @throws VolumeError `Corrupt` for a file of another size, `UnsupportedFormat`
   */
  static open(
    disk: Disk,
    options: HotLogOptions,
    onEntry: (position: LogPosition, bytes: Uint8Array) => void,
    end?: LogEnd,
  ): { readonly log: HotLog; readonly damage: readonly Damage[]; readonly isReplayed: boolean } {
    const full = {
      pageBytes: LOG_PAGE_BYTES,
      fileBytes: LOG_FILE_BYTES,
      capacityBytes: Number.MAX_SAFE_INTEGER,
      sparesMax: SPARES_MAX,
      keepFreeBytes: 0,
      fromFile: 0,
      ...options,
    }
    checkSizes(full.fileBytes, full.pageBytes)
    const files = new LogFiles(disk, full)
    if (end !== undefined && endsAt(files, end, full))
      return { log: new HotLog(files, end, full), damage: [], isReplayed: false }
    const replay = new Replay(full, (file, offset, bytes) => onEntry({ file, offset, length: bytes.length }, bytes))
    replay.run(files)
    return { log: new HotLog(files, replay, full), damage: replay.damage, isReplayed: true }
  }

  /** 0 before the first append. */
  get currentFile(): number {
    return this.#files.current?.number ?? 0
  }
  get oldestFile(): number {
    return this.#files.live[0]?.number ?? 0
  }
  /** The end of the log, for the next `open`; undefined when the content of the disk is unknown. */
  get end(): LogEnd | undefined {
    if (this.#state !== 'open') return undefined
    return {
      files: this.#files.live.length,
      file: this.currentFile,
      nextPage: this.#nextPage,
      nextSequence: this.#nextSequence,
      complete: this.#complete,
    }
  }

  /** Bytes of the files that contain entries, without spares. */
  get bytes(): number {
    return this.#files.live.length * this.#fileBytes
  }
  /** The largest entry that can be appended. */
  get entryBytesMax(): number {
    return this.#pagesOfFile * this.#payloadBytes - ENTRY_HEADER_BYTES
  }

  /**
   * Allocates a part of a spare file, unless there is a complete one, so that no append has to wait for it. Repeat it while
   * `isPreparing`. @throws VolumeError `DiskFull`
   */
  prepare(): void {
    this.#checkOpen()
    // One that was begun is completed, even if another file was recycled meanwhile.
    if (this.isPreparing || this.#files.spareSlots.length === 0) this.#files.growSpare(PREPARE_BYTES)
  }

  get isPreparing(): boolean {
    return this.#files.isGrowing
  }

  /**
   * Appends entries, in order: they are durable when this returns. After a crash in between, the first few may be there,
   * complete.
   * @returns the position of each
   * @throws VolumeError `DiskFull`: nothing was written, and a retry may succeed; `BadRequest` for an entry that is too large
   */
  append(entries: readonly LogEntry[]): LogPosition[] {
    this.#checkOpen()
    const ends = this.#batches(entries)
    const positions: LogPosition[] = []
    this.#state = 'failed'
    for (let from = 0, i = 0; i < ends.length; from = ends[i++] as number) {
      this.#appendBatch(entries, from, ends[i] as number, positions)
    }
    this.#state = 'open'
    return positions
  }

  /** Splits entries into as few batches as fit into files, and reserves the files. @returns the end of each batch */
  #batches(entries: readonly LogEntry[]): number[] {
    const capacity = this.#pagesOfFile * this.#payloadBytes
    const ends: number[] = []
    let bytes = 0
    let pagesLeft = this.#pagesLeft()
    let files = 0
    const place = (): void => {
      const pages = Math.ceil(bytes / this.#payloadBytes)
      if (pages > pagesLeft) {
        files++
        pagesLeft = this.#pagesOfFile
      }
      pagesLeft -= pages
    }
    for (let i = 0; i < entries.length; i++) {
      const entry = ENTRY_HEADER_BYTES + entryBytes(entries[i] as LogEntry)
      if (entry > capacity) throw new VolumeError('BadRequest', `an entry of ${entry} bytes exceeds a log file`)
      if (bytes + entry > capacity) {
        place()
        ends.push(i)
        bytes = 0
      }
      bytes += entry
    }
    if (entries.length > 0) {
      place()
      ends.push(entries.length)
    }
    if (files > 0) this.#files.reserve(files)
    return ends
  }

  #pagesLeft(): number {
    return this.#files.current === undefined ? 0 : this.#pagesOfFile - this.#nextPage
  }

  #appendBatch(entries: readonly LogEntry[], from: number, to: number, positions: LogPosition[]): void {
    let bytes = 0
    for (let i = from; i < to; i++) bytes += ENTRY_HEADER_BYTES + entryBytes(entries[i] as LogEntry)
    const pages = Math.ceil(bytes / this.#payloadBytes)
    const file = this.#fileFor(pages)
    const sequence = this.#nextSequence
    const skipped = Math.min(sequence - 1 - this.#complete, SKIPPED_MAX)
    this.#writer.begin(file, this.#nextPage, sequence, skipped)
    for (let i = from; i < to; i++) {
      const entry = entries[i] as LogEntry
      const length = entryBytes(entry)
      positions.push({ file: file.number, offset: this.#writer.beginEntry(length), length })
      for (let part = 0; part < entry.length; part++) this.#writer.put(entry[part] as Uint8Array)
    }
    this.#writer.end()
    this.#nextPage += pages
    this.#complete = sequence
    this.#nextSequence = sequence + 1
  }

  #fileFor(pages: number): LiveFile {
    if (pages > this.#pagesLeft()) {
      this.#nextPage = 0
      return this.#files.roll(this.#complete)
    }
    const file = this.#files.current
    invariant(file !== undefined, 'the hot log has no current file')
    return file
  }

  /**
   * Reads an entry.
   * @throws VolumeError `NotFound` when its file was released, `Corrupt` when a page is damaged
   */
  read(position: LogPosition): Uint8Array {
    const file = this.#files.find(position.file)
    if (file === undefined) throw new VolumeError('NotFound', `log file ${position.file} was released`)
    if (position.length === 0) return new Uint8Array(0)
    const pageBytes = this.#pageBytes
    const firstPage = Math.floor(position.offset / pageBytes)
    const start = (position.offset % pageBytes) - PAGE_HEADER_BYTES
    const pages = Math.ceil((start + position.length) / this.#payloadBytes)
    const bytes = file.handle.read(firstPage * pageBytes, pages * pageBytes)
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    const end = start + position.length
    this.#verify(bytes, view, file, firstPage, end)
    if (pages === 1) return bytes.subarray(PAGE_HEADER_BYTES + start, PAGE_HEADER_BYTES + end)
    const entry = new Uint8Array(position.length)
    for (let page = 0, at = 0; page < pages; page++) {
      const from = page === 0 ? start : 0
      const to = Math.min(end - page * this.#payloadBytes, this.#payloadBytes)
      const data = page * pageBytes + PAGE_HEADER_BYTES
      entry.set(bytes.subarray(data + from, data + to), at)
      at += to - from
    }
    return entry
  }

  /** Checks that the pages from `firstPage` on belong to one batch and have at least `end` bytes of payload. */
  #verify(bytes: Uint8Array, view: DataView, file: LiveFile, firstPage: number, end: number): void {
    let sequence = -1
    let left = end
    for (let at = 0, page = firstPage; at < bytes.length; at += this.#pageBytes, page++) {
      const header = openPage(bytes, view, at, this.#pageBytes)
      const place = { nodeTag: this.#nodeTag, file: file.number, slot: file.slot, page }
      if (typeof header === 'string' || classifyPage(header, place) !== 'own') {
        throw new VolumeError('Corrupt', `page ${page} of log file ${file.number} is damaged`)
      }
      if (sequence === -1) sequence = header.sequence
      if (header.sequence !== sequence || header.payloadBytes < Math.min(left, this.#payloadBytes)) {
        throw new VolumeError('Corrupt', `page ${page} of log file ${file.number} does not continue the entry`)
      }
      left -= header.payloadBytes
    }
  }

  /** Recycles all files below `beforeFile` but the current one. @param sparesMax fewer are kept for reuse than usual */
  release(beforeFile: number, sparesMax?: number): void {
    this.#checkOpen()
    this.#state = 'failed'
    this.#files.release(beforeFile, sparesMax)
    this.#state = 'open'
  }

  close(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#files.close()
  }

  #checkOpen(): void {
    if (this.#state !== 'open') throw new VolumeError('Closed', `the hot log is ${this.#state}`)
  }
}

/** Whether the log still ends at `end`: nothing was written after it, and no file is missing. */
function endsAt(files: LogFiles, end: LogEnd, { nodeTag, pageBytes, fileBytes }: Required<HotLogOptions>): boolean {
  const { current, live } = files
  if (live.length !== end.files || (current?.number ?? 0) !== end.file) return false
  if (current === undefined || live[0]?.number !== current.number - live.length + 1) return current === undefined
  const offset = end.nextPage * pageBytes
  if (offset === fileBytes) return true
  const bytes = current.handle.read(offset, pageBytes)
  const page = openPage(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), 0, pageBytes)
  if (typeof page === 'string') return page === 'zero'
  return classifyPage(page, { nodeTag, file: current.number, slot: current.slot, page: end.nextPage }) === 'stale'
}

function entryBytes(entry: LogEntry): number {
  let bytes = 0
  for (let i = 0; i < entry.length; i++) bytes += (entry[i] as Uint8Array).length
  return bytes
}

function checkSizes(fileBytes: number, pageBytes: number): void {
  const pages = fileBytes / pageBytes
  if (
    !Number.isInteger(pages) ||
    pages < 1 ||
    pages > PAGES_OF_FILE_MAX ||
    pageBytes <= PAGE_HEADER_BYTES + ENTRY_HEADER_BYTES
  ) {
    throw new VolumeError('BadRequest', `log files of ${fileBytes} bytes cannot have pages of ${pageBytes} bytes`)
  }
  if (pageBytes > 0xffff) throw new VolumeError('BadRequest', `a log page has at most 65,535 bytes, not ${pageBytes}`)
}

/**
 * Joins the pages that the kernel splits when it writes through its page cache (README.md, "Whole pages").
 *
 * The kernel copies a write into its cache with page faults disabled, and sends what it could copy (`fuse_fill_write_pages` in
 * fs/fuse/file.c). So a request can end anywhere in a page. It holds the inode's lock until the write returns, so the next write
 * to that file is the rest, unless the writer was killed. The first piece waits in memory, and only whole pages are stored.
 */
import { andThen, type Eventual } from '../filesystem/interface/eventual.ts'
import type { FileOperations, Ino } from '../filesystem/interface/file-operations.ts'
import { FsError } from '../filesystem/interface/fs-error.ts'
import { identify, isAlive, type ProcessIdentity } from '../system/process/process-identity.ts'

/** The start of a page. */
interface Piece {
  readonly offset: number
  readonly bytes: Uint8Array
  /** Undefined if it has ended already. */
  readonly writer: ProcessIdentity | undefined
}

/** The state for the next file server. `bytes` are in base64. */
export interface SavedSplits {
  readonly pieces: readonly (Omit<Piece, 'bytes'> & { readonly file: Ino; readonly bytes: string })[]
  readonly torn: readonly Ino[]
}

export class SplitWrites {
  readonly #files: Pick<FileOperations, 'read' | 'write'>
  readonly #pieces = new Map<Ino, Piece>()
  /** Files of which the kernel may cache a piece that was discarded. */
  readonly #torn: Set<Ino>

  constructor(files: Pick<FileOperations, 'read' | 'write'>, saved?: SavedSplits) {
    this.#files = files
    this.#torn = new Set(saved?.torn)
    for (const { file, offset, bytes, writer } of saved?.pieces ?? [])
      this.#pieces.set(file, { offset, bytes: new Uint8Array(Buffer.from(bytes, 'base64')), writer })
  }

  /** Whether a write has to go through `write`. */
  appliesTo(file: Ino, offset: number, length: number, pageBytes: number): boolean {
    return offset % pageBytes !== 0 || length % pageBytes !== 0 || this.#pieces.has(file)
  }

  /**
   * Stores the whole pages of a request, and keeps the rest. After an error, the writer can send the same request again.
   * @throws FsError EIO if it starts inside a page whose start is not here
   */
  write(file: Ino, offset: number, data: Uint8Array, pageBytes: number, pid: number): Eventual<number> {
    const piece = this.#pieces.get(file)
    const continues = piece !== undefined && piece.offset + piece.bytes.length === offset
    if (!continues) this.discard(file)
    const start = continues ? piece.offset : offset
    if (start % pageBytes !== 0) throw new FsError('EIO', `inode ${file}: a write at ${offset} starts inside a page`)
    const bytes = continues ? Buffer.concat([piece.bytes, data]) : data
    const whole = bytes.length - (bytes.length % pageBytes)
    return andThen(whole === 0 ? 0 : this.#files.write(file, start, bytes.subarray(0, whole)), () => {
      if (whole === bytes.length) this.#pieces.delete(file)
      else
        this.#pieces.set(file, {
          offset: start + whole,
          bytes: new Uint8Array(bytes.subarray(whole)),
          writer: identify(pid),
        })
      return data.length
    })
  }

  /** Reads the file with its piece: read-ahead of another process must not put the old bytes back into the kernel's cache. */
  read(file: Ino, offset: number, into: Uint8Array): Eventual<number> {
    const piece = this.#pieces.get(file)
    const count = this.#files.read(file, offset, into)
    if (piece === undefined) return count
    const at = piece.offset - offset
    const end = Math.min(into.length, at + piece.bytes.length)
    if (end <= Math.max(at, 0)) return count
    return andThen(count, (stored) => {
      into.fill(0, stored).set(piece.bytes.subarray(Math.max(0, -at), end - at), Math.max(0, at))
      return Math.max(stored, end)
    })
  }

  /** Discards the piece of a file. Call it for a request that the kernel only sends with the inode's lock. */
  discard(file: Ino): void {
    if (this.#pieces.delete(file)) this.#torn.add(file)
  }

  /**
   * Call it when a file is opened, as an engine does after a crash.
   * @returns whether the kernel has to drop the file's cached pages, because a write has ended inside one
   */
  takeTorn(file: Ino): boolean {
    const piece = this.#pieces.get(file)
    if (piece !== undefined && (piece.writer === undefined || !isAlive(piece.writer))) this.discard(file)
    return this.#torn.delete(file)
  }

  save(): SavedSplits {
    const pieces = [...this.#pieces].map(([file, { offset, bytes, writer }]) => ({
      ...{ file, offset, writer },
      bytes: Buffer.from(bytes).toString('base64'),
    }))
    return { pieces, torn: [...this.#torn] }
  }
}

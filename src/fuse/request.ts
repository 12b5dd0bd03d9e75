/**
 * Decodes a request of the kernel in its receive buffer. The opcode determines which fields exist; a getter does not check
 * this.
 *
 * Hot path: there is one object per receive buffer, which is reused for each request, and only names create new objects.
 * 64-bit fields become JavaScript numbers, which are exact up to 2^53: larger values exceed all limits of a file system.
 */
import type { ByteName, Ino, Timestamp } from '../filesystem/interface/file-operations.ts'
import { BATCH_FORGET_ENTRY_BYTES, IN_HEADER_BYTES, Opcode, OpenFlag, WRITE_DATA_AT } from './kernel-abi.ts'

const TWO_32 = 2 ** 32
const BODY = IN_HEADER_BYTES

/** The message does not have the format of its opcode. */
export class MalformedRequest extends Error {
  constructor(message: string) {
    super(message)
    this.name = 'MalformedRequest'
  }
}

export interface ReceivedBytes {
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly view: DataView<ArrayBuffer>
}

/** The minimum number of bytes after the header. Opcodes that are missing here have no fields or are refused. */
const BODY_BYTES_MIN = new Map<number, number>([
  [Opcode.LOOKUP, 2],
  [Opcode.FORGET, 8],
  [Opcode.GETATTR, 16],
  [Opcode.SETATTR, 88],
  [Opcode.SYMLINK, 4],
  [Opcode.MKNOD, 18],
  [Opcode.MKDIR, 10],
  [Opcode.UNLINK, 2],
  [Opcode.RMDIR, 2],
  [Opcode.RENAME, 12],
  [Opcode.LINK, 10],
  [Opcode.OPEN, 8],
  [Opcode.READ, 40],
  [Opcode.WRITE, 40],
  [Opcode.RELEASE, 24],
  [Opcode.FSYNC, 16],
  [Opcode.FLUSH, 24],
  [Opcode.INIT, 16],
  [Opcode.OPENDIR, 8],
  [Opcode.READDIR, 40],
  [Opcode.RELEASEDIR, 24],
  [Opcode.FSYNCDIR, 16],
  [Opcode.CREATE, 18],
  [Opcode.INTERRUPT, 8],
  [Opcode.BATCH_FORGET, 8],
  [Opcode.FALLOCATE, 32],
  [Opcode.RENAME2, 20],
  [Opcode.LSEEK, 24],
  [Opcode.COPY_FILE_RANGE, 56],
])

export class Request {
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly view: DataView<ArrayBuffer>
  readonly #buffer: Buffer
  #length = 0

  constructor({ bytes, view }: ReceivedBytes) {
    this.bytes = bytes
    this.view = view
    this.#buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  /** Checks and parses a message that was received. @throws MalformedRequest */
  receive(length: number): void {
    this.#length = length
    if (length < IN_HEADER_BYTES || this.#u32(0) !== length) {
      throw new MalformedRequest(
        `the message has ${length} bytes, but its header says ${length < 4 ? 'nothing' : this.#u32(0)}`,
      )
    }
    const least = BODY_BYTES_MIN.get(this.opcode) ?? 0
    if (length < BODY + least) throw new MalformedRequest(`opcode ${this.opcode}: the message has only ${length} bytes`)
  }

  #u32(at: number): number {
    return this.view.getUint32(at, true)
  }

  #u64(at: number): number {
    return this.view.getUint32(at, true) + this.view.getUint32(at + 4, true) * TWO_32
  }

  get length(): number {
    return this.#length
  }
  get opcode(): number {
    return this.#u32(4)
  }
  get uniqueLow(): number {
    return this.#u32(8)
  }
  get uniqueHigh(): number {
    return this.#u32(12)
  }
  get node(): Ino {
    return this.#u64(16) as Ino
  }
  get uid(): number {
    return this.#u32(24)
  }
  get gid(): number {
    return this.#u32(28)
  }
  get pid(): number {
    return this.#u32(32)
  }

  // READ, READDIR, WRITE, FALLOCATE, COPY_FILE_RANGE, RELEASE, FSYNC start with a handle.
  get handle(): number {
    return this.#u64(BODY)
  }
  get offset(): number {
    return this.#u64(BODY + 8)
  }
  /** READ, READDIR, WRITE. */
  get size(): number {
    return this.#u32(BODY + 16)
  }
  /** WRITE. */
  get writeFlags(): number {
    return this.#u32(BODY + 20)
  }
  /** WRITE: the current flags of the open file. */
  get fileFlags(): number {
    return this.#u32(BODY + 32)
  }
  /** WRITE: must be durable when it returns. */
  get isSynchronous(): boolean {
    return (this.fileFlags & (OpenFlag.DSYNC | OpenFlag.SYNC_ALONE)) !== 0
  }
  /** WRITE: a view of the receive buffer. */
  get data(): Uint8Array<ArrayBuffer> {
    const end = WRITE_DATA_AT + this.size
    if (end > this.#length)
      throw new MalformedRequest(`a write of ${this.size} bytes has a message of only ${this.#length}`)
    return this.bytes.subarray(WRITE_DATA_AT, end)
  }
  get allocateLength(): number {
    return this.#u64(BODY + 16)
  }
  get allocateMode(): number {
    return this.#u32(BODY + 24)
  }

  // COPY_FILE_RANGE: `node` and `offset` are those of the source.
  get copyTarget(): Ino {
    return this.#u64(BODY + 16) as Ino
  }
  get copyTargetOffset(): number {
    return this.#u64(BODY + 32)
  }
  get copyLength(): number {
    return this.#u64(BODY + 40)
  }

  // OPEN, OPENDIR, CREATE, MKNOD, MKDIR
  get openFlags(): number {
    return this.#u32(BODY)
  }
  /** MKNOD, MKDIR: the kernel has already applied the umask. */
  get mode(): number {
    return this.#u32(BODY)
  }
  get createMode(): number {
    return this.#u32(BODY + 4)
  }
  /** MKNOD. */
  get device(): number {
    return this.#u32(BODY + 4)
  }

  // LINK, RENAME, RENAME2
  get linkedNode(): Ino {
    return this.#u64(BODY) as Ino
  }
  get newParent(): Ino {
    return this.#u64(BODY) as Ino
  }
  get renameFlags(): number {
    return this.#u32(BODY + 8)
  }

  /** BATCH_FORGET: the number of nodes. */
  get forgottenCount(): number {
    return Math.min(this.#u32(BODY), Math.floor((this.#length - BODY - 8) / BATCH_FORGET_ENTRY_BYTES))
  }
  forgottenNode(index: number): Ino {
    return this.#u64(BODY + 8 + index * BATCH_FORGET_ENTRY_BYTES) as Ino
  }

  // SETATTR
  get valid(): number {
    return this.#u32(BODY)
  }
  get newSize(): number {
    return this.#u64(BODY + 16)
  }
  time(which: 'access' | 'modify'): Timestamp {
    const index = which === 'access' ? 0 : 1
    const at = BODY + 32 + 8 * index
    const seconds = this.#u32(at) + this.view.getInt32(at + 4, true) * TWO_32
    return { seconds, nanoseconds: this.#u32(BODY + 56 + 4 * index) }
  }
  get newMode(): number {
    return this.#u32(BODY + 68)
  }
  get newUid(): number {
    return this.#u32(BODY + 76)
  }
  get newGid(): number {
    return this.#u32(BODY + 80)
  }

  // INIT
  get major(): number {
    return this.#u32(BODY)
  }
  get minor(): number {
    return this.#u32(BODY + 4)
  }
  get readAheadBytes(): number {
    return this.#u32(BODY + 8)
  }
  get initFlags(): number {
    return this.#u32(BODY + 12)
  }
  get initFlags2(): number {
    return this.#length >= BODY + 20 ? this.#u32(BODY + 16) : 0
  }

  /** The zero-terminated name at an offset of the body. */
  name(at: number): ByteName {
    const start = BODY + at
    const end = this.#buffer.indexOf(0, start)
    if (end < start || end >= this.#length)
      throw new MalformedRequest(`opcode ${this.opcode}: a name is not terminated`)
    return this.#buffer.toString('latin1', start, end)
  }

  /** Two consecutive names. */
  names(at: number): readonly [ByteName, ByteName] {
    const first = BODY + at
    const firstEnd = this.#buffer.indexOf(0, first)
    const secondEnd = firstEnd < 0 ? -1 : this.#buffer.indexOf(0, firstEnd + 1)
    if (secondEnd < 0 || secondEnd >= this.#length) {
      throw new MalformedRequest(`opcode ${this.opcode}: two names are not terminated`)
    }
    return [this.#buffer.toString('latin1', first, firstEnd), this.#buffer.toString('latin1', firstEnd + 1, secondEnd)]
  }
}

import assert from 'node:assert/strict'
import { constants } from 'node:os'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { type Header, message, plainBytes } from '../../test/support/filesystem/fuse-messages.ts'
import { MemoryFiles } from '../../test/support/filesystem/memory-files.ts'
import { type FileOperations, type Ino, ino, ROOT_INO } from '../filesystem/interface/file-operations.ts'
import { HeldPages } from './held-pages.ts'
import { Opcode, OpenFlag, OpenReplyFlag, opcodeName } from './kernel-abi.ts'
import { Reply } from './reply.ts'
import { Request } from './request.ts'
import { FuseServer, type ServerOptions } from './server.ts'

const { EEXIST, EIO, ENOENT, ENOSYS, EOPNOTSUPP } = constants.errno
const ROOT = { uid: 0, gid: 0 }

type Body = readonly (number | bigint | string | Uint8Array)[]

/** Simulates the kernel: sends messages, and keeps the answers by `unique`. */
class Kernel {
  readonly files: MemoryFiles
  readonly server: FuseServer
  readonly answers = new Map<number, { errno: number; body: Buffer }>()
  readonly failures: string[] = []
  #unique = 2

  constructor(options: Partial<ServerOptions> = {}, files = new MemoryFiles()) {
    this.files = files
    this.server = new FuseServer({
      files,
      newReply: () => new Reply(plainBytes(1 << 21)),
      send: ({ bytes, length }) => {
        const view = new DataView(bytes.buffer)
        assert.equal(view.getUint32(0, true), length)
        const unique = view.getUint32(8, true)
        assert.equal(this.answers.has(unique), false, 'one answer for each request')
        const body = Buffer.from(bytes.slice(16, length))
        this.answers.set(unique, { errno: Math.abs(view.getInt32(4, true)), body })
      },
      onFailure: (what) => this.failures.push(what),
      ...options,
    })
  }

  /** Sends a message. @returns its number */
  ask(header: Header, ...body: Body): number {
    this.#unique += 2
    const unique = this.#unique
    const bytes = message({ ...header, unique }, ...body)
    const buffer = plainBytes(bytes.length)
    buffer.bytes.set(bytes)
    const request = new Request(buffer)
    request.receive(bytes.length)
    void this.server.handle(request)
    return unique
  }

  /** Sends a message that must be answered immediately. */
  now(header: Header, ...body: Body): { errno: number; body: Buffer } {
    const answer = this.answers.get(this.ask(header, ...body))
    assert.ok(answer, `${opcodeName(header.opcode)} is answered at once`)
    return answer
  }

  write(node: Ino, offset: number, data: Uint8Array, flags = 0): number {
    return this.ask({ opcode: Opcode.WRITE, node }, 0n, BigInt(offset), data.length, 0, 0n, flags, 0, data)
  }
}

/** Files with the rules of an engine. */
const filesWith = (rules: Pick<FileOperations, 'pageBytesOf' | 'syncIsDurable' | 'writeIsDurable'>): MemoryFiles =>
  Object.assign(new MemoryFiles(), rules)

/** Creates a closed file in the root directory. */
const file = (files: MemoryFiles, name = 'file'): Ino => files.mknod(ROOT_INO, name, 0o100644, ROOT).ino

describe('durable writes', () => {
  for (const [name, flags] of [
    ['O_DSYNC', OpenFlag.DSYNC],
    ['O_SYNC', OpenFlag.DSYNC | OpenFlag.SYNC_ALONE],
  ] as const) {
    it(`a write with ${name} is answered when it is durable; other requests are answered meanwhile`, async () => {
      const kernel = new Kernel()
      const { promise, resolve } = Promise.withResolvers<void>()
      kernel.files.waitForSync = () => promise
      const node = file(kernel.files)
      const durable = kernel.write(node, 0, Buffer.from('durable'), flags)
      const plain = kernel.write(node, 100, Buffer.from('plain'))
      assert.equal(kernel.answers.has(durable), false)
      assert.equal(kernel.answers.get(plain)?.body.readUInt32LE(0), 5)
      assert.deepEqual([kernel.server.waiting, kernel.files.syncs], [1, 1])
      resolve()
      await turn()
      assert.equal(kernel.answers.get(durable)?.body.readUInt32LE(0), 7)
      assert.equal(kernel.server.waiting, 0)
    })
  }

  it('the server waits for the durability of writes to files that ask for it', async () => {
    const kernel = new Kernel({}, filesWith({ writeIsDurable: () => true }))
    kernel.files.waitForSync = () => turn()
    const unique = kernel.write(file(kernel.files), 0, Buffer.from('x'))
    assert.equal(kernel.answers.has(unique), false)
    await turn()
    await turn()
    assert.equal(kernel.answers.get(unique)?.errno, 0)
  })

  it('a write that has to wait is made durable afterwards', async () => {
    const kernel = new Kernel()
    const order: string[] = []
    kernel.files.waitForWrite = async () => void order.push('write')
    kernel.files.waitForSync = async () => void order.push('sync')
    const unique = kernel.write(file(kernel.files), 0, Buffer.from('x'), OpenFlag.DSYNC)
    await turn()
    assert.deepEqual(order, ['write', 'sync'])
    assert.equal(kernel.answers.get(unique)?.errno, 0)
  })

  it('a write fails when its sync fails', async () => {
    const kernel = new Kernel()
    kernel.files.waitForSync = () => Promise.reject(new Error('no quorum'))
    const unique = kernel.write(file(kernel.files), 0, Buffer.from('x'), OpenFlag.DSYNC)
    await turn()
    assert.equal(kernel.answers.get(unique)?.errno, EIO)
    assert.deepEqual(kernel.failures, ['WRITE'])
  })

  it('an fsync waits only if `syncIsDurable` says so; synchronous writes and syncfs always wait', async () => {
    const promised = new Set<Ino>()
    const kernel = new Kernel({}, filesWith({ syncIsDurable: (node) => promised.has(node) }))
    const { promise, resolve } = Promise.withResolvers<void>()
    kernel.files.waitForSync = () => promise
    const node = file(kernel.files)
    const syncs = [Opcode.FSYNC, Opcode.FSYNCDIR]
    for (const opcode of syncs) assert.equal(kernel.now({ opcode, node }, 0n, 0, 0).errno, 0)
    promised.add(node)
    const waiting = [
      ...syncs.map((opcode) => kernel.ask({ opcode, node }, 0n, 0, 0)),
      kernel.write(node, 0, Buffer.from('durable'), OpenFlag.DSYNC),
      kernel.ask({ opcode: Opcode.SYNCFS, node }, 0n),
    ]
    assert.ok(waiting.every((unique) => !kernel.answers.has(unique)))
    resolve()
    await turn()
    assert.deepEqual(
      waiting.map((unique) => kernel.answers.get(unique)?.errno),
      [0, 0, 0, 0],
    )
  })

  it('with `replyWhen: durable` every change waits for durability, and nothing else does', async () => {
    const kernel = new Kernel({ replyWhen: 'durable' })
    const node = file(kernel.files)
    kernel.files.waitForSync = () => turn()
    const changes = [
      kernel.write(node, 0, Buffer.from('x')),
      kernel.ask({ opcode: Opcode.MKDIR }, 0o755, 0, 'folder'),
      kernel.ask({ opcode: Opcode.OPEN, node }, OpenFlag.TRUNC, 0),
    ]
    kernel.now({ opcode: Opcode.GETATTR, node }, 0, 0, 0n)
    kernel.now({ opcode: Opcode.OPEN, node }, 0, 0)
    assert.deepEqual(
      changes.map((unique) => kernel.answers.has(unique)),
      [false, false, false],
    )
    await turn()
    await turn()
    assert.equal(
      changes.every((unique) => kernel.answers.get(unique)?.errno === 0),
      true,
    )
  })
})

describe('the buffer of a write that waits', () => {
  it('is needed until the write is done or has failed', async () => {
    const kernel = new Kernel()
    const node = file(kernel.files)
    const request = (data: string) => {
      const bytes = message({ opcode: Opcode.WRITE, node }, 0n, 0n, data.length, 0, 0n, 0, 0, Buffer.from(data))
      const buffer = plainBytes(bytes.length)
      buffer.bytes.set(bytes)
      const made = new Request(buffer)
      made.receive(bytes.length)
      return made
    }
    assert.equal(kernel.server.handle(request('at once')), undefined)
    kernel.files.waitForWrite = () => Promise.reject(new Error('no room'))
    kernel.answers.clear()
    await kernel.server.handle(request('later'))
    assert.equal(kernel.server.waiting <= 1, true)
  })
})

describe('unsupported requests are answered with ENOSYS', () => {
  for (const opcode of [
    Opcode.GETXATTR,
    Opcode.SETXATTR,
    Opcode.LISTXATTR,
    Opcode.FLUSH,
    Opcode.ACCESS,
    Opcode.IOCTL,
    Opcode.POLL,
    Opcode.LSEEK,
    Opcode.STATX,
    Opcode.TMPFILE,
    Opcode.BMAP,
    99,
  ]) {
    it(opcodeName(opcode), () => {
      const kernel = new Kernel()
      assert.equal(kernel.now({ opcode }, new Uint8Array(64)).errno, ENOSYS)
      assert.deepEqual(kernel.failures, [])
    })
  }

  it('an unknown mode of fallocate returns EOPNOTSUPP, so that the kernel keeps using the other modes', () => {
    const kernel = new Kernel()
    const node = file(kernel.files)
    assert.equal(kernel.now({ opcode: Opcode.FALLOCATE, node }, 0n, 0n, 1n, 8, 0).errno, EOPNOTSUPP)
  })
})

describe('replies', () => {
  it('FORGET, BATCH_FORGET and INTERRUPT are not answered', () => {
    const kernel = new Kernel()
    kernel.ask({ opcode: Opcode.FORGET, node: 77 }, 1n)
    kernel.ask({ opcode: Opcode.BATCH_FORGET }, 1, 0, 77n, 1n)
    kernel.ask({ opcode: Opcode.INTERRUPT }, 4n)
    assert.equal(kernel.answers.size, 0)
  })

  it('the kernel may cache that a name does not exist', () => {
    const { errno, body } = new Kernel().now({ opcode: Opcode.LOOKUP }, 'nothing')
    assert.equal(errno, 0)
    assert.deepEqual([body.readBigUInt64LE(0), body.readBigUInt64LE(16) > 1000n], [0n, true])
  })

  it('the kernel may not cache volatile files', () => {
    const files = new MemoryFiles()
    const node = file(files, 'status')
    const kernel = new Kernel({ isVolatile: (asked) => asked === node }, files)
    const { body } = kernel.now({ opcode: Opcode.LOOKUP }, 'status')
    assert.deepEqual(
      [body.readBigUInt64LE(0), body.readBigUInt64LE(16), body.readBigUInt64LE(24)],
      [BigInt(node), 0n, 0n],
    )
  })

  it('regular files are opened for direct I/O with parallel writes, unless the caller says otherwise', () => {
    const files = new MemoryFiles()
    const node = file(files)
    const pagedFiles = filesWith({ pageBytesOf: () => 8192 })
    assert.equal(file(pagedFiles), node)
    const flags = (options: Partial<ServerOptions>, asked: Ino = node, opcode: number = Opcode.OPEN, of = files) =>
      new Kernel(options, of).now({ opcode, node: asked }, 0, 0).body.readUInt32LE(8)
    const pagedFlags = (options: Partial<ServerOptions>) => flags(options, node, Opcode.OPEN, pagedFiles)
    const direct = OpenReplyFlag.DIRECT_IO | OpenReplyFlag.PARALLEL_DIRECT_WRITES | OpenReplyFlag.NOFLUSH
    assert.equal(flags({}), direct)
    assert.equal(flags({ isDirect: () => false }), OpenReplyFlag.KEEP_CACHE | OpenReplyFlag.NOFLUSH)
    assert.equal(pagedFlags({ isDirect: () => false }), direct, 'the cache may split pages')
    assert.equal(pagedFlags({ cachesPages: true }), OpenReplyFlag.KEEP_CACHE | OpenReplyFlag.NOFLUSH)
    assert.equal(pagedFlags({ cachesPages: true, isVolatile: () => true }), direct)
    assert.equal(flags({ cachesPages: true }), direct, 'a file without pages')
    assert.equal(flags({}, ROOT_INO, Opcode.OPENDIR), 0)
  })

  it('files created in a set-group-ID directory belong to its group', () => {
    const kernel = new Kernel()
    const { ino: node } = kernel.files.mkdir(ROOT_INO, 'shared', 0o2775, { uid: 0, gid: 50 })
    const header = { node, uid: 1000, gid: 1000 }
    assert.equal(kernel.now({ opcode: Opcode.CREATE, ...header }, 0, 0o100644, 0, 0, 'file').errno, 0)
    assert.equal(kernel.now({ opcode: Opcode.MKDIR, ...header }, 0o755, 0, 'folder').errno, 0)
    const [made, folder] = [kernel.files.lookup(node, 'file'), kernel.files.lookup(node, 'folder')]
    assert.deepEqual([made.uid, made.gid, made.mode & 0o7777], [1000, 50, 0o644])
    assert.deepEqual([folder.gid, folder.mode & 0o7777], [50, 0o2755])
  })

  it('errors of the file system are returned by number; all others are reported and returned as EIO', () => {
    const kernel = new Kernel()
    assert.equal(kernel.now({ opcode: Opcode.GETATTR, node: 99 }, 0, 0, 0n).errno, ENOENT)
    assert.deepEqual(kernel.failures, [])
    kernel.files.readdir = () => {
      throw new Error('broken')
    }
    assert.equal(kernel.now({ opcode: Opcode.READDIR }, 0n, 0n, 4096, 0, 0n, 0, 0).errno, EIO)
    assert.deepEqual(kernel.failures, ['READDIR'])
  })
})

describe('files with pages', () => {
  const paged = (options: Partial<ServerOptions> = {}) => new Kernel(options, filesWith({ pageBytesOf: () => 8192 }))
  const pages = (count: number) => new Uint8Array(count * 8192).fill(7)

  it('whole pages are written', () => {
    const kernel = paged()
    const unique = kernel.write(file(kernel.files), 8192, pages(3))
    assert.equal(kernel.answers.get(unique)?.body.readUInt32LE(0), 3 * 8192)
    assert.equal(kernel.server.pageWrites.counts.fragments, 0)
  })

  it('a write that ends inside a page is shortened to whole pages', () => {
    const kernel = paged()
    const node = file(kernel.files)
    const unique = kernel.write(node, 0, pages(3).subarray(100))
    assert.equal(kernel.answers.get(unique)?.body.readUInt32LE(0), 2 * 8192)
    assert.equal(kernel.files.getattr(node).size, 2 * 8192)
    const { fragments, shortened, refused } = kernel.server.pageWrites.counts
    assert.deepEqual([fragments, shortened, refused], [1, 1, 0])
  })

  it('a write without a whole page, or that starts inside a page, is refused and writes nothing', () => {
    const kernel = paged()
    const node = file(kernel.files)
    for (const [offset, length] of [
      [0, 4096],
      [4096, 8192],
      [4096, 4096],
      [512, 12_288],
    ] as const) {
      const unique = kernel.write(node, offset, new Uint8Array(length))
      assert.equal(kernel.answers.get(unique)?.errno, EIO)
    }
    assert.equal(kernel.files.getattr(node).size, 0)
    assert.equal(kernel.server.pageWrites.counts.refused, 4)
  })

  it('a page that the page cache splits is joined, and discarded without its rest', () => {
    const kernel = paged({ cachesPages: true })
    const node = file(kernel.files)
    const errno = (offset: number) => kernel.answers.get(kernel.write(node, offset, new Uint8Array(4096)))?.errno
    const size = () => kernel.files.getattr(node).size
    assert.deepEqual([errno(0), size(), errno(4096), size()], [0, 0, 0, 8192])
    assert.deepEqual([errno(8192), errno(4096), size()], [0, EIO, 8192])
    assert.deepEqual(kernel.server.splitWrites?.save(), { pieces: [], torn: [node] })
  })

  it('writes to other files are only counted', () => {
    const kernel = new Kernel()
    const node = file(kernel.files)
    kernel.write(node, 3, new Uint8Array(5))
    kernel.write(node, 4096, new Uint8Array(4096))
    kernel.write(node, 16_384, new Uint8Array(32_768))
    const { writes, bytes, bySize, byAlignment, fragments } = kernel.server.pageWrites.counts
    assert.deepEqual([writes, bytes, fragments], [3, 5 + 4096 + 32_768, 0])
    assert.deepEqual([bySize[3], bySize[12], bySize[15]], [1, 1, 1])
    assert.deepEqual([...byAlignment], [1, 0, 1, 0, 1])
  })
})

describe('copy_file_range', () => {
  const copy = (kernel: Kernel, from: Ino, offset: number, to: Ino, at: number, length: number | bigint) =>
    kernel.now(
      { opcode: Opcode.COPY_FILE_RANGE, node: from },
      ...[0n, BigInt(offset), BigInt(to), 0n, BigInt(at), BigInt(length), 0n],
    )
  const content = (kernel: Kernel, node: Ino) => {
    const bytes = new Uint8Array(kernel.files.getattr(node).size)
    kernel.files.read(node, 0, bytes)
    return Buffer.from(bytes)
  }

  it('copies what is below the end of the source, and at most 1 MiB', () => {
    const kernel = new Kernel()
    const [from, to] = [file(kernel.files, 'from'), file(kernel.files, 'to')]
    kernel.write(from, 0, Buffer.from('abcdef'))
    assert.equal(copy(kernel, from, 2, to, 1, 1n << 62n).body.readUInt32LE(0), 4)
    assert.deepEqual(content(kernel, to), Buffer.from('\0cdef'))
    assert.equal(copy(kernel, from, 6, to, 0, 10).body.readUInt32LE(0), 0)
    kernel.write(from, 0, new Uint8Array(1 << 20))
    kernel.write(from, 1 << 20, new Uint8Array(1 << 20))
    assert.equal(copy(kernel, from, 0, to, 0, 2 << 20).body.readUInt32LE(0), 1 << 20)
  })

  it('is answered when the copy is durable, unless an fsync of the target need not wait', async () => {
    const ordered = new Set<Ino>()
    const kernel = new Kernel({}, filesWith({ syncIsDurable: (node) => !ordered.has(node) }))
    const [from, to, other] = ['from', 'to', 'other'].map((name) => file(kernel.files, name)) as [Ino, Ino, Ino]
    kernel.write(from, 0, Buffer.from('abc'))
    ordered.add(other)
    const { promise, resolve } = Promise.withResolvers<void>()
    kernel.files.waitForSync = () => promise
    assert.equal(copy(kernel, from, 0, other, 0, 3).body.readUInt32LE(0), 3)
    const header = { opcode: Opcode.COPY_FILE_RANGE, node: from }
    const waiting = kernel.ask(header, 0n, 0n, BigInt(to), 0n, 0n, 3n, 0n)
    assert.equal(kernel.answers.has(waiting), false)
    resolve()
    await turn()
    assert.equal(kernel.answers.get(waiting)?.body.readUInt32LE(0), 3)
  })

  it('copies only whole pages to files with pages', () => {
    const kernel = new Kernel({}, filesWith({ pageBytesOf: () => 8192 }))
    const [from, to] = [file(kernel.files, 'from'), file(kernel.files, 'to')]
    kernel.write(from, 0, new Uint8Array(3 * 8192).fill(7))
    assert.equal(copy(kernel, from, 0, to, 8192, 20_000).body.readUInt32LE(0), 2 * 8192)
    assert.equal(copy(kernel, from, 0, to, 100, 8192).errno, EIO)
    assert.equal(kernel.files.getattr(to).size, 3 * 8192)
  })
})

describe('a server that succeeds another one', () => {
  const heir = (files: MemoryFiles, inherited: readonly Ino[] = []) => new Kernel({ generation: 1, inherited }, files)

  it('repeats requests that were carried out but not answered, and reports success', () => {
    const files = new MemoryFiles()
    const kernel = heir(files)
    const resent = (opcode: number) => ({ opcode, resent: true })
    const made = file(files, 'made')
    files.mkdir(ROOT_INO, 'folder', 0o755, ROOT)
    files.symlink(ROOT_INO, 'link', 'made', ROOT)
    files.link(made, ROOT_INO, 'hard')
    for (const [header, ...body] of [
      [resent(Opcode.UNLINK), 'gone'],
      [resent(Opcode.RMDIR), 'gone'],
      [resent(Opcode.MKDIR), 0o755, 0, 'folder'],
      [resent(Opcode.SYMLINK), 'link', 'made'],
      [resent(Opcode.LINK), BigInt(made), 'hard'],
      [resent(Opcode.MKNOD), 0o100644, 0, 0, 0, 'made'],
      [resent(Opcode.RENAME), 1n, 'old', 'made'],
      [resent(Opcode.CREATE), OpenFlag.TRUNC, 0o100644, 0, 0, 'made'],
    ] as [Header, ...(number | bigint | string)[]][]) {
      assert.equal(kernel.now(header, ...body).errno, 0, opcodeName(header.opcode))
    }
    // The file is open once, after CREATE.
    files.release(made)
    assert.throws(() => files.release(made))
    assert.equal(kernel.server.counts.resent, 8)
  })

  it('reports errors of requests that were not carried out before', () => {
    const files = new MemoryFiles()
    const kernel = heir(files)
    file(files, 'made')
    assert.equal(kernel.now({ opcode: Opcode.MKDIR, resent: true }, 0o755, 0, 'made').errno, EEXIST)
    assert.equal(kernel.now({ opcode: Opcode.SYMLINK, resent: true }, 'made', 'target').errno, EEXIST)
    assert.equal(kernel.now({ opcode: Opcode.MKNOD }, 0o100644, 0, 0, 0, 'made').errno, EEXIST)
    assert.equal(kernel.now({ opcode: Opcode.UNLINK }, 'gone').errno, ENOENT)
    assert.equal(kernel.now({ opcode: Opcode.RENAME, resent: true }, 1n, 'old', 'new').errno, ENOENT)
    assert.equal(kernel.now({ opcode: Opcode.RENAME2, resent: true }, 1n, 2, 0, 'made', 'b').errno, EIO)
  })

  it('ignores the release of a handle of an earlier server', () => {
    const files = new MemoryFiles()
    const node = file(files)
    const kernel = heir(files)
    const opened = kernel.now({ opcode: Opcode.OPEN, node }, 0, 0)
    assert.equal(opened.body.readBigUInt64LE(0), 1n)
    assert.equal(kernel.now({ opcode: Opcode.RELEASE, node }, 0n, 0, 0, 0n).errno, 0)
    files.unlink(ROOT_INO, 'file')
    assert.equal(kernel.now({ opcode: Opcode.GETATTR, node }, 0, 0, 0n).errno, 0)
    kernel.now({ opcode: Opcode.RELEASE, node }, 1n, 0, 0, 0n)
    assert.equal(kernel.now({ opcode: Opcode.GETATTR, node }, 0, 0, 0n).errno, ENOENT)
  })

  for (const [how, header, ...body] of [
    ['unlinked', { opcode: Opcode.UNLINK }, 'file'],
    ['replaced', { opcode: Opcode.RENAME }, 1n, 'other', 'file'],
  ] as [string, Header, ...(bigint | string)[]][]) {
    it(`keeps a file that may be open when it is ${how}, until the kernel forgets it`, () => {
      const files = new MemoryFiles()
      const node = file(files)
      file(files, 'other')
      const kernel = heir(files)
      assert.equal(kernel.now(header, ...body).errno, 0)
      const unique = kernel.write(node, 0, Buffer.from('still there'))
      assert.equal(kernel.answers.get(unique)?.errno, 0)
      kernel.ask({ opcode: Opcode.FORGET, node }, 3n)
      assert.equal(kernel.now({ opcode: Opcode.GETATTR, node }, 0, 0, 0n).errno, ENOENT)
    })
  }

  it('does not keep a file that has another name, and releases inherited files when the kernel forgets them', () => {
    const files = new MemoryFiles()
    const node = file(files)
    files.link(node, ROOT_INO, 'hard')
    const orphan = files.create(ROOT_INO, 'orphan', 0o644, ROOT).ino
    files.unlink(ROOT_INO, 'orphan')
    const link = files.symlink(ROOT_INO, 'link', 'file', ROOT).ino
    const kernel = heir(files, [orphan])
    kernel.now({ opcode: Opcode.UNLINK }, 'hard')
    kernel.now({ opcode: Opcode.UNLINK }, 'link')
    assert.throws(() => files.getattr(link))
    assert.throws(() => files.release(node), /not open/)
    assert.equal(kernel.now({ opcode: Opcode.GETATTR, node: orphan }, 0, 0, 0n).errno, 0)
    kernel.ask({ opcode: Opcode.BATCH_FORGET }, 2, 0, BigInt(orphan), 1n, 12_345n, 1n)
    assert.equal(kernel.now({ opcode: Opcode.GETATTR, node: orphan }, 0, 0, 0n).errno, ENOENT)
  })

  it('the first server keeps no files', () => {
    const kernel = new Kernel()
    const node = file(kernel.files)
    kernel.now({ opcode: Opcode.UNLINK }, 'file')
    assert.throws(() => kernel.files.getattr(ino(node)))
  })
})

describe('a write of pages that waits in a queue', () => {
  const PAGE = new Uint8Array(8192).fill(1)

  function queuedWrite() {
    const files = filesWith({ pageBytesOf: () => PAGE.length })
    const prepared = Promise.withResolvers<void>()
    let written: Promise<void> | undefined
    const heldPages = new HeldPages({
      files,
      isWhole: () => true,
      onLost: (error) => assert.fail(error as Error),
      queue: { add: (_request, write) => (written = prepared.promise.then(write)), whenWritten: () => written },
    })
    const kernel = new Kernel({ cachesPages: true, heldPages }, files)
    const node = file(files)
    return { kernel, files, node, write: kernel.write(node, 0, PAGE), prepare: prepared.resolve }
  }

  it('counts as waiting, and is answered when it is stored', async () => {
    const { kernel, files, node, write, prepare } = queuedWrite()
    await turn()
    assert.deepEqual([kernel.server.waiting, kernel.answers.has(write)], [1, false])
    prepare()
    await turn()
    assert.equal(kernel.answers.get(write)?.body.readUInt32LE(0), PAGE.length)
    assert.deepEqual([kernel.server.waiting, files.getattr(node).size], [0, PAGE.length])
  })

  const FATTR_SIZE = 8
  for (const [opcode, size, ...body] of [
    [Opcode.FSYNC, PAGE.length, 0n, 0, 0],
    [Opcode.SYNCFS, PAGE.length, 0n],
    [Opcode.OPEN, 0, OpenFlag.TRUNC, 0],
    [Opcode.SETATTR, 0, FATTR_SIZE, new Uint8Array(84)],
  ] as const)
    it(`is not overtaken by ${opcodeName(opcode)}`, async () => {
      const { kernel, files, node, prepare } = queuedWrite()
      const later = kernel.ask({ opcode, node }, ...body)
      await turn()
      assert.deepEqual([kernel.answers.has(later), files.syncs], [false, 0])
      prepare()
      await turn()
      assert.deepEqual([kernel.answers.get(later)?.errno, files.getattr(node).size], [0, size])
    })
})

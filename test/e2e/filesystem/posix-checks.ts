/**
 * Checks the behaviour of a file system that POSIX specifies: `node test/e2e/filesystem/posix-checks.ts FOLDER`. Prints one line of JSON with
 * the result of each operation. The results must be the same on a local disk and on a FUSE mount. When it runs as root, it
 * also checks the operations of another user.
 */
import * as fs from 'node:fs'
import { join } from 'node:path'

const emitWarning = process.emitWarning
process.emitWarning = () => {}
const ffi = process.getBuiltinModule('node:ffi')
process.emitWarning = emitWarning

const libc = ffi.dlopen('libc.so.6', {
  renameat2: { return: 'i32', arguments: ['i32', 'pointer', 'i32', 'pointer', 'u32'] },
  fallocate: { return: 'i32', arguments: ['i32', 'i32', 'i64', 'i64'] },
  mknod: { return: 'i32', arguments: ['pointer', 'u32', 'u64'] },
  flock: { return: 'i32', arguments: ['i32', 'i32'] },
  mmap: { return: 'u64', arguments: ['u64', 'u64', 'i32', 'i32', 'i32', 'i64'] },
  msync: { return: 'i32', arguments: ['u64', 'u64', 'i32'] },
  munmap: { return: 'i32', arguments: ['u64', 'u64'] },
  __errno_location: { return: 'pointer', arguments: [] },
}).functions
const cString = (text: string): Buffer => Buffer.from(`${text}\0`)
const checked = (result: number): string => (result === 0 ? 'done' : `errno ${ffi.getInt32(libc.__errno_location())}`)

const { O_RDONLY, O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, O_DIRECTORY, O_NOFOLLOW, O_DSYNC } =
  fs.constants
const AT_FDCWD = -100
const [folder = ''] = process.argv.slice(2)
process.chdir(folder)
process.umask(0o022)

const results: Record<string, unknown> = {}
function check(operation: string, work: () => unknown): void {
  if (operation in results) throw new Error(`"${operation}" occurs twice`)
  try {
    results[operation] = work() ?? 'done'
  } catch (error) {
    results[operation] = (error as NodeJS.ErrnoException).code ?? String(error)
  }
}

const put = (path: string, text = ''): void => fs.writeFileSync(path, text)
const text = (path: string): string => fs.readFileSync(path, 'latin1')
const pick = (path: string) => {
  const { mode, nlink, uid, gid, size, rdev } = fs.lstatSync(path)
  return [mode.toString(8), nlink, uid, gid, (mode & 0o170000) === 0o040000 ? 'directory' : size, rdev]
}
const list = (path: string): string => fs.readdirSync(path).sort().join()
const pause = (): void => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 15)
/** The timestamps of a file that `work` changes. */
function times(path: string, work: () => void): string {
  const before = fs.lstatSync(path, { bigint: true })
  pause()
  work()
  const after = fs.lstatSync(path, { bigint: true })
  return (['mtimeNs', 'ctimeNs'] as const).filter((time) => before[time] !== after[time]).join()
}

// Creating and opening
check('open a missing file', () => fs.openSync('nothing', O_RDONLY))
check('create', () => fs.closeSync(fs.openSync('a', O_CREAT | O_WRONLY, 0o666)))
check('attributes of a new file', () => pick('a'))
check('create an existing file exclusively', () => fs.openSync('a', O_CREAT | O_EXCL | O_WRONLY))
check('mkdir', () => fs.mkdirSync('d', 0o777))
check('attributes of a new directory', () => pick('d'))
check('mkdir over a directory', () => fs.mkdirSync('d'))
check('mkdir over a file', () => fs.mkdirSync('a'))
check('mkdir in a missing directory', () => fs.mkdirSync('nothing/x'))
check('mkdir in a file', () => fs.mkdirSync('a/x'))
check('open a directory to write', () => fs.openSync('d', O_WRONLY))
check('open a file as a directory', () => fs.openSync('a', O_RDONLY | O_DIRECTORY))
check('read a directory', () => fs.readSync(fs.openSync('d', O_RDONLY), Buffer.alloc(1)))
check('a name of 255 bytes', () => put('n'.repeat(255)))
check('a name of 256 bytes', () => put('n'.repeat(256)))
check('a path of 4096 bytes', () => put('d/../'.repeat(820)))
check('names with arbitrary bytes', () => {
  fs.writeFileSync(Buffer.from([0xff, 0xfe, 0x20, 0x0a]), 'x')
  return fs.readdirSync('.', { encoding: 'buffer' }).some((name) => name.equals(Buffer.from([0xff, 0xfe, 0x20, 0x0a])))
})
check('a fifo', () => [checked(libc.mknod(cString('fifo'), 0o010644, 0n)), pick('fifo')])
check('a socket', () => [checked(libc.mknod(cString('socket'), 0o140600, 0n)), pick('socket')])
check('a file by mknod', () => [checked(libc.mknod(cString('node'), 0o100600, 0n)), pick('node')])
check('mknod over a file', () => checked(libc.mknod(cString('node'), 0o100600, 0n)))

// Content
check('write and read', () => {
  put('c', 'hello')
  return text('c')
})
check('append', () => {
  const fd = fs.openSync('c', O_WRONLY | O_APPEND)
  fs.writeSync(fd, ' there', 0)
  fs.closeSync(fd)
  return text('c')
})
check('truncate by open', () => {
  fs.closeSync(fs.openSync('c', O_WRONLY | O_TRUNC))
  return pick('c')
})
check('a hole', () => {
  const fd = fs.openSync('hole', O_RDWR | O_CREAT)
  fs.writeSync(fd, 'end', 100_000)
  const bytes = Buffer.alloc(200_000)
  return [
    fs.readSync(fd, bytes, 0, 200_000, 0),
    bytes.findIndex((byte) => byte !== 0),
    fs.readSync(fd, bytes, 0, 10, 200_000),
  ]
})
check('truncated and extended space is zeros', () => {
  put('t', 'x'.repeat(10_000))
  fs.truncateSync('t', 5)
  fs.truncateSync('t', 9000)
  return [fs.statSync('t').size, text('t').slice(0, 7), text('t').indexOf('x', 5)]
})
check('truncate a directory', () => fs.truncateSync('d', 1))
check('truncate below zero', () => checked(libc.fallocate(fs.openSync('t', O_RDWR), 0, -1n, 10n)))
check('write to a file opened for reading', () => fs.writeSync(fs.openSync('t', O_RDONLY), 'x'))
check('read a file opened for writing', () => fs.readSync(fs.openSync('t', O_WRONLY), Buffer.alloc(1)))
check('durable writes', () => {
  const fd = fs.openSync('durable', O_RDWR | O_CREAT | O_DSYNC)
  const count = fs.writeSync(fd, Buffer.alloc(8192, 7), 0, 8192, 8192)
  fs.fsyncSync(fd)
  fs.fdatasyncSync(fd)
  return [count, fs.fstatSync(fd).size]
})
check('fsync of a directory', () => fs.fsyncSync(fs.openSync('d', O_RDONLY)))
check('allocate', () => {
  const fd = fs.openSync('allocated', O_RDWR | O_CREAT)
  const done = [
    checked(libc.fallocate(fd, 0, 0n, 50_000n)),
    fs.fstatSync(fd).size,
    checked(libc.fallocate(fd, 1, 50_000n, 50_000n)),
  ]
  return [
    ...done,
    fs.fstatSync(fd).size,
    checked(libc.fallocate(fd, 0, 0n, 0n)),
    text('allocated').replaceAll('\0', ''),
  ]
})
check('punch holes and zero ranges', () => {
  const fd = fs.openSync('punched', O_RDWR | O_CREAT)
  fs.writeSync(fd, 'x'.repeat(30_000))
  const done = [checked(libc.fallocate(fd, 3, 100n, 20_000n)), checked(libc.fallocate(fd, 16, 25_000n, 10_000n))]
  return [
    ...done,
    fs.fstatSync(fd).size,
    text('punched').replaceAll('\0', '').length,
    checked(libc.fallocate(fd, 2, 0n, 1n)),
  ]
})
check('memory mapping', () => {
  const fd = fs.openSync('mapped', O_RDWR | O_CREAT)
  fs.ftruncateSync(fd, 8192)
  const at = libc.mmap(0n, 8192n, 3, 1, fd, 0n)
  ffi.setUint8(at, 5000, 65)
  const done = [checked(libc.msync(at, 8192n, 4)), text('mapped').indexOf('A')]
  fs.writeSync(fd, 'B', 6000)
  return [...done, ffi.getUint8(at, 6000), checked(libc.munmap(at, 8192n))]
})
check('locks of two descriptors', () => {
  const [one, two] = [fs.openSync('a', O_RDWR), fs.openSync('a', O_RDWR)]
  const done = [checked(libc.flock(one, 2)), checked(libc.flock(two, 6)), checked(libc.flock(one, 8))]
  return [...done, checked(libc.flock(two, 6)), checked(libc.flock(two, 8))]
})

// Deleting and renaming
check('unlink a missing file', () => fs.unlinkSync('nothing'))
check('unlink a directory', () => fs.unlinkSync('d'))
check('rmdir a file', () => fs.rmdirSync('a'))
check('rmdir a directory that is not empty', () => {
  put('d/x')
  fs.rmdirSync('d')
})
check('rmdir of .', () => fs.rmdirSync('d/.'))
check('rmdir of ..', () => fs.rmdirSync('d/..'))
check('an open file without a name can be used', () => {
  const fd = fs.openSync('gone', O_RDWR | O_CREAT)
  fs.writeSync(fd, 'still')
  fs.unlinkSync('gone')
  fs.writeSync(fd, ' there')
  const bytes = Buffer.alloc(20)
  const count = fs.readSync(fd, bytes, 0, 20, 0)
  return [bytes.toString('latin1', 0, count), fs.fstatSync(fd).nlink, fs.existsSync('gone')]
})
check('hard links', () => {
  put('l1', 'one')
  fs.linkSync('l1', 'l2')
  fs.appendFileSync('l2', ' two')
  fs.unlinkSync('l1')
  return [text('l2'), pick('l2')]
})
check('link over a file', () => fs.linkSync('a', 'c'))
check('link a directory', () => fs.linkSync('d', 'd2'))
check('link a missing file', () => fs.linkSync('nothing', 'x'))
check('a symbolic link', () => {
  fs.symlinkSync('../etc/x y', 'soft')
  return [fs.readlinkSync('soft'), pick('soft')]
})
check('follow a dangling link', () => text('soft'))
check('follow a circular link', () => {
  fs.symlinkSync('circle', 'circle')
  return text('circle')
})
check('open a link with O_NOFOLLOW', () => fs.openSync('circle', O_RDONLY | O_NOFOLLOW))
check('readlink of a file', () => fs.readlinkSync('a'))
check('symlink over a file', () => fs.symlinkSync('x', 'a'))
check('rename', () => {
  put('r1', 'r1')
  fs.renameSync('r1', 'r2')
  return [text('r2'), fs.existsSync('r1')]
})
check('rename over a file', () => {
  put('r3', 'r3')
  fs.renameSync('r3', 'r2')
  return text('r2')
})
check('an open file that was replaced can be used', () => {
  put('r4', 'old')
  put('r5', 'new')
  const fd = fs.openSync('r4', O_RDONLY)
  fs.renameSync('r5', 'r4')
  return [fs.readFileSync(fd, 'latin1'), text('r4')]
})
check('rename a missing file', () => fs.renameSync('nothing', 'x'))
check('rename a file over a directory', () => fs.renameSync('a', 'd'))
check('rename a directory over a file', () => fs.renameSync('d', 'a'))
check('rename a directory over one that is not empty', () => {
  fs.mkdirSync('e')
  fs.renameSync('e', 'd')
})
check('rename a directory over an empty one', () => {
  fs.mkdirSync('f')
  put('e/y')
  fs.renameSync('e', 'f')
  return [list('f'), fs.existsSync('e')]
})
check('rename a directory into itself', () => fs.renameSync('d', 'd/d'))
check('rename to itself', () => fs.renameSync('a', 'a'))
check('rename over another link of the same file', () => {
  fs.linkSync('a', 'a2')
  fs.renameSync('a', 'a2')
  return [fs.existsSync('a'), fs.existsSync('a2')]
})
check('move a directory', () => {
  fs.mkdirSync('f/deep')
  fs.renameSync('f/deep', 'd/deep')
  return [fs.statSync('f').nlink, fs.statSync('d').nlink, fs.statSync('d/deep/..').ino === fs.statSync('d').ino]
})
const renameat2 = (from: string, to: string, flags: number): string =>
  checked(libc.renameat2(AT_FDCWD, cString(from), AT_FDCWD, cString(to), flags))
check('rename without replacing', () => [renameat2('r2', 'r4', 1), renameat2('r2', 'r6', 1), fs.existsSync('r2')])
check('exchange two files', () => {
  put('x1', 'x1')
  return [
    renameat2('x1', 'd', 2),
    fs.statSync('x1').isDirectory(),
    text('d'),
    renameat2('x1', 'd', 2),
    renameat2('x1', 'none', 2),
  ]
})
check('exchange and noreplace together', () => renameat2('r4', 'r6', 3))

// Attributes
check('chmod', () => {
  fs.chmodSync('a', 0o7654)
  return pick('a')
})
check('chown', () => {
  fs.chmodSync('a', 0o6755)
  fs.chownSync('a', 1000, 100)
  return pick('a')
})
check('a write by root keeps set-user-ID', () => {
  put('rooted', 'x')
  fs.chmodSync('rooted', 0o6755)
  put('rooted', 'y')
  return pick('rooted')
})
check('times', () => {
  fs.utimesSync('a', 1.5, 5_000_000_000.25)
  const { atimeNs, mtimeNs } = fs.statSync('a', { bigint: true })
  return [`${atimeNs}`, `${mtimeNs}`]
})
check('timestamps changed by a write', () => times('a', () => put('a', 'x')))
check('timestamps changed by chmod', () => times('a', () => fs.chmodSync('a', 0o600)))
check('timestamps changed by a link', () => times('a', () => fs.linkSync('a', 'a3')))
check('timestamps of another directory changed by a rename', () => times('d', () => fs.renameSync('a3', 'a4')))
check('timestamps of a directory changed by a new file', () => times('d', () => put('d/new')))
check('timestamps of a directory changed by unlink', () => times('d', () => fs.unlinkSync('d/new')))
check('timestamps changed by truncation to the same size', () =>
  times('a', () => fs.truncateSync('a', fs.statSync('a').size)),
)
check('a set-group-ID directory', () => {
  fs.mkdirSync('shared')
  fs.chownSync('shared', 0, 50)
  fs.chmodSync('shared', 0o2775)
  put('shared/file')
  fs.mkdirSync('shared/folder')
  return [pick('shared/file'), pick('shared/folder')]
})
check('a directory with many entries', () => {
  fs.mkdirSync('long')
  for (let index = 0; index < 500; index++) put(`long/file-with-a-longer-name-${index}`)
  const before = fs.readdirSync('long')
  for (const name of before.slice(0, 250)) fs.unlinkSync(join('long', name))
  return [new Set(before).size, fs.readdirSync('long').length]
})
check('remove everything', () => {
  fs.rmSync('long', { recursive: true })
  return fs.existsSync('long')
})

// Another user
if (process.getuid?.() === 0 && process.seteuid !== undefined && process.setegid !== undefined) {
  for (const [name, mode] of [
    ['p-none', 0o700],
    ['p-read', 0o755],
    ['p-sticky', 0o1777],
  ] as const) {
    fs.mkdirSync(name)
    fs.chmodSync(name, mode)
    put(`${name}/of-root`, 'secret')
    fs.chmodSync(`${name}/of-root`, 0o600)
  }
  for (const name of ['suid', 'suid2', 'suid3']) {
    put(name, 'x')
    fs.chmodSync(name, 0o6777)
  }
  process.setegid(12_345)
  process.seteuid(12_345)
  check('others: stat in a closed directory', () => fs.statSync('p-none/of-root'))
  check('others: list a closed directory', () => fs.readdirSync('p-none'))
  check('others: create in a read-only directory', () => put('p-read/x'))
  check('others: read a closed file', () => text('p-read/of-root'))
  check('others: chmod', () => fs.chmodSync('p-read/of-root', 0o777))
  check('others: chown', () => fs.chownSync('p-read/of-root', 12_345, 12_345))
  check('others: times', () => fs.utimesSync('p-read/of-root', 1, 1))
  check('others: create in a sticky directory', () => {
    put('p-sticky/mine')
    return pick('p-sticky/mine')
  })
  check('others: unlink in a sticky directory', () => fs.unlinkSync('p-sticky/of-root'))
  check('others: rename in a sticky directory', () => fs.renameSync('p-sticky/of-root', 'p-sticky/other'))
  check('others: chown an own file', () => fs.chownSync('p-sticky/mine', 0, 0))
  check('others: a write clears set-user-ID', () => {
    fs.appendFileSync('suid', 'y')
    return pick('suid')
  })
  check('others: truncation clears set-user-ID', () => {
    fs.closeSync(fs.openSync('suid2', O_WRONLY | O_TRUNC))
    fs.truncateSync('suid3', 0)
    return [pick('suid2'), pick('suid3')]
  })
  check('others: write to a file of root', () => put('c', 'x'))
  process.seteuid(0)
  process.setegid(0)
}
console.log(JSON.stringify(results))

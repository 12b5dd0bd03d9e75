// e2e: always
/**
 * Durable writes on real file systems. Two nodes of a zone each write a page, followed immediately by a power cut. Both pages
 * must remain, however the file system treats direct writes, and however the files were created.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { closeSync, constants, mkdirSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { alignedBuffer, DISK_ALIGNMENT } from '../../../src/storage/disk/aligned.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import {
  directWritesOf,
  FileBlocks,
  goesPastCache,
  unwrittenRanges,
} from '../../../src/storage/disk/real-file-blocks.ts'
import { SharedFlush } from '../../../src/storage/disk/real-shared-flush.ts'
import { HotLog } from '../../../src/storage/log/hot-log.ts'
import { type LoopDisk, type LoopDiskOptions, loopDiskFor } from '../../support/faults/loop-disk.ts'
import { encrypt, unlock } from './encrypted-folder.ts'

const NODES = ['a1', 'a2'] as const
const LOG_BYTES = 1 << 20
const SMALL_WRITES = 8
const AT = 2 * DISK_ALIGNMENT

const page = (fill: number): Uint8Array => alignedBuffer(DISK_ALIGNMENT).fill(fill)
const shell = (folder: string, script: string): void => {
  execFileSync('sh', ['-ec', script], { cwd: folder, stdio: ['ignore', 'pipe', 'pipe'] })
}

interface Case {
  readonly what: string
  readonly disk: LoopDiskOptions
  /** Whether one flush makes the writes of both nodes durable; undefined if that depends on the kernel. */
  readonly isShared: boolean | undefined
  /** The small writes that the logs get first. Enough of them make the node fill its reserved blocks. Default: enough. */
  readonly smallWrites?: number
  readonly prepare?: (mount: string, home: string) => void
  /** Shell commands in the folder of the second node, before its log is opened. */
  readonly replace?: string
  /** Shell commands in the same folder, after the log was opened and written. */
  readonly disturb?: string
  /** Called after the power cut. */
  readonly recover?: (mount: string) => void
}

const EXT4: LoopDiskOptions = { make: ['mkfs.ext4', '-q'], mib: 96 }
// XFS and btrfs refuse smaller disks.
const XFS: LoopDiskOptions = { make: ['mkfs.xfs', '-q'], mib: 320, copyOptions: ['nouuid'] }
const BTRFS: LoopDiskOptions = { make: ['mkfs.btrfs', '-q'], mib: 128 }
const [EXT4_MAKE, XFS_MAKE] = [EXT4.make, XFS.make]

const CASES: readonly Case[] = [
  { what: 'ext4', disk: EXT4, isShared: true },
  { what: 'ext4 without a journal', disk: { ...EXT4, make: [...EXT4_MAKE, '-O', '^has_journal'] }, isShared: true },
  { what: 'ext4 with data=writeback', disk: { ...EXT4, mountOptions: ['data=writeback'] }, isShared: true },
  { what: 'ext4 with data=journal', disk: { ...EXT4, mountOptions: ['data=journal'] }, isShared: false },
  { what: 'ext3', disk: { ...EXT4, make: ['mkfs.ext3', '-q'] }, isShared: true },
  {
    what: 'ext4 with its journal on another device',
    disk: {
      ...EXT4,
      second: {
        make: ['mkfs.ext4', '-q', '-O', 'journal_dev', '-b', '4096'],
        makeArguments: (device) => ['-b', '4096', '-J', `device=${device}`],
        mountOption: (device) => `journal_path=${device}`,
      },
    },
    isShared: false,
  },
  {
    what: 'ext4, an encrypted folder',
    disk: { ...EXT4, make: [...EXT4_MAKE, '-O', 'encrypt'] },
    // Recent kernels encrypt direct writes below the file system, without the cache.
    isShared: undefined,
    prepare: (mount, home) => encrypt(home, unlock(mount)),
    recover: unlock,
  },
  { what: 'ext4, a copy with holes', disk: EXT4, isShared: false, replace: 'cp --sparse=always log copy; mv copy log' },
  { what: 'ext4, blocks that are only reserved', disk: EXT4, isShared: false, smallWrites: 0 },
  { what: 'XFS, blocks that are only reserved', disk: XFS, isShared: false, smallWrites: 0 },
  { what: 'XFS', disk: XFS, isShared: true },
  {
    what: 'XFS, a copy that shares blocks',
    disk: XFS,
    isShared: false,
    replace: 'cp --reflink=always log copy; mv log original; mv copy log',
  },
  {
    what: 'XFS, copied while it is written',
    disk: XFS,
    isShared: true,
    disturb: 'cp --reflink=always log backup',
  },
  {
    what: 'XFS with its log on another device',
    disk: {
      ...XFS,
      second: {
        makeArguments: (device) => ['-l', `logdev=${device}`],
        mountOption: (device) => `logdev=${device}`,
      },
    },
    isShared: false,
  },
  {
    what: 'XFS with a realtime device',
    disk: {
      ...XFS,
      make: [...XFS_MAKE, '-d', 'rtinherit=1'],
      second: {
        makeArguments: (device) => ['-r', `rtdev=${device}`],
        mountOption: (device) => `rtdev=${device}`,
      },
    },
    isShared: false,
  },
  { what: 'btrfs', disk: BTRFS, isShared: false },
  {
    what: 'an overlay on ext4',
    disk: EXT4,
    isShared: false,
    prepare: (mount) =>
      shell(mount, 'mkdir lower upper work; mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work none home'),
    recover: (mount) => shell(mount, 'rmdir home; mv upper home'),
  },
]

const whyNotRunning = (program: string): string | undefined =>
  spawnSync(program, ['--version']).error === undefined ? undefined : `${program} is not installed`

function usesOwnBlocks(path: string, isDataJournaled = false): boolean {
  const fd = openSync(path, constants.O_RDWR | constants.O_DIRECT)
  try {
    const known = directWritesOf(fd)
    // Kernels before 6.1 only report the flags, which must not promise more.
    if (goesPastCache({ ...known, alignment: undefined }) && !goesPastCache(known)) {
      assert(isDataJournaled, 'the flags and the alignment of direct writes agree')
    }
    return FileBlocks.of(fd)?.has(AT, DISK_ALIGNMENT) === true
  } finally {
    closeSync(fd)
  }
}

describe('durable writes of two nodes remain after a power cut', () => {
  for (const each of CASES) {
    it(each.what, (test) => {
      const disk = loopDiskFor(test, each.disk)
      if (disk === undefined) return
      try {
        cutAfterWrite(disk, each)
      } finally {
        disk.remove()
      }
    })
  }
})

function cutAfterWrite(disk: LoopDisk, each: Case): void {
  const { disk: options, isShared, smallWrites = SMALL_WRITES, prepare, replace, disturb, recover } = each
  const root = join(disk.folder, 'home')
  mkdirSync(root)
  prepare?.(disk.folder, root)
  using closing = new DisposableStack()
  const flush = closing.adopt(new SharedFlush(), (each) => each.close())
  const disks = NODES.map((name) => closing.adopt(RealDisk.open(join(root, name), flush), (each) => each.close()))
  for (const each of disks) {
    const log = each.create('log')
    log.allocate(LOG_BYTES)
    for (let i = 0; i < smallWrites; i++) log.writeDurable(0, page(0))
    log.close()
  }
  const second = join(root, NODES[1])
  if (replace !== undefined) shell(second, `${replace}; sync -f .`)
  const isDataJournaled = options.mountOptions?.includes('data=journal') ?? false
  const hasOwnBlocks = usesOwnBlocks(join(second, 'log'), isDataJournaled)
  if (isShared !== undefined) assert.equal(flush.covers(root) && hasOwnBlocks, isShared, 'one flush is enough for both')
  const logs = disks.map((each) => closing.adopt(each.open('log'), (log) => log.close()))
  // Flushes earlier changes of the first file, so that its next sync only flushes the disk cache.
  logs[0]?.writeDurable(AT, page(1))
  if (disturb !== undefined) {
    logs[1]?.writeDurable(AT, page(1))
    shell(second, `${disturb}; sync -f .`)
  }
  flush.together(() => {
    for (const log of logs) log.writeDurable(AT, page(2))
  })
  disk.cutPower()
  closing.dispose()
  recover?.(disk.folder)
  const found = NODES.map((name) => readFileSync(join(root, name, 'log')).subarray(AT, AT + DISK_ALIGNMENT))
  assert.deepEqual(
    found.map((bytes) => [bytes[0], bytes.at(-1)]),
    [
      [2, 2],
      [2, 2],
    ],
  )
}

describe('a log that is written for the first time survives a power cut', () => {
  const kinds: Record<string, LoopDiskOptions> = {
    ext4: EXT4,
    'ext4 without a journal': { ...EXT4, make: [...EXT4_MAKE, '-O', '^has_journal'] },
    XFS,
  }
  // Pages of each write. The last one is before, at and behind a filling, and leaves the filled blocks.
  const small = (count: number) => new Array<number>(count).fill(1)
  const series = [small(7), small(8), small(9), [...small(9), 120, 120, 32], [64, ...small(8), 250, ...small(12)]]
  for (const [name, options] of Object.entries(kinds))
    for (const writes of series) {
      it(`${name}, ${writes.length} writes`, (test) => {
        const disk = loopDiskFor(test, options)
        if (disk === undefined) return
        using closing = new DisposableStack()
        closing.defer(() => disk.remove())
        const expected = Buffer.alloc(4 * LOG_BYTES)
        {
          using open = new DisposableStack()
          const flush = open.adopt(new SharedFlush(), (each) => each.close())
          const logs = NODES.map((node) => {
            const own = open.adopt(RealDisk.open(join(disk.folder, node), flush), (each) => each.close())
            const log = open.adopt(own.create('log'), (each) => each.close())
            log.allocate(expected.length)
            return log
          })
          shell(disk.folder, 'sync -f .')
          let at = 0
          for (const [i, pages] of writes.entries()) {
            const bytes = alignedBuffer(pages * DISK_ALIGNMENT).fill(i + 1)
            flush.together(() => {
              for (const log of logs) log.writeDurable(at, bytes)
            })
            expected.set(bytes, at)
            at += bytes.length
          }
          disk.cutPower()
        }
        for (const node of NODES) assert(readFileSync(join(disk.folder, node, 'log')).equals(expected), node)
      })
    }

  it('and has zeros written only ahead of small writes', (test) => {
    const disk = loopDiskFor(test, EXT4)
    if (disk === undefined) return
    using closing = new DisposableStack()
    closing.defer(() => disk.remove())
    const own = closing.adopt(RealDisk.open(join(disk.folder, 'a1')), (each) => each.close())
    const log = closing.adopt(own.create('log'), (each) => each.close())
    log.allocate(4 * LOG_BYTES)
    const fd = closing.adopt(openSync(join(own.folder, 'log'), 'r'), closeSync)
    const writtenBytes = () => unwrittenRanges(fd)[0]?.from
    log.writeDurable(0, alignedBuffer(LOG_BYTES))
    assert.equal(writtenBytes(), LOG_BYTES)
    for (let i = 0; i < SMALL_WRITES; i++) log.writeDurable(LOG_BYTES + i * DISK_ALIGNMENT, page(1))
    assert.equal(writtenBytes(), 2 * LOG_BYTES + (SMALL_WRITES - 1) * DISK_ALIGNMENT)
  })
})

describe('the log of a node whose folder was copied', () => {
  const OPTIONS = { nodeTag: 1, alignedBuffer, fileBytes: LOG_BYTES }
  const entry = (text: string) => [Buffer.from(text)]

  function openLog(disk: RealDisk): { log: HotLog; entries: string[] } {
    const entries: string[] = []
    const { log, damage } = HotLog.open(disk, OPTIONS, (_, bytes) => entries.push(Buffer.from(bytes).toString()))
    assert.deepEqual(damage, [])
    return { log, entries }
  }

  const copies = [
    { on: 'XFS', how: 'cp -a --reflink=always', disk: XFS },
    { on: 'ext4', how: 'cp -a --sparse=always', disk: EXT4 },
    { on: 'ext4', how: 'rsync -aS', disk: EXT4 },
  ]
  for (const { on, how, disk: options } of copies) {
    const program = how.split(' ', 1)[0] as string
    const skip = whyNotRunning(program) ?? false
    it(`gets its own blocks when it is opened (${on}, ${how})`, { skip }, (test) => {
      const mounted = loopDiskFor(test, options)
      if (mounted === undefined) return
      try {
        const before = RealDisk.open(join(mounted.folder, 'a1'))
        const { log } = openLog(before)
        log.append([entry('one'), entry('two')])
        do log.prepare()
        while (log.isPreparing)
        log.close()
        before.close()
        shell(mounted.folder, `${how} a1/ a2; sync -f .`)
        const files = before.list('log').map((name) => join(mounted.folder, 'a2/log', name))
        assert.equal(files.length, 2)
        assert.deepEqual(
          files.map((path) => usesOwnBlocks(path)),
          [false, false],
        )
        const after = RealDisk.open(join(mounted.folder, 'a2'))
        const copied = openLog(after)
        assert.deepEqual(copied.entries, ['one', 'two'])
        assert.deepEqual(
          files.map((path) => usesOwnBlocks(path)),
          [true, true],
        )
        copied.log.append([entry('three')])
        copied.log.close()
        assert.deepEqual(openLog(after).entries, ['one', 'two', 'three'])
        after.close()
      } finally {
        mounted.remove()
      }
    })
  }
})

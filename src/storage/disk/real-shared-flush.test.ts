import assert from 'node:assert/strict'
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { alignedBuffer, DISK_ALIGNMENT } from './aligned.ts'
import { RealDisk } from './real-disk.ts'
import { SharedFlush, type SharingFile } from './real-shared-flush.ts'

const page = (fill: number, pages = 1): Uint8Array => alignedBuffer(pages * DISK_ALIGNMENT).fill(fill)

/** A file that records its calls. */
class Witness implements SharingFile {
  readonly alone: [offset: number, first: number | undefined][] = []
  losses = 0
  flushes = 0
  isCovered = true

  isCoveredByOthers(): boolean {
    return this.isCovered
  }

  flushAlone(): void {
    this.flushes++
  }

  writeAlone(offset: number, bytes: Uint8Array): void {
    this.alone.push([offset, bytes[0]])
  }

  lost(): unknown {
    this.losses++
    return new Error('it is lost')
  }
}

describe('one flush for the logs of several nodes', () => {
  let root = ''
  const flush = new SharedFlush()
  before(() => {
    root = mkdtempSync(join(tmpdir(), 'borealis-flush-'))
  })
  after(() => {
    flush.close()
    rmSync(root, { recursive: true })
  })

  it('writes all of them, even if their buffers are reused', () => {
    const disks = ['a', 'b', 'c'].map((name) => RealDisk.open(join(root, name), flush))
    const logs = disks.map((disk) => disk.create('log'))
    for (const log of logs) log.allocate(1 << 20)
    const buffer = alignedBuffer(1 << 20)
    for (let round = 0; round < 50; round++) {
      const pages = 1 + (round % 20)
      flush.together(() => {
        for (const [i, log] of logs.entries())
          log.writeDurable(round * DISK_ALIGNMENT, buffer.subarray(0, pages * DISK_ALIGNMENT).fill(round + 64 * i))
        buffer.fill(255)
      })
    }
    for (const log of logs) log.close()
    for (const [i, disk] of disks.entries()) {
      const bytes = readFileSync(join(disk.folder, 'log'))
      for (let round = 0; round < 50; round++) assert.equal(bytes[round * DISK_ALIGNMENT], round + 64 * i)
      disk.close()
    }
  })

  it('preserves the order of operations of a disk', () => {
    const disks = ['d', 'e'].map((name) => RealDisk.open(join(root, name), flush))
    const logs = disks.map((disk) => disk.create('log'))
    flush.together(() => {
      for (const log of logs) log.writeDurable(0, page(1))
      for (const log of logs) assert.equal(log.read(0, 1)[0], 1)
      for (const log of logs) log.writeDurable(0, page(2))
      for (const log of logs) log.writeDurable(0, page(3))
      disks[0]?.rename('log', 'renamed')
      assert.equal(readFileSync(join(root, 'd', 'renamed'))[0], 3)
    })
    assert.equal(readFileSync(join(root, 'e', 'log'))[0], 3)
    for (const log of logs) log.close()
    for (const disk of disks) disk.close()
  })

  it('is not used on file systems where it might not cover all files', {
    skip: !existsSync('/dev/shm') && 'there is no /dev/shm',
  }, () => {
    assert.equal(flush.covers('/dev/shm'), false)
    assert.equal(flush.covers('/proc'), false)
  })

  it('lets files write what the kernel refuses to write together', () => {
    const files = [new Witness(), new Witness()]
    flush.together(() => {
      for (const [i, file] of files.entries()) assert(flush.take(file, 1_000_000, 4096 * i, page(7 + i)))
    })
    assert.deepEqual(
      files.map(({ alone }) => alone),
      [[[0, 7]], [[4096, 8]]],
    )
  })

  it('flushes files separately if their blocks have changed', () => {
    const fd = openSync(join(root, 'flushed'), 'w+')
    const files = [new Witness(), new Witness(), new Witness()] as const
    files[2].isCovered = false
    flush.together(() => {
      for (const [i, file] of files.entries()) assert(flush.take(file, fd, DISK_ALIGNMENT * i, page(1)))
    })
    closeSync(fd)
    assert.deepEqual(
      files.map(({ flushes, alone }) => [flushes, alone.length]),
      [
        [0, 0],
        [0, 0],
        [1, 0],
      ],
    )
  })

  it('reports a failed flush for every file', () => {
    // Accepts all writes, but cannot be flushed.
    const fd = openSync('/dev/null', 'r+')
    const files = [new Witness(), new Witness()]
    const write = () => flush.together(() => assert(files.every((file) => flush.take(file, fd, 0, page(1)))))
    assert.throws(write, /it is lost/)
    closeSync(fd)
    assert.deepEqual(
      files.map(({ losses }) => losses),
      [1, 1],
    )
  })
})

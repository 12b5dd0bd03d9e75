// e2e: always
/** While writes cannot complete, as without a quorum, the server holds a limited number of bytes, and reads continue. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import { describe, it } from 'node:test'
import type { Eventual } from '../../../src/filesystem/interface/eventual.ts'
import { type Ino, ROOT_INO } from '../../../src/filesystem/interface/file-operations.ts'
import { FsError } from '../../../src/filesystem/interface/fs-error.ts'
import { mountFiles } from '../../../src/fuse/fuse-mount.ts'
import { HeldPages } from '../../../src/fuse/held-pages.ts'
import { InitFlag } from '../../../src/fuse/kernel-abi.ts'
import { Request } from '../../../src/fuse/request.ts'
import { Place, runProgram, whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { MemoryFiles } from '../../support/filesystem/memory-files.ts'
import { pause, until } from '../../support/harness/waiting.ts'

const WRITERS = 100
const MIB = 1 << 20
/** The writes in `HELD_BYTES_MAX`, and the one that exceeds it. */
const HELD_MAX = 65

/** Files whose writes wait for `releaseWrites`. */
class StuckFiles extends MemoryFiles {
  held = 0
  heldMost = 0
  readonly #gate = Promise.withResolvers<void>()

  override write(file: Ino, offset: number, bytes: Uint8Array): Eventual<number> {
    this.held++
    this.heldMost = Math.max(this.heldMost, this.held)
    return this.#gate.promise.then(() => {
      this.held--
      return super.write(file, offset, bytes)
    })
  }

  releaseWrites(): void {
    this.#gate.resolve()
  }
}

describe('waiting writes', { skip: whyNoMount() ?? false }, () => {
  it('use a limited amount of memory, and are all completed later', async () => {
    using place = new Place()
    const files = new StuckFiles()
    const mount = await mountFiles(place.path, files)
    try {
      const each = `dd if=/dev/zero of=${place.path}/f$i bs=${MIB} count=1 2>/dev/null &`
      const writers = runProgram('sh', ['-c', `for i in $(seq ${WRITERS}); do ${each} done; wait`])
      await until('the server accepts no more writes', () => files.held >= HELD_MAX - 1)
      await pause(200)
      assert(files.heldMost <= HELD_MAX, `${files.heldMost} writes of a mebibyte were held`)
      files.releaseWrites()
      assert.equal((await writers).status, 0)
      const { output } = await runProgram('sh', ['-c', `cat ${place.path}/f* | wc -c`])
      assert.equal(Number(output), WRITERS * MIB)
    } finally {
      await mount.unmount()
    }
  })
})

const PAGE_BYTES = 8192

/** Files of pages, whose changes wait between `stop` and `resume`. */
class PageFiles extends MemoryFiles {
  isFull = false
  waitingBytes = 0
  #gate: PromiseWithResolvers<void> | undefined

  pageBytesOf = (): number => PAGE_BYTES

  stop(): void {
    this.#gate = Promise.withResolvers()
  }

  resume(): void {
    this.#gate?.resolve()
    this.#gate = undefined
  }

  override write(file: Ino, offset: number, bytes: Uint8Array): Eventual<number> {
    if (this.#gate === undefined) return super.write(file, offset, bytes)
    this.waitingBytes += bytes.length
    return this.#gate.promise.then(() => super.write(file, offset, bytes))
  }

  override setattr(...args: Parameters<MemoryFiles['setattr']>) {
    return (this.#gate?.promise.then(() => super.setattr(...args)) ?? super.setattr(...args)) as never
  }

  add(name: string, content: Uint8Array = new Uint8Array(0)): Ino {
    const { ino } = this.create(ROOT_INO, name, 0o666, { uid: 0, gid: 0 })
    void this.write(ino, 0, content)
    return ino
  }

  mountAt(path: string) {
    const onLost = (error: unknown): never => assert.fail(error as Error)
    const check = (): void => {
      if (this.isFull) throw new FsError('ENOSPC', 'full')
    }
    return mountFiles(path, this, {
      cachesPages: true,
      heldPages: new HeldPages({ files: this, isWhole: () => true, onLost }),
      writeLimit: { appliesTo: () => true, isActive: () => this.isFull, check },
    })
  }
}

/** Writes as an engine does: the kernel never writes through for a process with CAP_FSETID. */
function writeZeros({ path }: Place, file: string, mebibytes: number) {
  const dd = ['dd', 'if=/dev/zero', `of=${file}`, 'bs=1M', `count=${mebibytes}`, 'conv=notrunc']
  return runProgram('setpriv', ['--bounding-set', '-fsetid', '--', ...dd], { cwd: path })
}

describe('a mount that writes back', { skip: whyNoMount() ?? false }, () => {
  const succeeds = async (script: string, cwd: string): Promise<void> => {
    const { status, output } = await runProgram('sh', ['-c', script], { cwd })
    assert.equal(status, 0, output)
  }

  it('serves uncached reads and closes files while write-backs wait, and stores them later', async () => {
    using place = new Place()
    const files = new PageFiles()
    const content = randomBytes(2 * MIB)
    writeFileSync(place.beside('content'), content)
    files.add('other', content)
    // Each is a background request of its own.
    const tables = Array.from({ length: 100 }, (_, i) => files.add(`t${i}`))
    const large = files.add('large')
    const mount = await files.mountAt(place.path)
    try {
      files.stop()
      const each = `dd if=../content of=t$i bs=${PAGE_BYTES} count=2 conv=notrunc status=none &`
      let areClosed = false
      const writers = succeeds(`for i in $(seq 0 99); do ${each} done; wait`, place.path).then(() => (areClosed = true))
      await until('the background requests are used up', () => files.waitingBytes >= 64 * 2 * PAGE_BYTES)
      const endless = writeZeros(place, 'large', 400)
      let hasRead = false
      const reader = succeeds('cmp other ../content', place.path).then(() => (hasRead = true))
      await until('a file is read, and the others are closed', () => hasRead && areClosed, 30_000)
      await Promise.all([reader, writers])

      await succeeds(`dd if=t7 iflag=nocache count=0 status=none && cmp -n ${2 * PAGE_BYTES} t7 ../content`, place.path)
      assert.equal(files.getattr(tables[7]!).size, 0)
      await until('no more writes arrive', async () => {
        const { waitingBytes } = files
        await pause(500)
        return files.waitingBytes === waitingBytes
      })
      // The kernel's share of dirty pages for this mount is about 0.2 % of the memory.
      assert(files.waitingBytes < 100 * MIB + totalmem() / 250, `${files.waitingBytes} bytes were accepted`)

      files.resume()
      assert.equal((await endless).status, 0)
      await mount.server.sync()
      assert.equal(files.getattr(large).size, 400 * MIB)
      for (const table of tables) {
        const stored = new Uint8Array(3 * PAGE_BYTES)
        assert.deepEqual(
          stored.subarray(0, files.read(table, 0, stored)),
          new Uint8Array(content.subarray(0, 2 * PAGE_BYTES)),
        )
      }
    } finally {
      files.resume()
      await mount.unmount()
    }
  })

  it('refuses writes to a full disk on a kernel without HANDLE_KILLPRIV_V2, such as Linux 5.10', async (t) => {
    using place = new Place()
    const offered = Object.getOwnPropertyDescriptor(Request.prototype, 'initFlags')!.get!
    t.mock.getter(Request.prototype, 'initFlags', function (this: Request) {
      return offered.call(this) & ~InitFlag.HANDLE_KILLPRIV_V2
    })
    const files = new PageFiles()
    const table = files.add('table')
    files.isFull = true
    const mount = await files.mountAt(place.path)
    try {
      const { output } = await writeZeros(place, 'table', 1)
      assert.match(output, /No space left on device/)
      assert.equal(files.getattr(table).size, 0)
    } finally {
      await mount.unmount()
    }
  })
})

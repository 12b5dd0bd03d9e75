import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { dropFromPageCache } from '../../../test/support/filesystem/page-cache.ts'
import { pause, until } from '../../../test/support/harness/waiting.ts'
import { blockNumber } from '../../protocol/lsn.ts'
import { diskCacheBytes } from '../../system/process/disk-cache-size.ts'
import { LocalCacheFile } from './cache-file.ts'
import { ReadCache } from './read-cache.ts'

const BLOCK_BYTES = 8192
const MEMORY_BYTES = 16 * BLOCK_BYTES
const contentOf = (block: number) => Buffer.alloc(BLOCK_BYTES, `secret ${block};`)

async function openCache(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'disk-cache-'))
  const path = join(folder, 'scratch', 'cache')
  mkdirSync(join(folder, 'scratch'))
  writeFileSync(path, 'left by a killed file server')
  const [errors, disk] = [[] as unknown[], { freeBytes: 2 ** 40, instances: 1 }]
  const served = { folder, cacheBytes: MEMORY_BYTES, onError: (what: string) => errors.push(what) }
  const file = new LocalCacheFile(served, async () => disk)
  t.after(() => file.close().finally(() => rmSync(folder, { recursive: true })))
  await until('the old file is deleted', () => file.bytesMax > 0 && !existsSync(path))
  let fetched = 0
  const fetch: ConstructorParameters<typeof ReadCache>[2] = async (first, _count, take) => {
    fetched++
    await pause(0)
    take(contentOf(first), 0)
  }
  const cache = new ReadCache(BLOCK_BYTES, MEMORY_BYTES, fetch, undefined, file)
  /** Checks the first blocks. @returns how many came from storage */
  async function read(count: number): Promise<number> {
    fetched = 0
    for (let i = 0; i < count; i++) assert(await cache.read(blockNumber(i), (bytes) => contentOf(i).equals(bytes)))
    return fetched
  }
  return { folder, path, file, disk, errors, read }
}

it('the disk cache serves evicted blocks, has no plaintext, and ends with its file server', async (t) => {
  const { folder, path, file, errors, read } = await openCache(t)
  assert.deepEqual([await read(200), await read(200)], [200, 0])
  await until('full batches are written', () => existsSync(path) && statSync(path).size === 192 * BLOCK_BYTES)
  await dropFromPageCache(folder)
  assert.equal(await read(200), 0)
  assert(!readFileSync(path).includes('secret'))
  await file.close()
  assert.deepEqual([existsSync(path), errors], [false, []])
})

it('the disk cache stays within its size, ignores damaged blocks, and gives way when space is short', async (t) => {
  const { path, disk, read } = await openCache(t)
  await read(200)
  await until('full batches are written', () => existsSync(path) && statSync(path).size === 160 * BLOCK_BYTES)
  writeFileSync(path, readFileSync(path).reverse())
  assert((await read(200)) > 100)
  await read(600)
  assert.equal(statSync(path).size, diskCacheBytes(MEMORY_BYTES))
  disk.freeBytes = 5 * 2 ** 30
  await until('the file is empty', () => statSync(path).size === 0)
  assert((await read(600)) >= 600 - 16)
})

it('reads continue if the disk cache cannot be created, which is logged once', async (t) => {
  const { folder, errors, read } = await openCache(t)
  rmSync(join(folder, 'scratch'), { recursive: true })
  await read(200)
  await read(200)
  assert.equal(errors.length, 1)
})

it('an unused disk cache follows the free space', async (t) => {
  const { file, disk } = await openCache(t)
  disk.freeBytes = 0
  await until('it has no space', () => file.bytesMax === 0)
})

it('the disk cache works beside that of a reader that is being promoted', async (t) => {
  const { path, errors, read } = await openCache(t)
  writeFileSync(path, "the reader's cache")
  assert.deepEqual([await read(200), await read(200), errors], [200, 0, []])
})

it('BOREALIS_DISK_CACHE limits the size, and refuses other values', () => {
  assert.deepEqual(
    ['', '0', '2MiB', '1TiB'].map((text) => diskCacheBytes(1 << 20, text) >> 20),
    [16, 0, 2, 16],
  )
  assert.throws(() => diskCacheBytes(1, 'on'), /must be 0 or a size/)
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDevice } from '../../../test/support/filesystem/memory-device.ts'
import { FileSystem } from '../file-system.ts'
import { type Ino, ROOT_INO } from '../interface/file-operations.ts'
import { readBytes } from '../read-bytes.ts'

const BLOCK_BYTES = 8192
const FILE_BLOCKS = 400

/** Records the blocks that are requested ahead. */
class ExpectingDevice extends MemoryDevice {
  readonly expected: number[] = []
  loadForDeltas = () => undefined
  prefetch(first: number, count: number): void {
    for (let i = 0; i < count; i++) this.expected.push(first + i)
  }
}

async function setUp() {
  const device = new ExpectingDevice(BLOCK_BYTES)
  const now = () => ({ seconds: 1, nanoseconds: 0 })
  await FileSystem.format(device, { now })
  const system = await FileSystem.attach(device, { now })
  const file: Ino = (await system.create(ROOT_INO, 'table', 0o600, { uid: 0, gid: 0 })).ino
  // Written at once, so that the file is contiguous and block numbers differ from file positions by a constant.
  await system.fallocate(file, 'allocate', 0, FILE_BLOCKS * BLOCK_BYTES)
  const marked = Buffer.alloc(BLOCK_BYTES, 'first block')
  await system.write(file, 0, marked)
  const first = [...device.blocks].find(([, bytes]) => marked.equals(bytes))?.[0] ?? -1
  /** The blocks that are requested ahead when [from, from + count) are read. */
  const read = async (from: number, count: number): Promise<number[]> => {
    await readBytes(system, file, from * BLOCK_BYTES, count * BLOCK_BYTES)
    return device.expected.splice(0).map((block) => block - first)
  }
  const update = async (block: number): Promise<number[]> => {
    await system.write(file, block * BLOCK_BYTES, marked, undefined, true)
    return device.expected.splice(0).map((each) => each - first)
  }
  return { read, update }
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i)

describe('read-ahead', () => {
  it('requests the previous versions of pages that a checkpoint writes one by one', async () => {
    const { update } = await setUp()
    await update(FILE_BLOCKS - 1)
    for (let block = 0; block < 14; block += 2) assert.deepEqual(await update(block), [])
    assert.deepEqual(await update(14), range(15, 79))
  })

  it('requests the next blocks of a sequential scan once each, up to the end of the file', async () => {
    const { read } = await setUp()
    const ahead: number[] = []
    for (let block = 0; block < FILE_BLOCKS; block += 16) {
      const now = await read(block, 16)
      assert.ok(now.every((each) => each >= block + 16 && each < block + 16 + 64))
      ahead.push(...now)
    }
    assert.deepEqual(ahead, range(32, FILE_BLOCKS))
  })

  it('follows a scan between many random reads of its file', async () => {
    const { read } = await setUp()
    const ahead: number[] = []
    for (let block = 0; block < 96; block += 16) {
      ahead.push(...(await read(block, 16)))
      for (let i = 0; i < 20; i++) await read(FILE_BLOCKS - 1 - 7 * i, 1)
    }
    assert.deepEqual(ahead, range(32, 160))
  })

  it('follows several scans of a file, which may skip blocks', async () => {
    const { read } = await setUp()
    for (let i = 0; i < 4; i++) {
      await read(i * 5, 3)
      await read(200 + i * 16, 16)
    }
    assert.ok((await read(20, 3)).length + (await read(60, 3)).length === 0, 'enough blocks are already requested')
    assert.deepEqual(await read(264, 16), [], 'also for the second scan')
    assert.deepEqual((await read(280, 16)).slice(0, 2), [328, 329])
  })

  it('does not start for random reads', async () => {
    const { read } = await setUp()
    for (let i = 0; i < 100; i++) assert.deepEqual(await read((i * 37) % FILE_BLOCKS, 1), [])
  })
})

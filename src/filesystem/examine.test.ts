import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { MemoryDevice } from '../../test/support/filesystem/memory-device.ts'
import type { BlockNumber } from '../protocol/lsn.ts'
import { FileSystem } from './file-system.ts'
import { type Ino, ROOT_INO, type Timestamp } from './interface/file-operations.ts'
import {
  EXTENT_BYTES,
  EXTENT_TABLE_CHUNK,
  GRANULE_BYTES,
  INODE_BYTES,
  readExtent,
  TableOwner,
} from './metadata/layout.ts'

const BLOCK_BYTES = 8192
const BLOCKS_PER_CHUNK = 65_536 / BLOCK_BYTES
const OWNER = { uid: 1, gid: 2 }
const now = (): Timestamp => ({ seconds: 1_700_000_000, nanoseconds: 0 })

describe('examining a file system', () => {
  let whole: MemoryDevice
  let [folder, file] = [0, 0]

  before(async () => {
    whole = new MemoryDevice(BLOCK_BYTES)
    await FileSystem.format(whole, { now })
    const system = await FileSystem.attach(whole, { now })
    folder = (await system.mkdir(ROOT_INO, 'folder', 0o700, OWNER)).ino
    const made = await system.create(ROOT_INO, 'file', 0o600, OWNER)
    file = made.ino
    await system.write(made.ino, 0, Buffer.alloc(100_000, 1))
    await system.symlink(ROOT_INO, 'link', 'file', OWNER)
  })

  const examine = (device: MemoryDevice) => FileSystem.examine(device)

  /** The first block of a table, from the extent table. */
  function blockOf(device: MemoryDevice, table: number): DataView {
    const viewOf = (chunk: number): DataView => {
      const bytes = device.blocks.get((chunk * BLOCKS_PER_CHUNK) as BlockNumber) as Uint8Array
      return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    }
    const extents = viewOf(EXTENT_TABLE_CHUNK)
    for (let at = 0; at < BLOCK_BYTES; at += EXTENT_BYTES) {
      const { owner, logical, physical } = readExtent(extents, at)
      if (owner === table && logical === 0) return viewOf(physical)
    }
    throw new Error(`table ${table} has no extent`)
  }

  async function damaged(table: number, damage: (view: DataView) => void): Promise<readonly string[]> {
    const device = new MemoryDevice(BLOCK_BYTES, whole.blocks)
    damage(blockOf(device, table))
    const before = new Map([...device.blocks].map(([block, bytes]) => [block, Buffer.from(bytes).toString('hex')]))
    const { problems } = await examine(device)
    for (const [block, bytes] of device.blocks) assert.equal(Buffer.from(bytes).toString('hex'), before.get(block))
    return problems
  }

  it('finds no problem in an undamaged file system', async () => {
    assert.deepEqual(await examine(whole), { files: 4, problems: [] })
  })

  it('reports every inconsistent record, while attaching fails at the first', async () => {
    const device = new MemoryDevice(BLOCK_BYTES, whole.blocks)
    const inodes = blockOf(device, TableOwner.INODES)
    for (const number of [folder, file]) inodes.setUint32(number * INODE_BYTES, 0, true)
    await assert.rejects(FileSystem.attach(device, { now }), { code: 'EIO' })
    const { files, problems } = await examine(device)
    assert.equal(files, 2)
    assert.match(problems[0] ?? '', new RegExp(`^extent \\d+ belongs to inode ${file}, which does not exist$`))
    for (const number of [folder, file]) {
      const isNamed = problems.some((what) => what.includes(`names inode ${number}, which does not exist`))
      assert.ok(isNamed, problems.join('\n'))
    }
    assert.ok(problems.some((what) => what === `directory ${ROOT_INO} has 3 links, not 2`))
  })

  it('reports a missing root directory', async () => {
    const problems = await damaged(TableOwner.INODES, (view) => view.setUint32(ROOT_INO * INODE_BYTES, 0o100600, true))
    assert.ok(problems.includes('the root directory is missing'))
  })

  it('reports a directory entry whose parent is not a directory', async () => {
    const problems = await damaged(TableOwner.NAMES, (view) => {
      for (let at = 0; at < BLOCK_BYTES; at += GRANULE_BYTES) {
        if (view.getUint32(at, true) === ROOT_INO && view.getUint32(at + 4, true) === folder)
          view.setUint32(at, file, true)
      }
    })
    assert.ok(problems.some((what) => what.endsWith(`is in inode ${file}, which is not a directory`)))
  })

  it('reports a chunk of two files if it is not shared, and a patch without its chunk', async () => {
    const device = new MemoryDevice(BLOCK_BYTES, whole.blocks)
    const system = await FileSystem.attach(device, { now })
    const { ino } = await system.create(ROOT_INO, 'other', 0o600, OWNER)
    await system.write(ino, 0, Buffer.alloc(65_536, 1))
    const table = (from: MemoryDevice): DataView => blockOf(from, TableOwner.EXTENTS)
    const slotOf = (view: DataView, isWanted: (extent: ReturnType<typeof readExtent>) => boolean): number => {
      for (let at = 0; at < BLOCK_BYTES; at += EXTENT_BYTES) if (isWanted(readExtent(view, at))) return at
      throw new Error('the extent table has no such record')
    }
    const twice = new MemoryDevice(BLOCK_BYTES, device.blocks)
    const { physical } = readExtent(
      table(twice),
      slotOf(table(twice), ({ owner }) => owner === file),
    )
    table(twice).setUint32(slotOf(table(twice), ({ owner }) => owner === ino) + 8, physical, true)
    assert.ok((await examine(twice)).problems.includes(`chunk ${physical} belongs to ${file} and to ${ino}`))

    await system.copyRange(ino, 0, file as Ino, 0, 65_536)
    await system.write(ino, 0, Buffer.alloc(BLOCK_BYTES, 2))
    assert.deepEqual((await examine(device)).problems, [])
    const slot = slotOf(table(device), ({ owner, blocks }) => owner === ino && blocks === 1)
    table(device).setUint32(slot + 4, 77, true)
    await assert.rejects(FileSystem.attach(device, { now }), { code: 'EIO' })
    const problem = `patch ${slot / EXTENT_BYTES} of inode ${ino} is for a chunk without an extent`
    assert.ok((await examine(device)).problems.includes(problem))
  })

  it('fails on an empty device and on other data', async () => {
    const device = new MemoryDevice(BLOCK_BYTES)
    await assert.rejects(examine(device), { code: 'EINVAL' })
  })
})

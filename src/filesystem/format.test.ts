/**
 * The format on disk. The current code must read an image of each version, and write the same bytes. For an intended change of
 * the format, add a version, continue to read the old ones, and add an image.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { MemoryDevice } from '../../test/support/filesystem/memory-device.ts'
import type { BlockNumber } from '../protocol/lsn.ts'
import { FileSystem } from './file-system.ts'
import { FileType, ROOT_INO, type Timestamp } from './interface/file-operations.ts'
import { readBytes } from './read-bytes.ts'

const imageOf = (version: number): Buffer =>
  gunzipSync(readFileSync(new URL(`../../test/fixtures/file-system-v${version}.bin`, import.meta.url)))
const BLOCK_BYTES = 8192
const OWNER = { uid: 1000, gid: 2000 }

/** Creates a file system with all kinds of content. */
async function build(): Promise<MemoryDevice> {
  const now = (): Timestamp => ({ seconds: 1_700_000_000, nanoseconds: 123_456_789 })
  const device = new MemoryDevice(BLOCK_BYTES)
  await FileSystem.format(device, { now, capacityBytes: 2 ** 40, mode: 0o700, owner: OWNER })
  const system = await FileSystem.attach(device, { now })
  const { ino: folder } = await system.mkdir(ROOT_INO, 'base', 0o750, OWNER)
  const { ino: file } = await system.create(folder, '16384', 0o600, OWNER)
  await system.write(file, 0, Buffer.alloc(100_000, 'content '))
  await system.write(file, 2 ** 41, Buffer.from('far'))
  await system.fallocate(file, 'punch-hole', 65_536, 20_000)
  await system.setattr(file, { atime: { seconds: -5, nanoseconds: 1 }, mtime: { seconds: 2 ** 33, nanoseconds: 2 } })
  await system.link(file, ROOT_INO, '\xe9'.repeat(255))
  await system.symlink(ROOT_INO, 'pg_wal', `/elsewhere/${'x'.repeat(300)}`, OWNER)
  await system.mknod(ROOT_INO, 'fifo', FileType.FIFO | 0o620, OWNER)
  await system.mknod(ROOT_INO, 'device', FileType.BLOCK | 0o600, OWNER, 0x801)
  await system.unlink(ROOT_INO, 'fifo')
  await system.mkdir(ROOT_INO, 'again', 0o700, OWNER)
  const { ino: orphan } = await system.create(ROOT_INO, 'orphan', 0o600, OWNER)
  await system.write(orphan, 0, Buffer.alloc(10, 1))
  await system.unlink(ROOT_INO, 'orphan')
  return device
}

/** Creates a file of 20 blocks and a copy, and changes a page of each: they share chunks, and have patches. */
async function buildShared(): Promise<MemoryDevice> {
  const now = (): Timestamp => ({ seconds: 1_700_000_000, nanoseconds: 123_456_789 })
  const device = new MemoryDevice(BLOCK_BYTES)
  await FileSystem.format(device, { now, capacityBytes: 2 ** 40 })
  const system = await FileSystem.attach(device, { now })
  const [{ ino: source }, { ino: copy }] = [
    await system.create(ROOT_INO, 'source', 0o600, OWNER),
    await system.create(ROOT_INO, 'copy', 0o600, OWNER),
  ]
  await system.write(source, 0, Buffer.alloc(20 * BLOCK_BYTES, 'content '))
  assert.equal(await system.copyRange(source, 0, copy, 0, 20 * BLOCK_BYTES), 20 * BLOCK_BYTES)
  await system.write(source, 3 * BLOCK_BYTES, Buffer.alloc(BLOCK_BYTES, 'new source '))
  await system.write(copy, 9 * BLOCK_BYTES, Buffer.alloc(BLOCK_BYTES, 'new copy '))
  return device
}

/** Serialises the blocks in order: 8 bytes for the number, then the block. The image is compressed with gzip. */
function pack(device: MemoryDevice): Buffer {
  const parts = [...device.blocks].sort(([a], [b]) => a - b)
  const numbered = parts.map(([block, bytes]) => {
    const number = Buffer.alloc(8)
    number.writeBigUInt64LE(BigInt(block))
    return Buffer.concat([number, bytes])
  })
  return Buffer.concat(numbered)
}

function unpack(bytes: Buffer): MemoryDevice {
  const blocks = new Map<BlockNumber, Uint8Array>()
  for (let at = 0; at < bytes.length; at += 8 + BLOCK_BYTES) {
    blocks.set(Number(bytes.readBigUInt64LE(at)) as BlockNumber, bytes.subarray(at + 8, at + 8 + BLOCK_BYTES))
  }
  return new MemoryDevice(BLOCK_BYTES, blocks)
}

describe('format 1', () => {
  const now = (): Timestamp => ({ seconds: 1_800_000_000, nanoseconds: 0 })
  const image = imageOf(1)

  it('is read from a stored device', async () => {
    const system = await FileSystem.attach(unpack(image), { now })
    assert.deepEqual(system.check(), [])
    const entries = system.readdir(ROOT_INO, 0, 100)
    assert.deepEqual(
      entries.map(({ name, cookie, type }) => [name, cookie, type]),
      [
        ['.', 1, FileType.DIRECTORY],
        ['..', 2, FileType.DIRECTORY],
        ['base', 3, FileType.DIRECTORY],
        ['\xe9'.repeat(255), 4, FileType.REGULAR],
        ['pg_wal', 5, FileType.SYMLINK],
        ['device', 7, FileType.BLOCK],
        ['again', 8, FileType.DIRECTORY],
      ],
    )
    const base = system.lookup(ROOT_INO, 'base')
    const file = system.lookup(base.ino, '16384')
    assert.deepEqual(file, {
      ino: file.ino,
      generation: 1,
      mode: 0o100600,
      links: 2,
      uid: 1000,
      gid: 2000,
      size: 2 ** 41 + 3,
      blocks: 3 * 128,
      rdev: 0,
      atime: { seconds: -5, nanoseconds: 1 },
      mtime: { seconds: 2 ** 33, nanoseconds: 2 },
      ctime: { seconds: 1_700_000_000, nanoseconds: 123_456_789 },
    })
    assert.equal(system.lookup(ROOT_INO, '\xe9'.repeat(255)).ino, file.ino)
    const expected = Buffer.alloc(100_000, 'content ').fill(0, 65_536, 85_536)
    assert.ok(expected.equals(await readBytes(system, file.ino, 0, 100_000)))
    assert.equal(Buffer.from(await readBytes(system, file.ino, 2 ** 41, 9)).toString(), 'far')
    assert.equal(system.readlink(system.lookup(ROOT_INO, 'pg_wal').ino), `/elsewhere/${'x'.repeat(300)}`)
    assert.equal(system.lookup(ROOT_INO, 'device').rdev, 0x801)
    assert.equal(system.lookup(ROOT_INO, 'again').generation, 2)
    // The orphan was removed.
    assert.equal(system.statfs().files - system.statfs().filesFree, 6)
  })

  it('is written with the same bytes', async () => {
    assert.ok(image.equals(pack(await build())))
  })
})

describe('format 2', () => {
  const now = (): Timestamp => ({ seconds: 1_800_000_000, nanoseconds: 0 })
  const versionOf = (device: MemoryDevice): number =>
    Buffer.from(device.blocks.get(0 as BlockNumber) ?? []).readUInt32LE(8)

  it('is read from a stored device', async () => {
    const system = await FileSystem.attach(unpack(imageOf(2)), { now })
    assert.deepEqual(system.check(), [])
    for (const [name, page] of [
      ['source', 3],
      ['copy', 9],
    ] as const) {
      const expected = Buffer.alloc(20 * BLOCK_BYTES, 'content ')
      Buffer.alloc(BLOCK_BYTES, `new ${name} `).copy(expected, page * BLOCK_BYTES)
      assert.ok(expected.equals(await readBytes(system, system.lookup(ROOT_INO, name).ino, 0, 21 * BLOCK_BYTES)), name)
    }
  })

  it('is written with the same bytes', async () => {
    assert.ok(imageOf(2).equals(pack(await buildShared())))
  })

  it('is only used once files share chunks, so that earlier programs refuse no other file system', async () => {
    assert.equal(versionOf(await build()), 1)
    assert.equal(versionOf(await buildShared()), 2)
  })
})

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Random } from '../../../../sim/random.ts'
import { MemoryDevice } from '../../../../test/support/filesystem/memory-device.ts'
import type { PromotionPlan } from '../../../engine/interface/promotion-plan.ts'
import { FileSystem } from '../../../filesystem/file-system.ts'
import { ROOT_INO } from '../../../filesystem/interface/file-operations.ts'
import { readBytes } from '../../../filesystem/read-bytes.ts'
import { localClock as now } from '../../files/local-clock.ts'
import { DATA_FOLDER } from '../../resources/instance-folder.ts'
import { carryOver } from './carry-over.ts'
import { FirstCheckpoint } from './first-checkpoint.ts'
import { NodeMap } from './node-map.ts'
import { PromotedFiles } from './promoted-files.ts'

const PAGE_BYTES = 8192
const OWNER = { uid: 0, gid: 0 }

/** Creates a table whose pages are filled with their versions. */
async function withTable(versions: readonly number[], name = 'table') {
  const device = new MemoryDevice(PAGE_BYTES)
  await FileSystem.format(device, { now })
  const files = await FileSystem.attach(device, { now })
  const data = await files.mkdir(ROOT_INO, DATA_FOLDER, 0o700, OWNER)
  const { ino } = await files.create(data.ino, name, 0o600, OWNER)
  await files.write(ino, 0, Buffer.concat(versions.map((version) => Buffer.alloc(PAGE_BYTES, version))))
  return { files, ino, folder: data.ino }
}

type Table = Awaited<ReturnType<typeof withTable>>

const promote = (
  reader: Table,
  volume: Table,
  plan: Partial<PromotionPlan> = {},
  isWritten = true,
  nodes = new NodeMap(),
) =>
  carryOver({
    reader: { files: reader.files, isWritten: () => isWritten },
    volume: volume.files,
    nodes,
    pageBytesOf: () => PAGE_BYTES,
    plan: {
      position: '',
      controlFile: 'control',
      checkpointSeconds: 0,
      originOf: () => 'pages',
      isContinuation: (path) => path.includes('.'),
      isMirrored: () => true,
      changedPages: async (_, bytes) => [0, 1, 2].slice(0, bytes / PAGE_BYTES),
      mayReplace: () => true,
      replaces: (page, stored) => page[0]! >= stored[0]!,
      isNeededLog: () => false,
      storedControl: () => undefined,
      ...plan,
    },
  })

async function versionsAfter(ofReader: readonly number[], ofVolume: readonly number[]): Promise<number[]> {
  const volume = await withTable(ofVolume)
  for (const pages of (await promote(await withTable(ofReader), volume)).pages.values()) await pages.storeAll()
  const bytes = await readBytes(volume.files, volume.ino, 0, 4 * PAGE_BYTES)
  return [...bytes.filter((_, at) => at % PAGE_BYTES === 0)]
}

it("a promotion copies the reader's newer pages, and never makes a page of the volume older", async () => {
  assert.deepEqual(await versionsAfter([9, 5, 9], [7, 7]), [9, 7, 9])
})

it('a promotion completes a truncation, but keeps empty pages at the end of a table', async () => {
  assert.deepEqual(await versionsAfter([9], [7, 0, 7]), [9])
  assert.deepEqual(await versionsAfter([9], [7, 0, 0]), [9, 0, 0])
  for (const [name, version, stays] of [
    ['table.1', 0, true],
    ['table.1', 7, false],
    ['other', 0, false],
  ] as const) {
    const volume = await withTable([version], name)
    await promote(await withTable([9]), volume)
    assert.equal(volume.files.find(volume.folder, name) !== undefined, stays, name)
  }
})

it("a promotion keeps the reader's map if the writer has written its own since the checkpoint", async () => {
  for (const [ageSeconds, expected] of [
    [60, ['table']],
    [-60, []],
  ] as const) {
    const plan = { originOf: () => 'checkpoint' as const, checkpointSeconds: now().seconds - ageSeconds }
    const { deferred } = await promote(await withTable([3]), await withTable([1]), plan, false)
    assert.deepEqual([...deferred.keys()], expected)
  }
})

it("a promoted engine sees the reader's pages and its own changes, however they interleave with the copy", async () => {
  const PAGES = 80
  for (let seed = 0; seed < 30; seed++) {
    const random = new Random(seed)
    const expected = Array.from({ length: PAGES }, () => 9)
    const [reader, volume] = [await withTable(expected), await withTable(expected.map(() => 7))]
    for (const { files, folder } of [reader, volume])
      for (const name of ['control', 'log']) await files.create(folder, name, 0o600, OWNER)
    const nodes = new NodeMap()
    const plan: Partial<PromotionPlan> = {
      originOf: (path) => (path === 'table' ? 'pages' : path === 'log' ? 'volume' : 'checkpoint'),
      changedPages: async () => [...Array(PAGES).keys()],
      // So that a late copy would show.
      replaces: () => true,
      isNeededLog: () => true,
    }
    const carried = await promote(reader, volume, plan, true, nodes)
    const files = new PromotedFiles(volume.files, nodes)
    const storedControl = (written: Buffer) => (written[0] === 2 ? 'checkpoint' : written)
    files.firstCheckpoint = new FirstCheckpoint(
      reader.files,
      volume.files,
      { controlFile: 'control', storedControl } as PromotionPlan,
      carried,
    )
    const writeControl = (value: number) =>
      files.write(files.lookup(reader.folder, 'control').ino, 0, Uint8Array.of(value))
    const versionsIn = async (...range: Parameters<typeof readBytes>) => [
      ...(await readBytes(...range)).filter((_, at) => at % PAGE_BYTES === 0),
    ]
    const promotedAt = random.below(30)
    for (let step = 0; step < 20; step++) {
      if (step === promotedAt) await writeControl(1)
      const page = random.below(expected.length - 1)
      const [offset, count] = [page * PAGE_BYTES, random.between(1, 2)]
      if (random.chance(0.1)) await files.setattr(reader.ino, { size: --expected.length * PAGE_BYTES })
      else if (random.chance(0.5))
        assert.deepEqual(
          await versionsIn(files, reader.ino, offset, count * PAGE_BYTES),
          expected.slice(page, page + count),
        )
      else {
        await files.write(reader.ino, offset, Buffer.alloc(count * PAGE_BYTES, 10 + step))
        expected.fill(10 + step, page, page + count)
      }
    }
    await writeControl(2)
    assert.deepEqual(await versionsIn(volume.files, volume.ino, 0, PAGES * PAGE_BYTES), expected, `seed ${seed}`)
  }
})

it('reads and writes of a promoted engine do not wait for the list of changed pages', async () => {
  const [reader, volume] = [await withTable([9, 9, 9]), await withTable([7, 7, 7])]
  const list = Promise.withResolvers<number[]>()
  const pages = (await promote(reader, volume, { changedPages: () => list.promise })).pages.get(reader.ino)!
  const versions = async () => [
    ...(await readBytes(volume.files, volume.ino, 0, 3 * PAGE_BYTES)).filter((_, at) => at % PAGE_BYTES === 0),
  ]
  const all = pages.storeAll()
  await pages.store(0, PAGE_BYTES)
  await pages.write(PAGE_BYTES, PAGE_BYTES, () =>
    volume.files.write(volume.ino, PAGE_BYTES, Buffer.alloc(PAGE_BYTES, 8)),
  )
  assert.deepEqual(await versions(), [9, 8, 7])
  list.resolve([0, 1, 2])
  await all
  assert.deepEqual(await versions(), [9, 8, 9])
})

it('deferred pages of a dropped table do not reach the next file', async () => {
  const volume = await withTable([7, 7])
  const { pages } = await promote(await withTable([9, 9]), volume)
  await volume.files.release(volume.ino)
  await volume.files.unlink(volume.folder, 'table')
  const next = await volume.files.create(volume.folder, 'next', 0o600, OWNER)
  for (const each of pages.values()) await each.storeAll()
  assert.equal(volume.files.getattr(next.ino).size, 0)
  assert.throws(() => volume.files.getattr(volume.ino), { code: 'ENOENT' })
})

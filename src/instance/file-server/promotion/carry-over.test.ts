import assert from 'node:assert/strict'
import { it } from 'node:test'
import { MemoryDevice } from '../../../../test/support/filesystem/memory-device.ts'
import type { PromotionPlan } from '../../../engine/interface/promotion-plan.ts'
import { FileSystem } from '../../../filesystem/file-system.ts'
import { ROOT_INO } from '../../../filesystem/interface/file-operations.ts'
import { readBytes } from '../../../filesystem/read-bytes.ts'
import { localClock as now } from '../../files/local-clock.ts'
import { DATA_FOLDER } from '../../resources/instance-folder.ts'
import { carryOver } from './carry-over.ts'
import { NodeMap } from './node-map.ts'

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

const promote = (reader: Table, volume: Table, plan: Partial<PromotionPlan> = {}, isWritten = true) =>
  carryOver({
    reader: { files: reader.files, isWritten: () => isWritten },
    volume: volume.files,
    nodes: new NodeMap(),
    pageBytesOf: () => PAGE_BYTES,
    plan: {
      position: '',
      controlFile: 'control',
      checkpointSeconds: 0,
      originOf: () => 'pages',
      isContinuation: (path) => path.includes('.'),
      isMirrored: () => true,
      changedPages: (_, bytes) => [0, 1, 2].slice(0, bytes / PAGE_BYTES),
      mayReplace: () => true,
      replaces: (page, stored) => page[0]! >= stored[0]!,
      isNeededLog: () => false,
      storedControl: () => undefined,
      ...plan,
    },
  })

async function versionsAfter(ofReader: readonly number[], ofVolume: readonly number[]): Promise<number[]> {
  const volume = await withTable(ofVolume)
  await promote(await withTable(ofReader), volume)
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

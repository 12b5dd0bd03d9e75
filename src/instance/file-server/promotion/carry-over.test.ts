import assert from 'node:assert/strict'
import { it } from 'node:test'
import { MemoryDevice } from '../../../../test/support/filesystem/memory-device.ts'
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
async function withTable(versions: readonly number[]) {
  const device = new MemoryDevice(PAGE_BYTES)
  await FileSystem.format(device, { now })
  const files = await FileSystem.attach(device, { now })
  const data = await files.mkdir(ROOT_INO, DATA_FOLDER, 0o700, OWNER)
  const { ino } = await files.create(data.ino, 'table', 0o600, OWNER)
  await files.write(ino, 0, Buffer.concat(versions.map((version) => Buffer.alloc(PAGE_BYTES, version))))
  return { files, ino }
}

it("a promotion copies the reader's newer pages, and never makes a page of the volume older", async () => {
  const [reader, volume] = [await withTable([9, 5, 9]), await withTable([7, 7])]
  await carryOver({
    reader: { files: reader.files, isWritten: () => true },
    volume: volume.files,
    nodes: new NodeMap(),
    pageBytesOf: () => PAGE_BYTES,
    plan: {
      position: '',
      controlFile: 'control',
      originOf: () => 'pages',
      isMirrored: () => true,
      changedPages: () => [0, 1, 2],
      mayReplace: () => true,
      replaces: (page, stored) => page[0]! >= stored[0]!,
      isNeededLog: () => false,
      storedControl: () => undefined,
    },
  })
  const bytes = await readBytes(volume.files, volume.ino, 0, 4 * PAGE_BYTES)
  assert.deepEqual([...bytes.filter((_, at) => at % PAGE_BYTES === 0)], [9, 7, 9])
})

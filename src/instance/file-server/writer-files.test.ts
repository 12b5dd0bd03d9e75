import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ENGINE_RULES } from '../../../test/support/fakes/engine-rules.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { LocalFleet } from '../../../test/support/storage/local-fleet.ts'
import { MemoryDisk } from '../../../test/support/storage/memory-disk.ts'
import { type Ino, ROOT_INO } from '../../filesystem/interface/file-operations.ts'
import { openWriter } from './writer-files.ts'

const PAGE = new Uint8Array(8192).fill(1)
const OWNER = { uid: 0, gid: 0 }

it('tables of a writer stop growing while its storage nodes are short of space, and grow again when they are not', async () => {
  // More than the next file of the hot log needs.
  const growthReserveBytes = 2 << 20
  using fleet = await LocalFleet.start({ node: { growthReserveBytes, scarceBytes: 3 << 20, lowBytes: 4 << 20 } })
  const client = fleet.client()
  const served = await openWriter({
    engine: 'imaginary',
    rules: ENGINE_RULES,
    fleet: client,
    volume: await client.volumes.create({ blockBytes: 8192, blocksPerGroup: 4096 }),
    folder: '/',
    cacheBytes: 8 << 20,
    scanBytesMax: 8 << 20,
    scratch: { file: new MemoryDisk().create('scratch'), bytesMax: 8 << 20 },
    left: undefined,
    isWanted: () => true,
    onFenced: () => {},
    onError: assert.fail,
  })
  const { files } = served
  const folder = async (parent: Ino, ...names: readonly string[]): Promise<Ino> => {
    let at = parent
    for (const name of names) at = (await files.mkdir(at, name, 0o700, OWNER)).ino
    return at
  }
  const data = await folder(ROOT_INO, 'data')
  const { ino: table } = await files.create(await folder(data, 'tables'), 'a', 0o600, OWNER)
  let pages = 0
  const grow = async (): Promise<string | undefined> => {
    try {
      await files.write(table, pages * PAGE.length, PAGE)
      pages++
      return undefined
    } catch (error) {
      return (error as NodeJS.ErrnoException).code
    }
  }
  while (pages < 20) assert.equal(await grow(), undefined)

  for (const { disk } of fleet.nodes.values()) disk.capacityBytes += growthReserveBytes - 1 - disk.freeBytes()
  assert.equal(await until('the table stops growing', grow), 'ENOSPC')
  assert.equal(await files.write(table, 0, PAGE), PAGE.length, 'pages that are there can be changed')
  await served.sync()

  for (const { disk } of fleet.nodes.values()) disk.capacityBytes = Number.MAX_SAFE_INTEGER
  await until('the table grows again', async () => (await grow()) === undefined)
  await served.close()
})

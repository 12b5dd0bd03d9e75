import assert from 'node:assert/strict'
import { tmpdir } from 'node:os'
import { it } from 'node:test'
import { ENGINE_RULES } from '../../../test/support/fakes/engine-rules.ts'
import { LocalFleet } from '../../../test/support/storage/local-fleet.ts'
import { MemoryDisk } from '../../../test/support/storage/memory-disk.ts'
import { type Ino, ROOT_INO } from '../../filesystem/interface/file-operations.ts'
import { DATA_FOLDER } from '../resources/instance-folder.ts'
import { openReader } from './reader-files.ts'
import type { ServedFiles, ServedVolume } from './served-files.ts'
import { openWriter } from './writer-files.ts'

const PAGE = new Uint8Array(8192).fill(1)
const OWNER = { uid: 0, gid: 0 }
const MIB = 1 << 20

const scratch = (bytesMax: number) => ({ file: new MemoryDisk().create('scratch'), bytesMax })

async function createDatabase(fleet: LocalFleet) {
  const client = fleet.client()
  const common: Omit<ServedVolume, 'scratch'> = {
    engine: 'imaginary',
    rules: ENGINE_RULES,
    fleet: client,
    volume: await client.volumes.create({ blockBytes: 8192, blocksPerGroup: 4096 }),
    folder: tmpdir(),
    cacheBytes: 8 * MIB,
    scanBytesMax: 8 << 20,
    left: undefined,
    isWanted: () => true,
    onFenced: () => {},
    onError: assert.fail,
  }
  const writer = await openWriter({ ...common, scratch: scratch(8 * MIB) })
  const { ino: data } = await writer.files.mkdir(ROOT_INO, DATA_FOLDER, 0o700, OWNER)
  for (const name of ['complete', 'table']) {
    const { ino } = await writer.files.create(data, name, 0o600, OWNER)
    await writer.files.write(ino, 0, PAGE)
  }
  await writer.sync()
  return { common, writer, data }
}

it('a reader whose overlay is nearly full can wait for its sessions to end; one whose overlay is full cannot', async () => {
  using fleet = await LocalFleet.start()
  const { common, writer } = await createDatabase(fleet)
  const limitBytes = 2 * MIB
  const reader = await openReader({ ...common, scratch: scratch(limitBytes) })
  const table: Ino = reader.files.lookup(reader.files.lookup(ROOT_INO, DATA_FOLDER).ino, 'table').ino
  const changes: (readonly [number, string | undefined])[] = []
  for (let page = 0; changes.at(-1)?.[1] !== 'in-turn'; page++) {
    await reader.files.write(table, page * PAGE.length, PAGE)
    const when = whenOf(reader)
    if (when !== changes.at(-1)?.[1] || page === 0) changes.push([(reader.overlayBytes ?? 0) / limitBytes, when])
  }
  assert.deepEqual(changes.map(([share, when]) => [Math.round(share * 20) / 20, when]).slice(1), [
    [0.8, 'without-sessions'],
    [0.95, 'in-turn'],
  ])
  await reader.close()
  await writer.close()
})

const whenOf = ({ rebuild, rebuildWhen }: ServedFiles): string | undefined =>
  rebuild === null ? undefined : rebuildWhen

it("a reader waits for its writer's first checkpoint as long as the writer writes, up to five minutes", async (t) => {
  using fleet = await LocalFleet.start()
  const { common, writer, data } = await createDatabase(fleet)
  const { ino: table } = writer.files.lookup(data, 'table')
  let nowMs = 0
  t.mock.method(performance, 'now', () => nowMs)
  /** Each look at the volume takes 100 s. */
  async function waitedMs(isWriting: boolean): Promise<number> {
    const startMs = nowMs
    async function recoveringBytes(): Promise<number> {
      nowMs += 100_000
      if (isWriting) await writer.files.write(table, 0, PAGE.with(0, nowMs / 100_000))
      await writer.sync()
      await fleet.announced()
      return MIB
    }
    const promotion = { recoveringBytes, isLog: () => false, plan: () => assert.fail() }
    await (await openReader({ ...common, rules: { ...ENGINE_RULES, promotion }, scratch: scratch(MIB) })).close()
    return nowMs - startMs
  }
  assert.equal(await waitedMs(false), 200_000)
  assert.equal(await waitedMs(true), 300_000)
  await writer.close()
})

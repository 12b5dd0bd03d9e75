import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { decodeLog, encodeLog } from '../../../src/backup/archive/archived-log.ts'
import { FileSystem } from '../../../src/filesystem/file-system.ts'
import { ROOT_INO } from '../../../src/filesystem/interface/file-operations.ts'
import { readBytes } from '../../../src/filesystem/read-bytes.ts'
import { localClock as now } from '../../../src/instance/files/local-clock.ts'
import { MessageType } from '../../../src/protocol/message.ts'
import { hasMoves } from '../../../src/protocol/record.ts'
import { LocalFleet } from '../../support/storage/local-fleet.ts'

const [PAGE_BYTES, PAGES] = [8192, 40]

/** Creates a table. Each `reopen` gives it a writer with an empty cache. */
async function createTable(fleet: LocalFleet) {
  const { volumes } = fleet.client()
  const id = await volumes.create({ blockBytes: PAGE_BYTES, blocksPerGroup: 4096 })
  const content = new Random(1).fill(new Uint8Array(PAGES * PAGE_BYTES)).map((byte) => 48 + (byte % 10))
  const first = await volumes.open(id, { frameBytes: PAGE_BYTES })
  await FileSystem.format(first, { now })
  const created = await FileSystem.attach(first, { now })
  const { ino } = await created.create(ROOT_INO, 'table', 0o600, { uid: 0, gid: 0 })
  for (let at = 0; at < content.length; at += PAGE_BYTES)
    await created.write(ino, at, content.subarray(at, at + PAGE_BYTES))
  await first.sync()

  async function reopen(format: number) {
    const writer = await volumes.open(id, { recordFormat: () => format, frameBytes: PAGE_BYTES })
    const files = await FileSystem.attach(writer, { now })
    /** Moves the rows of each page. @returns the log for a page */
    async function prune(pagesPerWrite: number): Promise<number> {
      const [before, bytes] = [writer.stats.logBytes, pagesPerWrite * PAGE_BYTES]
      for (let at = 0; at < content.length; at += PAGE_BYTES) content.copyWithin(at + 216, at, at + 7000)
      const offsets = Array.from({ length: PAGES / pagesPerWrite }, (_, i) => i * bytes)
      await Promise.all(offsets.map((at) => files.write(ino, at, content.subarray(at, at + bytes), undefined, true)))
      await writer.sync()
      return (writer.stats.logBytes - before) / PAGES
    }
    const check = async () => assert.equal(Buffer.compare(await readBytes(files, ino, 0, content.length), content), 0)
    return { prune, check, log: volumes.log(id, writer.vdl) }
  }
  return reopen
}

it('a page whose rows have moved costs a few bytes, also when the writer has not cached it', async () => {
  using fleet = await LocalFleet.start()
  const reopen = await createTable(fleet)
  // More versions than may follow an image.
  for (let version = 0; version < 18; version++) {
    const bytes = await (await reopen(2)).prune(version % 2 === 0 ? 1 : 20)
    assert(bytes < 120, `${bytes} bytes for a page`)
    await (await reopen(2)).check()
  }
  await fleet.flushed()
  await (await reopen(1)).check()
})

it('the log and its backup keep their first format until the region allows the second', async () => {
  using fleet = await LocalFleet.start({ node: { logRetainBytes: 8 << 20 } })
  const reopen = await createTable(fleet)
  for (const format of [1, 2]) {
    const { prune, log } = await reopen(format)
    await prune(1)
    await fleet.announced()
    const stored = encodeLog(log.position, await log.read())
    assert.equal(Buffer.from(stored).toString('latin1', 0, 4), `BRL${format}`)
    assert.equal(decodeLog(stored).records.some(hasMoves), format === 2)
  }
})

it('a page whose previous version cannot be read is written whole', async () => {
  using fleet = await LocalFleet.start()
  const reopen = await createTable(fleet)
  const { prune } = await reopen(2)
  const { drop } = fleet
  fleet.drop = ({ type }) => type === MessageType.READ
  assert((await prune(1)) > PAGE_BYTES / 4)
  fleet.drop = drop
  await (await reopen(2)).check()
})

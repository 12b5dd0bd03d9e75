import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { until } from '../../../test/support/harness/waiting.ts'
import { LocalFleet } from '../../../test/support/storage/local-fleet.ts'
import { engineNamed } from '../../engine/engines.ts'
import { FileSystem } from '../../filesystem/file-system.ts'
import { type Ino, ROOT_INO, type Timestamp } from '../../filesystem/interface/file-operations.ts'
import type { Fleet } from '../../volume/tcp-fleet.ts'
import { DATA_FOLDER } from '../resources/instance-folder.ts'
import { LogCopies } from './log-copies.ts'
import { OwnedLogFolder } from './owned-log-folder.ts'

const now = (): Timestamp => ({ seconds: 1_700_000_000, nanoseconds: 1 })
const OWNER = { uid: 1, gid: 2 }
const FILES = ['000000010000000000000001', '000000010000000000000002', '000000010000000000000003']

/** 100 bytes that begin with the header of a WAL file of 1 MiB. */
function walFile(number: number): Buffer {
  const content = Buffer.alloc(100, number)
  content.writeBigUInt64LE(BigInt(number) << 20n, 8)
  content.writeUInt32LE(1 << 20, 32)
  return content
}

describe('copies of the log for a reader without a connection to its writer', () => {
  it('grow with the last file, and start with the file that the reader needs', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const volume = await volumes.create({ blockBytes: 8192, blocksPerGroup: 64 })
    const device = await volumes.open(volume)
    await FileSystem.format(device, { now })
    const system = await FileSystem.attach(device, { now })
    const data = await system.mkdir(ROOT_INO, DATA_FOLDER, 0o700, OWNER)
    const wal = await system.mkdir(data.ino, 'pg_wal', 0o700, OWNER)
    const inos: Ino[] = []
    for (const [i, name] of FILES.entries()) {
      const { ino } = await system.create(wal.ino, name, 0o600, OWNER)
      await system.write(ino, 0, walFile(i + 1))
      inos.push(ino)
    }
    await system.fsync()
    await fleet.announced()

    const run = mkdtempSync(join(tmpdir(), 'borealis-wal-'))
    const folder = join(run, 'wal')
    const errors: unknown[] = []
    const rules = await engineNamed('postgres').files.rules()
    const copier = rules.copiedLog?.open(new OwnedLogFolder(folder, undefined))
    assert(copier !== undefined)
    const copies = new LogCopies({
      fleet: { volumes } as Fleet,
      volume,
      copier,
      onError: (_, error) => errors.push(error),
    })
    try {
      const last = join(folder, FILES.at(-1) ?? '')
      copies.request('0000000000000002')
      await until('the last file is copied', () => existsSync(last))
      assert.deepEqual(readdirSync(folder).sort(), FILES.slice(1))
      assert.equal(readFileSync(last).length, 100)
      // The writer continues in the file that is copied already.
      await system.write(inos.at(-1) as Ino, 100, Buffer.alloc(50, 9))
      await system.fsync()
      await until('what was added is copied', () => readFileSync(last).length === 150)
      assert.deepEqual(readFileSync(last), Buffer.concat([walFile(3), Buffer.alloc(50, 9)]))
      copies.request(undefined)
      await until('nothing is left', () => readdirSync(folder).length === 0)
      assert.deepEqual(errors, [])
    } finally {
      copies.request(undefined)
      rmSync(run, { recursive: true, force: true })
    }
  })
})

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { describe, it, type TestContext } from 'node:test'
import { openStore } from '../../backup/repository/store-location.ts'
import { createBackupTables } from '../../jobs/snapshots/backup-stores.ts'
import { storesToWatch, takeBackupStore } from './recover-store.ts'

async function claimedStore(context: TestContext) {
  const location = mkdtempSync(join(tmpdir(), 'borealis-store-'))
  context.after(() => rmSync(location, { recursive: true, force: true }))
  const [database, store, said] = [new DatabaseSync(':memory:'), await openStore(location), [] as string[]]
  createBackupTables(database)
  database.prepare(`INSERT INTO backup_claimed VALUES (?), ('home')`).run(location)
  await store.create('owners/abc/0000000001-first', new Uint8Array())
  /** @param written an object that appears during the watch */
  function take(isStoreLost: boolean, written?: string): Promise<void> {
    let nowMs = 0
    const pause = async (): Promise<void> => {
      nowMs += 60_000
      if (written !== undefined) await store.create(written, new Uint8Array())
    }
    const clock = { wallMs: () => nowMs, monotonicMs: () => nowMs, pause }
    return takeBackupStore(location, { database, region: 'abc', isStoreLost, say: (line) => said.push(line), clock })
  }
  return { location, database, said, take }
}

describe('the backup store in a recovery', () => {
  it('is watched even if the setting is missing, or names a new one', async (context) => {
    const { location, database } = await claimedStore(context)
    for (const setting of [undefined, location]) assert.deepEqual(storesToWatch(database, setting), [location])
    assert.deepEqual(storesToWatch(database, '/new'), [location, '/new'])
  })

  it('stops it after a heartbeat, an upload or a claim, whatever the operator has confirmed', async (context) => {
    const { database, take } = await claimedStore(context)
    for (const key of ['heartbeats/abc/1-x', 'archives/abc/vol-1/log-1', 'owners/abc/0000000002-second'])
      await assert.rejects(take(true, key), /other hosts still run the region, and/, key)
    await take(false, 'heartbeats/other/1-x')
    assert.equal(database.prepare('SELECT token FROM backup_claim').get()?.token, 'second')
  })

  it('needs a confirmation if it is empty or missing', async (context) => {
    const { location, said, take } = await claimedStore(context)
    for (const lost of [join(location, 'owners'), location]) {
      rmSync(lost, { recursive: true })
      await assert.rejects(take(false), /--store-lost; nothing was changed/)
      await take(true)
      assert.match(said.pop() ?? '', /^warning: /)
    }
  })
})

// e2e: if-time
/**
 * Fills the disk of a region. First tables must stop growing, and then writes wait. Reads and deletions continue, nothing is
 * restarted, and everything resumes when space is free.
 */
import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { DescribeEventsCommand } from '@aws-sdk/client-rds'
import type pg from 'pg'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { SmallFileSystem, whyNotMountable } from '../../support/faults/small-file-system.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const MIB = 1 << 20
const DISK_BYTES = 1024 * MIB
const LIMITS = { lowBytes: 256, scarceBytes: 192, growthReserveBytes: 128, reserveBytes: 32 }
const NODES = ['logFileBytes=4194304', 'logRetainBytes=8388608', 'flushBytes=1048576', 'layerBytes=4194304'].concat(
  Object.entries(LIMITS).map(([name, mebibytes]) => `${name}=${mebibytes * MIB}`),
)
const FILL_EVERY_MS = 100

const skip = whyNoMount() ?? whyNotMountable('ext4') ?? false

for (const writeBack of ['off', 'on'])
  describe(`a region whose disk fills up, with write-back ${writeBack}`, { skip }, () => {
    let home: RegionHome
    let disk: SmallFileSystem
    let client: pg.Client
    let filling: NodeJS.Timeout | undefined

    before(async () => {
      process.env.BOREALIS_WRITE_BACK = writeBack
      home = await RegionHome.make(['--memory-mib', '128', ...NODES.flatMap((setting) => ['--set', setting])])
      disk = SmallFileSystem.mount('ext4', home.root, DISK_BYTES)
      symlinkSync(enginesFolder(engineHome), enginesFolder(home.root))
      await home.up()
      client = await home.connect()
      await client.query('CREATE TABLE t (id int PRIMARY KEY, x text)')
      await client.query(`INSERT INTO t SELECT g, repeat('x', 200) FROM generate_series(1, 20000) g`)
    })
    after(async () => {
      clearInterval(filling)
      await client?.end().catch(() => {})
      await home?.borealis('down')
      disk?.unmount()
      await home?.[Symbol.asyncDispose]()
    })

    /** Fills the disk with other files, and also the space that the region frees later. */
    function leave(mebibytes: number): void {
      clearInterval(filling)
      filling = setInterval(() => disk.fill(mebibytes * MIB), FILL_EVERY_MS)
    }

    function makeRoom(): void {
      clearInterval(filling)
      disk.removeBallast()
    }

    const messages = async (): Promise<string> => {
      const { Events = [] } = await home.api((rds) => rds.send(new DescribeEventsCommand({ Duration: 60 })))
      return Events.map(({ Message }) => Message).join('\n')
    }
    const level = async (): Promise<string | undefined> => (await home.status()).storage?.level
    const count = async (): Promise<number> => {
      const { rows } = await client.query<{ count: number }>('SELECT count(*)::int FROM t')
      return rows[0]?.count ?? 0
    }
    const insert = (from: number, to: number): Promise<unknown> =>
      client.query(`INSERT INTO t SELECT g, repeat('x', 200) FROM generate_series($1::int, $2::int) g`, [from, to])

    it('limits the temporary files of all sessions together, and ends the session that has written most', async () => {
      const other = await home.connect()
      const ended = new Promise<void>((resolve) => other.once('end', resolve))
      await other.query('BEGIN')
      // The files remain while the cursor is open. An idle session cannot be cancelled, so it is terminated.
      await other.query(
        `DECLARE sorted CURSOR FOR SELECT g, repeat('x', 400) AS x FROM generate_series(1, 300000) g ORDER BY x, g`,
      )
      const how = await other.query('FETCH 1 FROM sorted').then(
        () => ended.then(() => 'ended'),
        (error: pg.DatabaseError) => error.code,
      )
      assert.ok(how === 'ended' || how === '57014', `${how}`)
      await other.end().catch(() => {})
      await until('an event gives the reason', async () =>
        /Temporary files of DB instance demo-1 exceeded/.test(await messages()),
      )
    })

    it('first stops the growth of tables, and nothing else', async () => {
      leave(LIMITS.reserveBytes + 40)
      await until('tables stop growing', async () => (await level()) === 'no-growth')
      const refused = await until('an insert is refused', async () => {
        // The refusal may take 3 s. Inserts at full speed would use up the 40 MiB in that time.
        await pause(1500)
        return insert(30_001, 40_000).then(
          () => client.query('DELETE FROM t WHERE id > 30000').then(() => undefined),
          (error: pg.DatabaseError) => error,
        )
      })
      assert.equal(refused.code, '53100')
      await assert.rejects(client.query('CREATE INDEX ON t (x, id)'), { code: '53100' })
      assert.equal(await count(), 20_000)
      await client.query('CREATE TABLE other (id int PRIMARY KEY)')
      await client.query('DROP TABLE other')
      await client.query('DELETE FROM t WHERE id % 2 = 0')
      await client.query('VACUUM t')
      // Uses free space inside existing pages.
      await client.query(`UPDATE t SET x = repeat('y', 200) WHERE id < 100`)
    })

    it('reports it, and deletes history early', async () => {
      assert.match(
        await home.borealis('status').then(({ output }) => output),
        /storage is nearly full.*tables do not grow/,
      )
      assert.match(await messages(), /storage is dangerously low/)
      // The cluster has less than a minute of history at first.
      await until(
        'an event reports the deleted history',
        async () => /history from before .* was deleted/.test(await messages()),
        120_000,
      )
    })

    it('then lets writes wait, while reads continue and nothing is restarted', async () => {
      const { enginePid } = await home.writer()
      leave(4)
      await until('the storage is full', async () => (await level()) === 'full')
      const other = await home.connect()
      let state = 'waiting'
      const writing = (async () => {
        for (let i = 0; state === 'waiting' && i < 100_000; i++)
          await other.query('UPDATE t SET x = $1 WHERE id = 1', [`${i}`])
      })()
      await until('writes wait', async () => (await home.status()).clusters[0]?.storage === 'full', 60_000)
      // Longer than the time after which an instance without storage is replaced.
      for (let i = 0; i < 8; i++) {
        assert.equal(await count(), 10_000)
        await pause(1000)
      }
      assert.equal((await home.writer()).enginePid, enginePid)
      makeRoom()
      state = 'over'
      await writing
      await other.end()
    })

    it('can be started on a full disk', async () => {
      // Half of the reserve is kept for a start.
      leave(LIMITS.reserveBytes - 8)
      await until('the storage is full', async () => (await level()) === 'full')
      await home.down()
      await home.up()
      client = await home.connect()
      assert.equal(await count(), 10_000)
      makeRoom()
      await until('tables grow again', async () => (await level()) === 'ample', 60_000)
      await until('an insert succeeds', () =>
        insert(50_001, 60_000).then(
          () => true,
          () => false,
        ),
      )
      assert.equal(await count(), 20_000)
    })
  })

it('`up` reports at once how much space is missing', { skip }, async () => {
  const home = await RegionHome.make([])
  const disk = SmallFileSystem.mount('ext4', home.root, 200 * MIB)
  try {
    const startedMs = performance.now()
    const { status, output } = await home.borealis('up', '--detach')
    assert.equal(status, 1)
    assert.match(
      output,
      /^borealis: .* has \d+ MiB free, and a new region needs 2\.1 GiB: free some space on that disk.*\n$/,
    )
    assert.ok(performance.now() - startedMs < 60_000)
  } finally {
    disk.unmount()
    await home[Symbol.asyncDispose]()
  }
})

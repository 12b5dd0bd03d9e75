// e2e: always, alone
/** A reader becomes the writer without a restart. `promotion-crashes.test.ts` interrupts that. */
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import pg from 'pg'
import { dataDirectoryOf } from '../../../src/instance/resources/instance-folder.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { comparePages } from '../../support/engines/page-comparison.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { dropHalfPages } from '../../support/filesystem/page-cache.ts'
import { printedSeed, until } from '../../support/harness/waiting.ts'
import { LoadedCluster } from '../../support/region/loaded-cluster.ts'
import { PromotableCluster, setParameters } from '../../support/region/promotable-cluster.ts'

const skip = whyNoMount() ?? false

/** With 4 MiB of buffers, the reader writes pages of every age. Only the test causes checkpoints and vacuum. */
const PARAMETERS = { shared_buffers: '512', max_wal_size: '4096', checkpoint_timeout: '3600', autovacuum: '0' }

describe('promotion in place', { skip }, () => {
  let loaded: LoadedCluster
  let cluster: PromotableCluster
  before(async () => {
    loaded = await LoadedCluster.make(printedSeed('promotion in place'), 4, process.env.BOREALIS_PROMOTED_VERSION)
    cluster = await PromotableCluster.prepare(loaded.home, PARAMETERS)
  })
  after(() => loaded?.[Symbol.asyncDispose]())

  async function failOver(
    writer: InstanceStatus,
    reader: InstanceStatus,
  ): Promise<{ next: InstanceStatus; log: string }> {
    const log = cluster.watchLog(reader)
    process.kill(writer.pid!, 'SIGKILL')
    return { next: await cluster.writerAfter(writer, reader), log: log().join('\n') }
  }

  /** Only transfers: a lock on a catalog that the writer leaves behind would keep the supervisor out of the reader. */
  async function runLoad(transfers: number, meanwhile?: () => Promise<unknown>): Promise<void> {
    loaded.load.start()
    try {
      await loaded.progress(transfers)
      await meanwhile?.()
      await loaded.progress(transfers)
    } finally {
      await loaded.load.stop()
    }
  }

  it('leaves the same pages in the volume as an ordinary recovery', async () => {
    const { writer, reader } = await cluster.instances()
    loaded.upkeep.start()
    await runLoad(200)
    await loaded.upkeep.stop()
    await cluster.query(writer, `CREATE SEQUENCE numbers; SELECT nextval('numbers'); SELECT nextval('numbers')`)
    await cluster.query(writer, 'VACUUM')
    await cluster.query(writer, 'CHECKPOINT')
    await cluster.query(reader, 'CHECKPOINT')
    await runLoad(150)
    for (const statement of [
      // A record that spans WAL files must not hide later ones.
      `SELECT pg_logical_emit_message(true, 'long', repeat('x', 9000000))`,
      'CREATE TABLE later AS SELECT n, md5(n::text) FROM generate_series(1, 100000) n',
      'CREATE INDEX ON later (md5)',
      'DELETE FROM later WHERE n > 60000',
      'VACUUM later',
      'UPDATE later SET n = -n WHERE n % 1000 = 0',
      'TRUNCATE rewritten',
      `COMMENT ON TABLE later IS '${'x'.repeat(1000)}';`.repeat(30),
    ])
      await cluster.query(writer, statement)
    const [shared] = await cluster.query(writer, `SELECT pg_current_wal_insert_lsn() - '0/0' AS lsn`)
    await cluster.succeeds('cluster', 'branch', 'demo', 'recovered')
    const [accounts] = await cluster.query(reader, `SELECT pg_relation_filepath('accounts') AS path`)
    dropHalfPages(join(dataDirectoryOf(cluster.folderOf(reader)), `${accounts?.path}`))
    const wholeLog = cluster.watchLog(reader)
    const { next, log } = await failOver(writer, reader)
    assert.equal(next.enginePid, reader.enginePid, log)
    assert.match(log, /^changed pages and ([2-9]|\d\d+) files follow/m)

    // Values that need no WAL record would be returned again after a crash.
    assert.deepEqual(await cluster.query(next, 'SELECT last_value::int, log_cnt::int FROM numbers'), [
      { last_value: 33, log_cnt: 0 },
    ])

    // The promoted instance could read from caches what its volume lacks.
    await cluster.query(next, 'CHECKPOINT')
    await cluster.succeeds('cluster', 'branch', 'demo', 'promoted')
    assert.match(wholeLog().join('\n'), /after [1-9]\d+ pages of the overlay/)
    const copies = [await cluster.home.writer('recovered'), await cluster.home.writer('promoted')]
    // Reading prunes the earlier comments.
    await cluster.query(copies[0]!, 'SELECT max(description) FROM pg_description')
    for (const copy of copies) await cluster.query(copy, 'CHECKPOINT')
    const [first = '', second = ''] = copies.map((copy) => dataDirectoryOf(cluster.folderOf(copy)))
    const [database] = await cluster.query(next, `SELECT oid::int FROM pg_database WHERE datname = 'postgres'`)
    const { pages, pruned, differences } = await comparePages(
      first,
      second,
      `base/${database?.oid}`,
      Number(shared?.lsn),
    )
    assert.deepEqual(differences, [])
    assert(pages > 2000 && pruned > 0, `${pages} pages, ${pruned} pruned`)
    for (const name of ['recovered', 'promoted']) await cluster.home.deleteCluster(name)
    assert.deepEqual(await loaded.check(), [])
  })

  it('keeps commits, and gives no client of the writer endpoint a read-only session', async () => {
    const { home } = cluster
    const { writer, reader } = await cluster.instances()
    const [password, ca] = [await home.passwordOf('demo'), await readFile(join(home.root, 'authority.crt'), 'utf8')]
    const answers: unknown[] = []
    async function askEndpoint(): Promise<boolean> {
      const { address: host, port } = (await home.status()).endpoints.find(({ type }) => type === 'writer')!
      const client = new pg.Client({ host: host!, port, user: 'postgres', password, ssl: { ca, host: host! } })
      client.on('error', () => {})
      await client.connect()
      answers.push((await client.query('SELECT pg_is_in_recovery() AS reads')).rows[0].reads)
      await client.end()
      return host === reader.host
    }
    await cluster.session(reader, async (query) => {
      const moved = until('the endpoint has moved', () => askEndpoint().catch(() => false), 120_000)
      await runLoad(100, () => failOver(writer, reader))
      await moved
      await query('CREATE TABLE of_session AS SELECT 1')
    })
    assert.deepEqual(new Set(answers), new Set([false]))
    assert.deepEqual(await loaded.check(), [])
  })

  it('lets no session that began on the reader write, however late it began', async () => {
    const { home } = cluster
    const { writer, reader } = await cluster.instances()
    const [password, ca] = [await home.passwordOf('demo'), await readFile(join(home.root, 'authority.crt'), 'utf8')]
    const { host, port } = reader
    let [sessions, survivors, isPromoted] = [0, 0, false]
    async function watchRole(): Promise<void> {
      const client = new pg.Client({ host, port, user: 'postgres', password, ssl: { ca, host } }).on('error', () => {})
      await client.connect()
      const reads = async () => (await client.query('SELECT pg_sleep(0.02) WHERE pg_is_in_recovery()')).rowCount === 1
      if (await reads()) {
        sessions++
        while (await reads());
        survivors++
      }
      await client.end()
    }
    const clients = Array.from({ length: 4 }, async () => {
      while (!isPromoted) await watchRole().catch(() => {})
    })
    await until('the sessions have begun', () => sessions >= clients.length)
    const { next, log } = await failOver(writer, reader).finally(() => {
      isPromoted = true
    })
    await Promise.all(clients)
    assert.deepEqual([next.enginePid, survivors], [reader.enginePid, 0], log)
  })

  it('leaves a writer whose file server can be replaced, and whose engine restarts after a crash', async () => {
    const { writer, reader } = await cluster.instances()
    await cluster.session(writer, async (query) => {
      await query(`CREATE TEMP TABLE own AS SELECT 1; LISTEN kept; CHECKPOINT`)
      loaded.upkeep.start()
      for (let i = 0; i < 2; i++) await runLoad(50, () => cluster.succeeds('patch', 'demo'))
      await loaded.upkeep.stop()
      assert.equal((await query('SELECT FROM own, of_session')).length, 1)
    })
    const patched = await cluster.instances()
    assert(patched.writer.serverPid !== writer.serverPid && patched.reader.serverPid !== reader.serverPid)
    await runLoad(50, async () => process.kill(writer.enginePid!, 'SIGKILL'))
    const restarted = (await cluster.instances()).writer
    assert.deepEqual([restarted.pid, restarted.run], [writer.pid, writer.run])
    assert.deepEqual(await loaded.check(), [])
  })

  it('is used for a requested failover, and survives a clean restart', async () => {
    // The reader has outlived the crash above.
    await cluster.succeeds('instance', 'reboot', (await cluster.instances()).reader.name)
    const { writer, reader } = await cluster.instances()
    // As after a slow recovery.
    await writeFile(join(dataDirectoryOf(cluster.folderOf(writer)), 'promote'), '')
    await cluster.query(writer, 'ALTER TABLE unlogged SET LOGGED; CHECKPOINT')
    const log = cluster.watchLog(reader)
    await runLoad(100, () => cluster.succeeds('failover', 'demo'))
    assert.equal((await cluster.home.writer()).enginePid, reader.enginePid, log().join('\n'))
    await cluster.succeeds('instance', 'reboot', reader.name)
    assert.deepEqual(await loaded.check(), [])
  })

  it('gives way to a restart that keeps replication slots', async () => {
    const { writer, reader } = await cluster.instances()
    await cluster.query(writer, `SELECT pg_create_physical_replication_slot('kept')`)
    await cluster.query(writer, 'CHECKPOINT')
    const { next, log } = await failOver(writer, reader)
    assert.match(log, /not possible: the writer has replication slots/)
    await cluster.query(next, `SELECT pg_drop_replication_slot('kept')`)
  })

  it('gives way to a restart that applies pending parameters', async () => {
    const { writer, reader } = await cluster.instances()
    await cluster.query(writer, 'CHECKPOINT')
    await setParameters(cluster.home, { shared_buffers: '8192' })
    const { next, log } = await failOver(writer, reader)
    assert.match(log, /not possible: parameters wait for a restart: shared_buffers/)
    assert.deepEqual(await cluster.query(next, 'SHOW shared_buffers'), [{ shared_buffers: '64MB' }])
  })

  it('gives way to a restart that lowers a value which readers take from their writer', async () => {
    const { writer, reader } = await cluster.instances()
    await setParameters(cluster.home, { max_locks_per_transaction: '50' })
    await cluster.succeeds('instance', 'reboot', reader.name)
    await cluster.query(writer, 'CHECKPOINT')
    const { next } = await failOver(writer, (await cluster.instances()).reader)
    assert.deepEqual(await cluster.query(next, 'SHOW max_locks_per_transaction'), [{ max_locks_per_transaction: '50' }])
  })

  it('can be turned off', async () => {
    const { writer, reader } = await cluster.instances()
    await setParameters(cluster.home, { apg_ccm_enabled: '0' }, 'immediate')
    const setting = `SELECT WHERE current_setting('borealis.apg_ccm_enabled', true) = '0'`
    await until('the reader has the value', async () => (await cluster.query(reader, setting)).length > 0)
    await cluster.query(writer, 'CHECKPOINT')
    assert.notEqual((await failOver(writer, reader)).next.enginePid, reader.enginePid)
    await setParameters(cluster.home, { apg_ccm_enabled: '1' }, 'immediate')
  })

  it("finds the writer's hot pages in the reader", async () => {
    const { writer, reader } = await cluster.instances()
    // The reader would load the pages of a new table by replaying them.
    await cluster.query(writer, `CREATE TABLE hot AS SELECT n, repeat('x', 1000) FROM generate_series(1, 45000) n`)
    await cluster.query(writer, `CREATE TABLE other AS SELECT n, repeat('x', 1000) FROM generate_series(1, 70000) n`)
    const cachedMib = `SELECT count(*)::int / 128 AS mib FROM borealis_buffers() WHERE filenode = pg_relation_filenode('hot')`
    const cached = async () => Number((await cluster.query(reader, cachedMib))[0]?.mib)
    await until(
      'replay has displaced the table',
      async () => (await cluster.query(reader, 'SELECT FROM other LIMIT 1').catch(() => [])).length > 0,
    )
    await cluster.query(
      reader,
      `SELECT borealis_prewarm('other', 'buffer', 'main', NULL, NULL) FROM generate_series(1, 3)`,
    )
    await cluster.query(writer, `SELECT borealis_prewarm('hot', 'buffer', 'main', NULL, NULL)`)
    await until('the reader has loaded the table', async () => (await cached()) > 40, 60_000)
  })
})

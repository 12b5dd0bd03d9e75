// e2e: always, alone
/**
 * Visibility maps and free space maps, which the WAL describes only in part, stay right through crashes and promotions.
 * `BOREALIS_PROMOTIONS=100` makes the random sequence longer.
 */
import assert from 'node:assert/strict'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { dataDirectoryOf } from '../../../src/instance/resources/instance-folder.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { childrenOf, titleOf } from '../../../src/system/process/processes.ts'
import { checkRelations, checkVisibilityMaps } from '../../support/engines/database-checks.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { pause, printedSeed, until } from '../../support/harness/waiting.ts'
import { SMALL_REGION } from '../../support/region/loaded-cluster.ts'
import { PromotableCluster } from '../../support/region/promotable-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const ROUNDS = Number(process.env.BOREALIS_PROMOTIONS ?? 8)
const MS_MAX = 120_000
/** A reader checks its engine and reports once a second. */
const REPORT_MS = 4000
const ROWS = 2000
/** Only the test causes checkpoints and vacuum, and no reader keeps it from freezing. */
const PARAMETERS = {
  shared_buffers: '128',
  max_wal_size: '4096',
  checkpoint_timeout: '3600',
  autovacuum: '0',
  hot_standby_feedback: '0',
}
/** Makes an instance write and forget its buffers, as a checkpoint that never completes would write them. */
const EVICT = `SELECT borealis_prewarm('filler', 'buffer', 'main', NULL, NULL) FROM generate_series(1, 8)`

describe('the maps of tables', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  let cluster: PromotableCluster
  before(async () => {
    home = await RegionHome.make(SMALL_REGION)
    await home.up()
    const version = process.env.BOREALIS_PROMOTED_VERSION
    if (version !== undefined) await home.replaceCluster('demo', version)
    cluster = await PromotableCluster.prepare(home, PARAMETERS)
    await run(`CREATE TABLE filler WITH (fillfactor = 10) AS SELECT repeat('x', 500) FROM generate_series(1, 300)`)
    await run('SET ROLE postgres', 'CREATE EXTENSION pg_visibility')
  })
  after(() => home?.[Symbol.asyncDispose]())

  /** Runs statements on the writer. @returns the first value of the last one */
  const run = async (...statements: readonly string[]) =>
    cluster.session(await home.writer(), async (query) => {
      let value: unknown
      for (const statement of statements) value = Object.values((await query(statement))?.[0] ?? {})[0]
      return value
    })

  const createTable = () =>
    run(
      'SET ROLE postgres',
      'DROP TABLE IF EXISTS parent',
      'CREATE TABLE parent (n int PRIMARY KEY, v text)',
      `INSERT INTO parent SELECT n, repeat('x', 300) FROM generate_series(1, ${ROWS}) n`,
      'VACUUM FREEZE parent',
    )

  /** Leaves a map from which a recovery loses bits. Since 17.11, that only happens to bits that were missing before. */
  const refreeze = (remainder = 0) =>
    run(
      `SELECT pg_truncate_visibility_map('parent')`,
      'CHECKPOINT',
      `UPDATE parent SET v = v WHERE n % 20 = ${remainder}`,
      'VACUUM FREEZE parent',
      EVICT,
    )

  /** Locks a row as a foreign key check does, and a second one with a multixact. */
  const lockRows = (first = 501, second = 1001) =>
    run(`BEGIN; SELECT FROM parent WHERE n IN (${first}, ${second}) FOR KEY SHARE;
      SAVEPOINT s; SELECT FROM parent WHERE n = ${second} FOR SHARE; COMMIT`)

  const tableFile = async () =>
    join(
      dataDirectoryOf(cluster.folderOf(await home.writer())),
      `${await run(`SELECT pg_relation_filepath('parent')`)}`,
    )

  async function crashEngine({ name, enginePid }: InstanceStatus): Promise<void> {
    process.kill(enginePid!, 'SIGKILL')
    const isBack = (each: InstanceStatus) =>
      each.name === name && each.state === 'available' && each.enginePid !== enginePid
    await until('the engine is back', async () => (await home.status()).instances.some(isBack), MS_MAX)
    await cluster.instances()
  }

  const rebootReader = async () => cluster.succeeds('instance', 'reboot', (await cluster.instances()).reader.name)

  /** @returns the last line about the promotion, whose first checkpoint may or may not have ended */
  async function failOver(): Promise<string> {
    const { writer, reader } = await cluster.instances()
    const log = cluster.watchLog(reader)
    process.kill(writer.pid!, 'SIGKILL')
    await cluster.writerAfter(writer, reader)
    return log().findLast((line) => !line.startsWith('the first checkpoint')) ?? ''
  }

  async function problems(name = 'demo'): Promise<string[]> {
    const client = await home.superuser(name)
    try {
      return [...(await checkVisibilityMaps(client)), ...(await checkRelations(client)).problems]
    } finally {
      await client.end()
    }
  }

  it("are not taken from a reader that has outlived its writer's crash", async () => {
    await createTable()
    await refreeze()
    await crashEngine((await cluster.instances()).writer)
    await lockRows()
    await run('CHECKPOINT')
    const outcome = await failOver()
    assert.deepEqual(await problems(), [])
    assert.match(outcome, /the reader has not been restarted since a crash/)
  })

  it('are right in a clone from before the first checkpoint of a promoted reader', async () => {
    await createTable()
    await refreeze()
    await rebootReader()
    await run('CHECKPOINT')
    const { reader } = await cluster.instances()
    const checkpointer = childrenOf(reader.enginePid!).find((child) => /checkpointer/.test(titleOf(child)))!
    // The promotion resumes all processes once.
    const suspending = setInterval(() => process.kill(checkpointer, 'SIGSTOP'), 1)
    try {
      assert.equal(await failOver(), 'complete')
      await lockRows()
      await cluster.succeeds('cluster', 'branch', 'demo', 'early')
    } finally {
      clearInterval(suspending)
      process.kill(checkpointer, 'SIGCONT')
    }
    const found = await problems('early')
    await home.deleteCluster('early')
    assert.deepEqual(found, [])
  })

  it('still find the empty pages that the previous writer has added', async () => {
    await createTable()
    await run('CHECKPOINT')
    await rebootReader()
    // Sessions that compete for the end of a table extend it in this way, without WAL.
    await appendFile(await tableFile(), Buffer.alloc(16 * 8192))
    const bytes = await run('VACUUM (TRUNCATE false) parent', 'CHECKPOINT', `SELECT pg_relation_size('parent')`)
    assert.equal(await failOver(), 'complete')
    await run(`INSERT INTO parent SELECT -n, repeat('x', 300) FROM generate_series(1, 100) n`)
    assert.equal(await run(`SELECT pg_relation_size('parent')`), bytes)
  })

  it('can be checked and repaired by the master user, as the manual says', async (t) => {
    const manual = await readFile(join(import.meta.dirname, '../../../docs/operate/visibility-maps.md'), 'utf8')
    const [list = '', scan = '', repair = ''] = [...manual.matchAll(/```sql\n(.*?);\n```/gs)].map(([, sql]) => sql)
    const master = await home.connect()
    t.after(() => master.end())
    async function follow(steps: string): Promise<unknown> {
      let rows: unknown
      for (const statement of steps.split(';')) rows = (await master.query(statement)).rows
      return rows
    }
    await createTable()
    await run(EVICT, 'CHECKPOINT')
    const map = `${await tableFile()}_vm`
    const frozen = await readFile(map)
    await lockRows()
    await run(EVICT)
    await writeFile(map, frozen, { flag: 'r+' })
    await run('VACUUM FREEZE parent')
    assert.deepEqual(await follow(list), [{ damaged: 'parent' }])
    await run(`UPDATE parent SET v = 'y' WHERE n = 502`)
    await assert.rejects(follow(scan), { message: /found xmax \d+ from before relfrozenxid/, where: /"public.parent"/ })
    await follow(repair)
    assert.deepEqual([await follow(list), await follow(scan), await problems()], [[], [], []])
    assert.equal(await run('VACUUM FULL parent', 'SELECT count(*)::int FROM parent'), ROWS)
  })

  it('pass all checks after a random sequence of crashes and promotions', async () => {
    const random = new Random(printedSeed('promotion maps'))
    const row = () => random.between(1, ROWS)
    const changes = [
      () => refreeze(row() % 20),
      () => run(`UPDATE parent SET v = v WHERE n % 20 = ${row() % 20}`, 'VACUUM FREEZE parent', EVICT),
      () => run(`INSERT INTO parent SELECT -n, v FROM parent`, 'DELETE FROM parent WHERE n < 0', 'VACUUM parent'),
      () => lockRows(row(), row()),
      () => run('CHECKPOINT'),
      async () => cluster.query((await cluster.instances()).reader, random.pick([EVICT, 'CHECKPOINT'])),
    ]
    const faults = Object.entries({
      'no fault': async () => {},
      'writer crash': async () => crashEngine((await cluster.instances()).writer),
      'reader crash': async () => crashEngine((await cluster.instances()).reader),
      'reader reboot': rebootReader,
    })
    await createTable()
    let inPlace = 0
    // Each fault occurs, in a random order.
    const order = Array.from({ length: ROUNDS }, (_, round) => faults[round % faults.length]!)
    while (order.length > 0) {
      const [name, fault] = order.splice(row() % order.length, 1)[0]!
      await cluster.instances()
      for (let i = 0; i < 5; i++) await random.pick(changes)()
      await fault()
      await lockRows(row(), row())
      await random.pick(changes)()
      const outcome = await failOver()
      console.log(`${name}, then a failover: ${outcome}`)
      if (outcome === 'complete') inPlace++
      await lockRows(row(), row())
      assert.deepEqual(await problems(), [])
    }
    await run('VACUUM (FREEZE, DISABLE_PAGE_SKIPPING)')
    assert(inPlace >= ROUNDS / 4, `only ${inPlace} promotions in place`)
  })

  it('are not taken from a reader that has outlived a failover, to which another one is preferred', async () => {
    const { writer: first, reader: second } = await cluster.instances()
    const available = async (name: string) =>
      (await home.status()).instances.find((each) => each.name === name && each.state === 'available')
    async function failOverTo(name: string, ...options: readonly string[]): Promise<string> {
      const reader = await until(`${name} is available`, () => available(name), MS_MAX)
      await run('CHECKPOINT')
      const log = cluster.watchLog(reader)
      await cluster.succeeds('failover', 'demo', ...options)
      const next = await home.writer()
      assert.equal(next.name, name)
      return next.enginePid === reader.enginePid ? 'in place' : log().join('; ')
    }
    // It is the first by name.
    await cluster.succeeds('instance', 'create', 'demo', 'demo-0')
    assert.equal(await failOverTo(second.name, '--to', second.name), 'in place')
    const followers = `SELECT count(*) = 2 FROM pg_stat_replication WHERE state = 'streaming'`
    await until('both readers follow', async () => (await run(followers)) === true, MS_MAX)
    await pause(REPORT_MS)
    assert.equal(await failOverTo(first.name), 'in place')
    assert.match(await failOverTo('demo-0', '--to', 'demo-0'), /has not been restarted since a crash, a failover/)
    assert.deepEqual(await problems(), [])
  })
})

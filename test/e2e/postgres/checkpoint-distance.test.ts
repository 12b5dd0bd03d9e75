// e2e: always
/** The checkpoint distance of a real writer, under a load that rewrites a small table. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { parseWalLsn } from '../../../src/engine/postgres/files/wal-position.ts'
import { sampleWrites } from '../../../src/engine/postgres/supervision/write-sample.ts'
import { logFolder } from '../../../src/instance/resources/instance-folder.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { PromotableCluster, setParameters } from '../../support/region/promotable-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const MIB = 1 << 20
const MS_MAX = 120_000

describe('the checkpoint distance', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  let cluster: PromotableCluster
  let updates = 0

  const select = async (expression: string, name = 'demo'): Promise<number> =>
    Number(Object.values((await cluster.query(await home.writer(name), `SELECT ${expression}`))[0] ?? {})[0])
  const walSizeMib = () => select("setting FROM pg_settings WHERE name = 'max_wal_size'")
  const replayMib = async () => (await select('pg_current_wal_lsn() - redo_lsn FROM pg_control_checkpoint()')) / MIB
  const hasLongReplay = async () => (await walSizeMib()) >= 48 && (await replayMib()) > 24

  /** Each update writes half a MiB of WAL. */
  const writeUntil = (what: string, isDone: () => Promise<boolean>) =>
    until(
      what,
      async () => {
        await cluster.query(await home.writer(), `UPDATE counters SET n = ${++updates}, text = repeat(md5(text), 12)`)
        await pause(50)
        return isDone()
      },
      MS_MAX,
    )

  before(async () => {
    home = await RegionHome.make(['--copies', '1'])
    await home.up()
    if (process.env.BOREALIS_PROMOTED_VERSION) await home.replaceCluster('demo', process.env.BOREALIS_PROMOTED_VERSION)
    cluster = await PromotableCluster.prepare(home, { work_mem: '4096' })
    const { writer } = await cluster.instances()
    await cluster.query(writer, "CREATE TABLE counters AS SELECT 0 AS n, '' AS text FROM generate_series(1, 1000)")
  })
  after(() => home?.[Symbol.asyncDispose]())

  it('grows under load, and a checkpoint follows when the load ends', async () => {
    assert.equal(await walSizeMib(), 8)
    await writeUntil('the distance has grown', hasLongReplay)
    await until('a checkpoint', async () => (await replayMib()) < 8, 25_000)
  })

  it('tells scattered writes from a bulk load by their WAL', async () => {
    const major = Math.floor((await select("current_setting('server_version_num')")) / 10_000)
    const densityOf = async (statement: string) =>
      cluster.session(await home.writer(), async (query) => {
        await query('SELECT pg_switch_wal()')
        await query(statement)
        return (await sampleWrites(query, major)).pagesPerByte ?? Number.NaN
      })
    const bulk = await densityOf('CREATE TABLE sparse WITH (fillfactor = 50) AS SELECT generate_series(1, 40000) AS n')
    const scattered = await densityOf('SELECT FROM sparse ORDER BY random() FOR UPDATE')
    assert(bulk > 0 && scattered > 5 * bulk, `${bulk} and ${scattered} pages for a byte`)
  })

  it('leaves a clone of the present little to replay', async () => {
    await writeUntil('a long replay', hasLongReplay)
    const [end, committed] = [await select("pg_current_wal_lsn() - '0/0'"), updates]
    let isCloned = false
    const cloned = home.succeeds('cluster', 'branch', 'demo', 'copy').finally(() => {
      isCloned = true
    })
    await Promise.all([cloned, writeUntil('the clone', async () => isCloned)])
    const logs = logFolder(cluster.folderOf(await home.writer('copy')))
    const log = globSync(`${logs}/postgresql.log*`)
      .map((file) => readFileSync(file, 'utf8'))
      .join('')
    assert(parseWalLsn(/redo starts at (\S+)/.exec(log)?.[1] ?? '') >= end, log)
    assert((await select('min(n) FROM counters', 'copy')) >= committed)
    await home.deleteCluster('copy')
  })

  it('is short while a replication slot would make the reader replay the WAL in a failover', async () => {
    await writeUntil('a long replay', hasLongReplay)
    await select("pg_create_physical_replication_slot('feed')")
    await writeUntil('the shortest distance', async () => (await walSizeMib()) === 8)
    await select("pg_drop_replication_slot('feed')")
  })

  it('is short while the reader lags too far to be promoted in place', async () => {
    const { reader } = await cluster.instances()
    await writeUntil('the distance has grown', async () => (await walSizeMib()) > 8)
    await cluster.query(reader, 'SELECT pg_wal_replay_pause()')
    await writeUntil('the shortest distance', async () => (await walSizeMib()) === 8)
    assert.equal((await cluster.instances()).reader.enginePid, reader.enginePid)
    await cluster.query(reader, 'SELECT pg_wal_replay_resume()')
  })

  it('does not keep the reader from being promoted in place', async () => {
    const { writer, reader } = await cluster.instances()
    await writeUntil('a long replay', hasLongReplay)
    process.kill(writer.pid!, 'SIGKILL')
    assert.equal((await cluster.writerAfter(writer, reader)).enginePid, reader.enginePid)
    assert.equal(await select('sum(n) FROM counters'), 1000 * updates)
  })

  it('grows again on the new writer', async () => {
    await writeUntil('the distance has grown', async () => (await walSizeMib()) > 8)
  })

  it("grows again after a crash of the writer's engine, which the reader has outlived", async () => {
    const { writer, reader } = await cluster.instances()
    process.kill(writer.enginePid!, 'SIGKILL')
    await until(
      'the engine is back',
      () =>
        walSizeMib().then(
          (mib) => mib === 8,
          () => false,
        ),
      MS_MAX,
    )
    assert.equal((await cluster.instances()).reader.enginePid, reader.enginePid)
    await writeUntil('the distance has grown', async () => (await walSizeMib()) > 8)
    assert.notEqual((await cluster.instances()).reader.enginePid, reader.enginePid)
  })

  it("yields to the user's setting", async () => {
    await setParameters(home, { max_wal_size: '1000' }, 'immediate')
    await writeUntil("the user's setting", async () => (await walSizeMib()) === 1000)
  })
})

// e2e: release
/** `borealis backup` on one host: real engines check the restored data, and corruption in the store or in a table is found. */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import type { ClusterBackup } from '../../../src/region/messages/backup-messages.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { S3_CREDENTIALS, S3Server } from '../../support/fakes/s3-server.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { clusterEvents } from '../../support/region/cluster-events.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const BACKUP_MS_MAX = 120_000
const skip = (await mysqlProblem()) ?? false

describe('borealis backup', () => {
  let server: S3Server
  let home: RegionHome

  async function run(status: number, ...args: readonly string[]): Promise<string> {
    const finished = await home.borealis(...args)
    assert.equal(finished.status, status, `borealis ${args.join(' ')}: ${finished.output}`)
    return finished.output
  }

  /** @param series without the common prefix @returns NaN if it is absent */
  async function metric(series: string): Promise<number> {
    const text = await (await fetch(`http://${(await home.status()).api}/metrics`)).text()
    const line = text.split('\n').find((each) => each.startsWith(`borealis_backup_${series} `))
    return Number(line?.split(' ')[1])
  }

  const slowly = (what: string, condition: () => Promise<boolean>) =>
    until(what, () => pause(500).then(condition), BACKUP_MS_MAX)

  /** Waits until the store has all changes up to now. */
  function backedUp(cluster: string): Promise<unknown> {
    const sinceMs = Date.now() + 1000
    return slowly(`${cluster} is backed up`, async () => {
      const seconds = await metric(`restorable_age_seconds{cluster="${cluster}"}`)
      return Date.now() - 1000 * seconds > sinceMs
    })
  }

  async function asSuperuser(...statements: readonly string[]): Promise<void> {
    const client = await home.superuser()
    try {
      for (const statement of statements) await client.query(statement)
    } finally {
      await client.end()
    }
  }

  before(async () => {
    server = await S3Server.start()
    home = await RegionHome.make(['--memory-mib', '256', '--copies', '1'])
    Object.assign(home.environment, {
      BOREALIS_BACKUP_STORE: server.location,
      AWS_ACCESS_KEY_ID: S3_CREDENTIALS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: S3_CREDENTIALS.secretAccessKey,
    })
    await home.up()
    await asSuperuser(
      'CREATE TABLE goods AS SELECT id, -id AS other, ARRAY[id] AS tags FROM generate_series(1, 5000) id',
      'CREATE INDEX by_id ON goods (id); CREATE INDEX ON goods USING gin (tags); CREATE INDEX ON goods (abs(other))',
      'ALTER DATABASE template1 ALLOW_CONNECTIONS false',
    )
    await backedUp('demo')
  })
  afterEach((t) => {
    if (!t.passed) console.log(home.logs().slice(-12_000))
  })
  after(async () => {
    await home?.[Symbol.asyncDispose]()
    await server?.[Symbol.asyncDispose]()
  })

  it('shows and changes the schedule', async () => {
    assert.match(await run(0, 'backup', 'schedule'), /every 7 days/)
    assert.match(await run(2, 'backup', 'schedule', '366'), /from 1 to 365/)
    assert.match(await run(0, 'backup', 'schedule', 'OFF'), /only verified on request/)
  })

  it('finds a corrupt object, and passes after the repair', async () => {
    // The largest objects are chunks of data, not indexes of chunks.
    const data = [...server.objects].filter(([key]) => key.includes('/data/'))
    for (const [, content] of data.sort(([, a], [, b]) => b.length - a.length).slice(0, -1)) content.fill(0, 100, 110)
    assert.match(await run(1, 'backup', 'verify', 'demo'), /has failed its verification: .*data\//)
    assert.match(await run(0, 'status'), /the backup of demo has failed its verification/)
    assert.equal(await metric('failures_total{cluster="demo",kind="verify"}'), 1)
    assert.equal(await metric('verified_timestamp_seconds{cluster="demo"}'), Number.NaN)
    await slowly('it is repaired', async () => (await clusterEvents(home, 'demo', 'backupRepaired')).length > 0)

    const output = await run(0, 'backup', 'verify')
    console.log(output, await run(0, 'backup', 'list'))
    assert.match(output, /^demo: verified in .* \d{3} tables are intact$/m)
    const [{ verified, problem }] = JSON.parse(await run(0, 'backup', 'list', '--json')) as [ClusterBackup]
    assert.equal(problem, null)
    assert.equal(await metric('verify_duration_seconds{cluster="demo"}'), verified?.durationSeconds)
    assert.equal((await clusterEvents(home, 'demo', 'backupVerified')).length, 1)
  })

  it('finds an index of PostgreSQL that does not match its table', async () => {
    await asSuperuser("UPDATE pg_index SET indkey = '2' WHERE indexrelid = 'by_id'::regclass")
    await backedUp('demo')
    assert.match(await run(1, 'backup', 'verify', 'demo'), /database postgres, index public.by_id: heap tuple .* lacks/)
  })

  it('reports a store that fails, until it has recovered', async () => {
    server.fault = () => 'no bucket'
    await asSuperuser('CREATE TABLE later (id int)')
    assert.match(await run(1, 'backup', 'check'), /host-1: .*NoSuchBucket/)
    assert.match(await run(0, 'status'), /this host cannot use the backup store/)
    assert.equal(await metric('store_up{host="host-1"}'), 0)
    await slowly('uploads fail', async () => (await metric('failures_total{cluster="demo",kind="log"}')) > 0)
    assert.ok((await metric('restorable_age_seconds{cluster="demo"}')) > 9)
    server.fault = () => undefined
    assert.equal(await run(0, 'backup', 'check'), 'host-1: ok\n')
  })

  it('counts a stopped cluster as current', async () => {
    await home.api((rds) => rds.stopDBCluster({ DBClusterIdentifier: 'demo' }))
    await slowly('it has stopped', async () => (await home.status()).clusters[0]?.status === 'stopped')
    await backedUp('demo')
  })

  it('checks the tables of MySQL, with the parameters of the backup', { skip }, async () => {
    const Engine = 'aurora-mysql'
    const group = { DBClusterParameterGroupName: 'lower' }
    await home.api(async (rds) => {
      const { DBEngineVersions = [] } = await rds.describeDBEngineVersions({ Engine, DefaultOnly: true })
      const DBParameterGroupFamily = DBEngineVersions[0]?.DBParameterGroupFamily
      await rds.createDBClusterParameterGroup({ ...group, DBParameterGroupFamily, Description: 'x' })
      const lower = {
        ParameterName: 'lower_case_table_names',
        ParameterValue: '1',
        ApplyMethod: 'pending-reboot',
      } as const
      await rds.modifyDBClusterParameterGroup({ ...group, Parameters: [lower] })
      const cluster = { DBClusterIdentifier: 'my', Engine }
      await rds.createDBCluster({ ...cluster, ...group, MasterUsername: 'boss', MasterUserPassword: 'correct-horse' })
      await rds.createDBInstance({ ...cluster, DBInstanceIdentifier: 'my-1', DBInstanceClass: 'db.t4g.micro' })
    })
    await slowly('it is available', async () => (await home.writer('my')).state === 'available')
    await run(0, 'mysql', 'my', '-e', 'CREATE DATABASE shop; CREATE TABLE shop.`a``b` (id int PRIMARY KEY)')
    await backedUp('my')
    const output = await run(0, 'backup', 'verify', 'my')
    console.log(output)
    assert.match(output, /^my: verified in .* \d\d tables are intact$/m)

    await run(0, 'mysql', 'my', '-e', 'ALTER TABLE shop.`a``b` DISCARD TABLESPACE')
    await backedUp('my')
    assert.match(await run(1, 'backup', 'verify', 'my'), /has found corruption: table `shop`.`a``b`: .*discarded/)
  })

  it('leaves no instance behind', async () => {
    await slowly('the copies are deleted', async () => !/verify-/.test(`${readdirSync(join(home.root, 'instances'))}`))
  })
})

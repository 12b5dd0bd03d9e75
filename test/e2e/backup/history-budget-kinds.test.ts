// e2e: release
/** History budgets of secondaries, upgraded, multi-master and DSQL clusters, with a store in S3. */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { S3_CREDENTIALS, S3Server } from '../../support/fakes/s3-server.ts'
import { pause } from '../../support/harness/waiting.ts'
import { HistoryCluster, slowly } from '../../support/region/history-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const skip = (await mysqlProblem()) ?? false

describe('a history budget', () => {
  let server: S3Server
  let home: RegionHome

  const setBudget = (name: string) => home.succeeds('cluster', 'modify', name, '--history-budget', '16MiB')

  async function create(name: string, engine: 'postgres' | 'mysql', ...options: string[]): Promise<HistoryCluster> {
    await home.succeeds('cluster', 'create', name, '--engine', engine, ...options)
    await setBudget(name)
    const cluster = new HistoryCluster(home, name, engine)
    await cluster.createTables()
    return cluster
  }

  before(async () => {
    server = await S3Server.start()
    home = await RegionHome.make(['--no-demo', '--memory-mib', '256', '--copies', '1'])
    Object.assign(home.environment, {
      BOREALIS_BACKUP_STORE: server.location,
      AWS_ACCESS_KEY_ID: S3_CREDENTIALS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: S3_CREDENTIALS.secretAccessKey,
    })
    await home.up()
  })
  afterEach((t) => {
    if (!t.passed) console.log(home.logs().slice(-4000))
  })
  after(async () => {
    await home?.[Symbol.asyncDispose]()
    await server?.[Symbol.asyncDispose]()
  })

  it('trims a secondary, which keeps following', async () => {
    const source = await create('source', 'postgres')
    const { rows } = await source.mark()
    await home.succeeds('cluster', 'follow', 'source', 'second', '--from', server.location)
    await setBudget('second')
    const second = new HistoryCluster(home, 'second')
    async function caughtUp(): Promise<string> {
      const wanted = await source.rows()
      await slowly('it has caught up', async () => (await second.rows('now').catch(() => '')) === wanted)
      return wanted
    }
    const mark = { rows: await caughtUp(), time: new Date().toISOString() }
    await pause(2000)
    await source.write(30)
    await second.untilTrimmed(mark)
    assert.equal(await second.rows(mark.time), mark.rows)
    assert.notEqual(await caughtUp(), rows)
    for (const name of ['second', 'source']) await home.deleteCluster(name)
  })

  it('trims across a major upgrade, and a restore outlives its source', async () => {
    const cluster = await create('old', 'postgres', '--engine-version', '17')
    const early = await cluster.mark()
    await home.succeeds('cluster', 'upgrade', 'old', '--engine-version', '18')
    const late = await cluster.mark()
    await cluster.write(30)
    await cluster.untilTrimmed(late)
    for (const { time, rows } of [early, late]) assert.equal(await cluster.rows(time), rows)

    const source = { SourceDBClusterIdentifier: 'old', RestoreToTime: new Date(early.time) }
    await home.api((rds) => rds.restoreDBClusterToPointInTime({ DBClusterIdentifier: 'restored', ...source }))
    await slowly('it is created', async () =>
      (await home.status()).clusters.every(({ status }) => status !== 'creating'),
    )
    await home.deleteCluster('old')
    await home.succeeds('instance', 'create', 'restored')
    const restored = new HistoryCluster(home, 'restored')
    assert.equal(await restored.rows(), early.rows)
    assert.match(await restored.sql('SHOW server_version'), /^17/)
    await home.deleteCluster('restored')
    await slowly('the backups are deleted', async () => !server.objects.keys().some((key) => key.includes('/base-')))
  })

  it('trims the volumes of a multi-master cluster', { skip }, async () => {
    const cluster = await create('multi', 'mysql', '--writers', '2')
    const mark = await cluster.mark()
    await cluster.write(30)
    await cluster.untilTrimmed(mark)
    assert.equal(await cluster.rows(mark.time), mark.rows)
    await home.deleteCluster('multi')
  })

  it('does not apply to a DSQL cluster, whose history is shown', async () => {
    await home.succeeds('dsql', 'create', 'ledger')
    const { cluster, budgetBytes } = await slowly(
      'it is measured',
      async () => (await home.status()).dsqlClusters?.[0]?.history ?? false,
    )
    assert.equal(budgetBytes, null)
    assert.match(await home.succeeds('status'), new RegExp(`^${cluster} +\\S+Z +\\d+ MiB +- `, 'm'))
    assert.match(
      (await home.borealis('cluster', 'modify', cluster, '--history-budget', 'auto')).output,
      /is a DSQL cluster/,
    )
  })
})

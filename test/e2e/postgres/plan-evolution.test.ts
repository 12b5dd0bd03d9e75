// e2e: if-time
/** Tests parallel workers and scheduled plan evolution in a cluster that fails over to a reader of a larger class. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type pg from 'pg'
import { connectAsSuperuser } from '../../support/engines/postgres-instance.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { clusterEvents } from '../../support/region/cluster-events.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { capture, planOf } from './query-plans.ts'

const GROUP = { DBClusterParameterGroupName: 'evolution' }
const CLUSTER = { DBClusterIdentifier: 'shop', Engine: 'aurora-postgresql' }
const LOOKUP = 'SELECT sum(total) FROM orders WHERE number = 77'
const START_MS_MAX = 300_000

describe('a cluster with instances of two classes', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome

  const turnOn = (ParameterName: string, ApplyMethod: 'immediate' | 'pending-reboot') =>
    home.api((rds) =>
      rds.modifyDBClusterParameterGroup({
        ...GROUP,
        Parameters: [{ ParameterName, ParameterValue: '1', ApplyMethod }],
      }),
    )

  const addInstance = (DBInstanceIdentifier: string, DBInstanceClass: string) =>
    home.api((rds) => rds.createDBInstance({ ...CLUSTER, DBInstanceIdentifier, DBInstanceClass }))

  async function inSession<T>(use: (client: pg.Client) => Promise<T>): Promise<T> {
    const client = await home.connect('shop')
    return use(client).finally(() => client.end())
  }

  /** Waits for an instance. @returns its worker processes, parallel workers and `jit` */
  async function settingsOf(name: string): Promise<string> {
    const connect = () => connectAsSuperuser(join(home.root, 'instances', name, 'run'), port).catch(() => undefined)
    const describeIt = async () =>
      (await home.api((rds) => rds.describeDBInstances({ DBInstanceIdentifier: name }))).DBInstances?.[0]
    await until(
      `${name} is available`,
      async () => (await describeIt())?.DBInstanceStatus === 'available',
      START_MS_MAX,
    )
    const port = (await describeIt())?.Endpoint?.Port ?? 0
    const client = await until(`a session of ${name}`, connect, START_MS_MAX)
    const show = `SELECT current_setting(unnest('{max_worker_processes, max_parallel_workers, jit}'::text[])) AS value`
    const { rows } = await client.query(show).finally(() => client.end())
    return rows.map(({ value }) => value).join(' ')
  }

  before(async () => {
    home = await RegionHome.make(['--no-demo', '--memory-mib', '128', '--copies', '1'])
    await home.up()
    await home.api((rds) =>
      rds.createDBClusterParameterGroup({
        ...GROUP,
        DBParameterGroupFamily: 'aurora-postgresql17',
        Description: 'test',
      }),
    )
    await turnOn('rds.enable_plan_management', 'pending-reboot')
    await turnOn('apg_plan_mgmt.use_plan_baselines', 'immediate')
    const login = { MasterUsername: 'postgres', MasterUserPassword: 'apples-and-pears' }
    await home.api((rds) => rds.createDBCluster({ ...CLUSTER, ...GROUP, ...login, EngineVersion: '17.12' }))
    await addInstance('small', 'db.t4g.medium')
  })
  after(async () => home?.[Symbol.asyncDispose]())

  it('has parallel workers for each class, and worker processes for the largest', async () => {
    assert.equal(await settingsOf('small'), '8 8 off')
    await addInstance('large', 'db.r6g.8xlarge')
    assert.equal(await settingsOf('large'), '64 16 off')
    await home.succeeds('failover', 'shop')
    assert.equal(await settingsOf('small'), '64 8 off')
  })

  it('approves a plan that is faster on a clone, once the parameter is set', async () => {
    await inSession((client) =>
      client.query(`CREATE EXTENSION apg_plan_mgmt CASCADE;
        CREATE TABLE orders AS SELECT i AS number, i % 50 AS total FROM generate_series(1, 100000) i; ANALYZE orders`),
    )
    await inSession(async (client) => {
      await capture(client, LOOKUP, 1)
      await client.query('CREATE INDEX ON orders (number)')
      const [, plan] = await capture(client, LOOKUP, 2)
      await home.succeeds('recommendations', 'shop', '--analyze')
      assert.equal(await planOf(client, LOOKUP), 'Seq Scan')

      await turnOn('apg_plan_mgmt.auto_evolve', 'immediate')
      const output = await home.succeeds('recommendations', 'shop', '--analyze')
      assert.equal(await planOf(client, LOOKUP), 'Index Scan', output)
      const events = await clusterEvents(home, 'shop', 'planApproved', 'planEvolutionFailed')
      assert.match(
        events.join('\n'),
        new RegExp(`^Approved plan ${plan?.plan_hash} of statement ${plan?.sql_hash} .* ms\\.$`),
      )
    })
  })
})

// e2e: if-time
/** Performance Insights and Enhanced Monitoring with real engines. Loads are sessions that wait for a lock, which costs nothing. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { CloudWatch } from '@aws-sdk/client-cloudwatch'
import { CloudWatchLogs } from '@aws-sdk/client-cloudwatch-logs'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { until } from '../../support/harness/waiting.ts'
import { InsightsCluster, type Session } from '../../support/region/insights-cluster.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

/** Sends a statement that will not end. */
const begin = (session: Session, statement: string): void => void session.query(statement).catch(() => {})

/** Lets two sessions wait for a row that a third one has changed. */
async function blockTwoSessions(cluster: InsightsCluster, table: string): Promise<void> {
  const [holder, ...waiters] = [await cluster.connect(), await cluster.connect(), await cluster.connect()]
  await holder.query(`CREATE TABLE ${table} (id int PRIMARY KEY, owner text)`)
  await holder.query(`INSERT INTO ${table} VALUES (4711, 'nobody')`)
  await holder.query('BEGIN')
  await holder.query(`UPDATE ${table} SET owner = 'first' WHERE id IN (4711)`)
  for (const [i, waiter] of waiters.entries()) {
    if (cluster.engine === 'mysql') await waiter.query('SET innodb_lock_wait_timeout = 3600')
    // MySQL 9.7 cannot show an emoji in `information_schema`.
    begin(waiter, `UPDATE ${table} SET owner = 'private ${i} 😀' /* private */ WHERE id = 4711`)
  }
}

const valuesOf = async (cluster: InsightsCluster, group: string, statement: string) =>
  (await cluster.keys(group, { 'db.sql.id': statement })).map(({ Dimensions }) => Dimensions?.[`${group}.name`])

/** Waits for a plan, which an engine on a busy machine may not find in time. */
const planOf = (cluster: InsightsCluster, id: string): Promise<string> =>
  until('there is a plan', () => cluster.plan(id).then(({ isAvailable, text }) => isAvailable && text), 60_000)

describe('Performance Insights of PostgreSQL', () => {
  const UPDATE = 'UPDATE seats SET owner = $1 WHERE id = $2'
  let cluster: InsightsCluster
  let id = ''
  withSharedRegion(async (home) => {
    cluster = await InsightsCluster.create(home, 'busy', 'postgres', '--readers', '1')
    const MonitoringRoleArn = 'arn:aws:iam::123456789012:role/monitoring'
    await home.api((rds) =>
      rds.modifyDBInstance({ DBInstanceIdentifier: 'busy-1', MonitoringInterval: 1, MonitoringRoleArn }),
    )
    await blockTwoSessions(cluster, 'seats')
    id = await cluster.statementId(UPDATE, { 'db.wait_event.name': 'Lock:tuple' })
  })
  after(() => cluster?.closeSessions())

  it('shows the load of each second by wait event', async () => {
    const MetricQueries = [{ Metric: 'db.load.avg', GroupBy: { Group: 'db.wait_event' }, Filter: { 'db.sql.id': id } }]
    await until('a second has both waits', async () => {
      const range = { StartTime: new Date(Date.now() - 60_000), EndTime: new Date(), PeriodInSeconds: 1 }
      const { MetricList = [] } = await cluster.pi.getResourceMetrics({ ...cluster.resource, ...range, MetricQueries })
      const last = MetricList[0]?.DataPoints?.findLastIndex(({ Value }) => Value !== undefined) ?? -1
      const loads = MetricList.map(({ Key, DataPoints }) => [
        Key?.Dimensions?.['db.wait_event.name'],
        DataPoints?.[last]?.Value,
      ])
      return `${loads.filter(([, load]) => load).sort()}` === ',2,Lock:transactionid,1,Lock:tuple,1'
    })
    assert.deepEqual(await valuesOf(cluster, 'db.user', id), ['postgres'])
    assert.deepEqual(await valuesOf(cluster, 'db', id), ['postgres'])
    assert.match(`${await valuesOf(cluster, 'db.host', id)}`, /^127\./)
  })

  it('shows the plan of a statement without its values', async () => {
    assert.match(await planOf(cluster, id), /^Update on seats.*Index Scan using seats_pkey.*\(id = \$2\)/s)
  })

  it('plans a statement with the rights of its user', async () => {
    const master = await cluster.connect()
    await master.query(`CREATE USER ann PASSWORD 'correct-horse'; GRANT CREATE ON SCHEMA public TO ann`)
    const ann = await cluster.connect({ user: 'ann', password: 'correct-horse' })
    await ann.query(`CREATE FUNCTION planner() RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
      BEGIN RESET SESSION AUTHORIZATION; EXCEPTION WHEN OTHERS THEN END;
      BEGIN RESET ROLE; EXCEPTION WHEN OTHERS THEN END;
      RETURN current_user || ' ' || session_user; END $$`)
    begin(ann, 'SELECT FROM pg_sleep(3600) AS s WHERE s::text = planner()')
    const own = await cluster.statementId('SELECT FROM pg_sleep($1) AS s WHERE s::text = planner()')
    assert.match(await planOf(cluster, own), /'ann ann'/)
  })

  it('is shown by borealis top', async () => {
    const output = await cluster.home.succeeds('top', 'busy', '--last', '10m')
    assert.match(output, /^busy-1, writer of busy: \d\.\d\d active sessions.*\nhistory: seconds since /)
    assert.match(output, /% {2}Lock:\w+ +UPDATE seats SET owner = \$1 WHERE id = \$2\n/)
    assert.match((await cluster.home.borealis('top', 'busy-2')).output, /is off for busy-2: .* modify busy --insights/)
  })

  it('reports the load to CloudWatch and Prometheus, and counts its own session nowhere', async () => {
    await until(
      'Prometheus has the load',
      async () => {
        const text = await (await fetch(`${cluster.client.endpoint}/metrics`)).text()
        const value = (name: string) =>
          new RegExp(`^borealis_${name}{cluster="busy",instance="busy-1"} (.*)`, 'm').exec(text)?.[1]
        return `${['db_load', 'db_load_cpu', 'db_load_non_cpu', 'connections'].map(value)}` === '3,0,3,5'
      },
      90_000,
    )
    const { Datapoints = [] } = await new CloudWatch(cluster.client).getMetricStatistics({
      ...{ Namespace: 'AWS/RDS', MetricName: 'DBLoadNonCPU', Period: 60, Statistics: ['Maximum'] },
      ...{ StartTime: new Date(Date.now() - 600_000), EndTime: new Date(Date.now() + 60_000) },
      Dimensions: [{ Name: 'DBInstanceIdentifier', Value: 'busy-1' }],
    })
    assert.ok(Datapoints.some(({ Maximum = 0 }) => Maximum >= 3))
  })

  it('writes the figures of the operating system to RDSOSMetrics', async () => {
    const logs = new CloudWatchLogs(cluster.client)
    const stream = { logGroupName: 'RDSOSMetrics', logStreamName: cluster.resource.Identifier }
    const message = await until('there is a document', async () => {
      const { events } = await logs.getLogEvents(stream).catch(() => ({ events: [] }))
      return events?.at(-1)?.message
    })
    const { engine, instanceID, cpuUtilization, memory, tasks, fileSys, processList } = JSON.parse(message)
    assert.deepEqual([engine, instanceID], ['POSTGRES', 'busy-1'])
    assert.ok(cpuUtilization.total >= 0 && cpuUtilization.total <= 100)
    assert.ok(memory.total > memory.free && tasks.total > 10 && fileSys[0].total > 0)
    assert.ok(processList.some(({ name, rss }: { name: string; rss: number }) => /checkpointer/.test(name) && rss > 0))
  })

  it('keeps the history through a failover, and samples the new reader', async () => {
    const { home, resource } = cluster
    await home.succeeds('failover', 'busy')
    await until(
      'it is a reader',
      async () => {
        const { instances } = await home.status()
        return instances.some(
          ({ name, role, state }) => name === 'busy-1' && role === 'reader' && state === 'available',
        )
      },
      90_000,
    )
    const range = { StartTime: new Date(), EndTime: new Date(Date.now() + 120_000), PeriodInSeconds: 1 }
    await until(
      'the reader is sampled',
      async () => {
        const { MetricList } = await cluster.pi.getResourceMetrics({
          ...resource,
          ...range,
          MetricQueries: [{ Metric: 'db.load.avg' }],
        })
        return MetricList?.[0]?.DataPoints?.some(({ Value }) => Value === 0)
      },
      90_000,
    )
    assert.equal(await cluster.statementId(UPDATE), id)
    assert.match(await planOf(cluster, id), /^Update on seats/)
  })

  it('deletes the history when it is turned off', async () => {
    const folder = join(cluster.home.root, 'insights')
    assert.ok(existsSync(join(folder, `${cluster.resource.Identifier}.sqlite`)))
    await cluster.home.succeeds('cluster', 'modify', 'busy', '--no-insights')
    await until('it is deleted', () => !existsSync(join(folder, `${cluster.resource.Identifier}.sqlite`)))
    await assert.rejects(cluster.keys('db.user'), { name: 'NotAuthorizedException' })
  })
})

describe('Performance Insights of MySQL', { skip: await mysqlProblem() }, () => {
  let cluster: InsightsCluster
  withSharedRegion(async (home) => {
    cluster = await InsightsCluster.create(home, 'crowded', 'mysql')
    await (await cluster.connect()).query('CREATE DATABASE shop')
  })
  after(() => cluster?.closeSessions())

  it('shows waits for rows, and the plan of a running statement', async () => {
    await blockTwoSessions(cluster, 'shop.seats')
    const filter = { 'db.wait_event.name': 'wait/lock/innodb/row', 'db.user.name': 'admin' }
    const id = await cluster.statementId('UPDATE shop.seats SET owner = ? WHERE id = ?', filter)
    const plan = await planOf(cluster, id)
    assert.match(plan, /UPDATE +seats +range +PRIMARY/)
    assert.doesNotMatch(plan, /4711|private/)
  })

  it('leaves the checks of the supervisor working while a statement has an emoji', async () => {
    await cluster.connect()
    await until('it counts the new session', async () => (await cluster.home.writer(cluster.name)).connections === 5)
  })

  it('records counters', async () => {
    const MetricQueries = [{ Metric: 'db.Users.Threads_connected.max' }, { Metric: 'os.memory.total.avg' }]
    await until('there are counters', async () => {
      const range = { StartTime: new Date(Date.now() - 600_000), EndTime: new Date() }
      const { MetricList = [] } = await cluster.pi.getResourceMetrics({ ...cluster.resource, ...range, MetricQueries })
      return MetricList.every(({ DataPoints }) => DataPoints?.some(({ Value = 0 }) => Value > 0))
    })
  })
})

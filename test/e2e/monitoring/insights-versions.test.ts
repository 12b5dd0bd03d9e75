// e2e: release
/**
 * Performance Insights with every version of the engines: samples, statistics of statements, and for PostgreSQL the capture of
 * parameters, whose values must reach no file. It also fills a history to its real limit. It takes about three minutes:
 *
 *   node_modules/.bin/node test/e2e/monitoring/insights-versions.test.ts
 *
 * `BOREALIS_MYSQL` names another server of MySQL. `--test-name-pattern` of Node chooses cases.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { MAJORS } from '../../../src/engine/postgres/versions/versions.ts'
import { homeAt, instanceSocket } from '../../../src/host/home/home.ts'
import { captureExecutions } from '../../../src/host/insights/held-executions.ts'
import { BlockStore } from '../../../src/insights/history/block-store.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { InsightsCluster, type Session } from '../../support/region/insights-cluster.ts'
import { filesWithPrivateValue, PRIVATE } from '../../support/region/recommendation-check.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

const WAIT_MS = 120_000
const VALUE = `${PRIVATE} it's\n\tü 😀`

/** Repeats a statement until its session ends. */
async function keepRunning(session: Session, statement: string, values?: readonly string[]): Promise<void> {
  try {
    for (;;) await session.query(statement, values)
  } catch {
    // The test has ended the session, or its instance.
  }
}

/** Checks the statistics of a statement that sleeps for 200 ms, and returns one row. */
async function checkStatistics(cluster: InsightsCluster, id: string, names: readonly string[]): Promise<void> {
  const AdditionalMetrics = names.map((name) => `db.sql_tokenized.stats.${name}.avg`)
  const metrics = await until(
    'there are statistics',
    async () =>
      (await cluster.keys('db.sql_tokenized', { 'db.sql.id': id }, { AdditionalMetrics }))[0]?.AdditionalMetrics,
    WAIT_MS,
  )
  const [callsPerSecond = 0, ms = 0, rows] = AdditionalMetrics.map((name) => metrics[name])
  assert.ok(callsPerSecond > 0 && callsPerSecond < 5.2 && ms >= 200 && ms < 2000 && rows === 1, JSON.stringify(metrics))
  const { Features } = await cluster.pi.getResourceMetadata(cluster.resource)
  assert.equal(Features?.SQL_DIGEST_STATISTICS?.Status, 'ENABLED')
}

describe('Performance Insights', { concurrency: true }, () => {
  let home: RegionHome
  withSharedRegion((shared) => {
    home = shared
  })

  async function create(
    context: TestContext,
    [engine, version]: readonly [InsightsCluster['engine'], string?],
    parameters: Record<string, string>,
  ): Promise<InsightsCluster> {
    const name = `${engine}-${version?.replace('.', '-') ?? 'default'}`
    const cluster = await InsightsCluster.create(home, name, engine, ...(version ? ['--engine-version', version] : []))
    context.after(() => cluster.closeSessions())
    await cluster.rebootWith(parameters)
    return cluster
  }

  function logOf({ name }: InsightsCluster): string {
    const folder = join(home.root, 'instances', `${name}-1`, 'logs')
    return readdirSync(folder)
      .map((file) => readFileSync(join(folder, file), 'utf8'))
      .join('')
  }

  // 13 has no statistics of statements. `postgres-13.test.ts` checks its samples.
  for (const major of MAJORS.filter((each) => each > 13))
    it(`of PostgreSQL ${major} has samples and statistics, and captures values that reach no file`, async (context) => {
      const cluster = await create(context, ['postgres', `${major}`], {
        shared_preload_libraries: 'pg_stat_statements',
        log_destination: major >= 15 ? 'stderr,csvlog,jsonlog' : 'stderr,csvlog',
        log_error_verbosity: major % 2 === 0 ? 'verbose' : 'default',
      })
      const text = 'SELECT $1::text FROM pg_sleep($2)'
      const wanted = { text, user: 'postgres', database: 'postgres', runningMs: 0 }
      const capture = (more = {}) =>
        captureExecutions(instanceSocket(homeAt(home.root), `${cluster.name}-1`), [{ ...wanted, ...more }])
      void keepRunning(await cluster.connect(), text, [VALUE, '0.2'])
      const id = await cluster.statementId(text, { 'db.wait_event.name': 'Timeout:PgSleep' })
      // A host plans only a few statements at once, and all versions run concurrently.
      const plan = await until('the host has time to plan', async () => {
        const { text } = await cluster.plan(id)
        return !text.endsWith('try again.') && text
      })
      assert.match(plan, /Function Scan on pg_sleep/)
      await checkStatistics(cluster, id, ['calls_per_sec', 'avg_latency_per_call', 'rows_per_call'])
      assert.deepEqual(await capture(), [{ text, values: [VALUE, '0.2'], user: 'postgres', database: 'postgres' }])

      // A statement that begins during a capture, and ends after it.
      const client = await home.connect(cluster.name)
      context.after(() => client.end())
      const isCapturing = async () =>
        (await client.query('SHOW log_min_duration_sample')).rows[0].log_min_duration_sample === '0'
      await until('the capture has ended', async () => !(await isCapturing()))
      const empty = capture({ user: 'nobody' })
      await until('a capture has begun', isCapturing)
      await client.query('SELECT $1::text AS late FROM pg_sleep(17)', [VALUE])
      assert.deepEqual(await empty, [null])

      // The supervisor is killed while the pipe has long entries.
      void capture({ user: 'nobody' })
      await until('a capture has begun', isCapturing)
      const { pid } = await home.writer(cluster.name)
      assert(pid)
      process.kill(pid, 'SIGSTOP')
      // The session waits as soon as the pipe is full.
      await Promise.race([client.query('SELECT length($1)', [VALUE.repeat(1500)]).catch(() => {}), pause(1000)])
      process.kill(pid, 'SIGKILL')
      await cluster.untilRestarted((now) => now.pid !== pid)
      const [setting] = ((await (await cluster.connect()).query('SHOW log_timezone')) as { rows: object[] }).rows
      assert.deepEqual(setting, { log_timezone: 'UTC' })
      assert.doesNotMatch(logOf(cluster), /duration: |\d GMT/)
      assert.equal(filesWithPrivateValue(home), '')
    })

  async function checkMysql(cluster: InsightsCluster): Promise<void> {
    void keepRunning(await cluster.connect(), 'SELECT ? AS prepared, SLEEP(0.2)', [VALUE])
    void keepRunning(await cluster.connect(), `SELECT '${PRIVATE}' AS plain, SLEEP(0.2)`)
    const filter = { 'db.wait_event.name': 'wait/synch/cond/sql/sleep', 'db.application.name': 'checkout' }
    await cluster.statementId('SELECT ? AS prepared, SLEEP(?)', filter)
    const id = await cluster.statementId('SELECT ? AS plain, SLEEP(?)', filter)
    await checkStatistics(cluster, id, ['count_star_per_sec', 'sum_timer_wait_per_call', 'sum_rows_sent_per_call'])
    // A row of the process list that needs two packets.
    void keepRunning(await cluster.connect(), `SELECT SLEEP(1000) AS large, LENGTH('${'x'.repeat(17 << 20)}')`)
    await cluster.statementId('SELECT SLEEP(?) AS large, LENGTH(? ...')
    assert.equal(filesWithPrivateValue(home), '')
  }

  it('of MySQL has samples and statistics', async (context) =>
    checkMysql(await create(context, ['mysql'], { performance_schema: '1' })))
})

it('a history stays below 200 MB on the disk, and loses its oldest seconds first', (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-history-'))
  context.after(() => rmSync(folder, { recursive: true }))
  const store = new BlockStore(join(folder, 'history.sqlite'))
  const [start, random] = [1_800_000_000 - (1_800_000_000 % 86_400), randomBytes(400_000)]
  let mostBytes = 0
  // Three days of 150 kB a minute, trimmed as often as by a host.
  for (let now = start; now < start + 3 * 86_400; now += 60) {
    store.put({ tier: 0, start: now, sampledSeconds: 60, data: random.subarray(0, 100_000 + ((now * 7919) % 100_003)) })
    if (now % 3600 === 0) store.put({ tier: 1, start: now, sampledSeconds: 3600, data: random })
    if (now % 300 !== 0) continue
    const bytes = readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0)
    mostBytes = Math.max(mostBytes, bytes)
    store.trim(now, 7 * 86_400)
  }
  context.diagnostic(`at most ${mostBytes} bytes`)
  assert.ok(mostBytes > 180_000_000 && mostBytes <= 200_000_000)
  assert.ok((store.oldest(0) ?? 0) > start + 86_400)
  assert.equal(store.oldest(1), start)
  store.close()
})

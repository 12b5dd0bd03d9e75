// e2e: if-time
/**
 * `node test/e2e/global/store-following.test.ts`: a secondary that follows the backup store of another home, through everything that can happen to
 * it and to its source. It takes some minutes, as each piece needs more than 10 s. `--measure` only measures its lag.
 */
import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, it } from 'node:test'
import { parseArgs } from 'node:util'
import pg from 'pg'
import { childrenOf, titleOf } from '../../../src/system/process/processes.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { clusterEvents } from '../../support/region/cluster-events.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const PATIENCE_MS = 120_000
const ACCOUNTS = 1000

const { values } = parseArgs({ options: { measure: { type: 'boolean' } } })
const folder = mkdtempSync(join(tmpdir(), 'borealis-following-'))
process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
chmodSync(folder, 0o755)
const store = mkdtempSync(join(folder, 'store-'))
const keyFile = join(folder, 'recovery.key')

const source = await RegionHome.make(['--copies', '1'])
const home = await RegionHome.make(['--no-demo', '--copies', '1'])
after(() => Promise.all([home, source].map((each) => each[Symbol.asyncDispose]())))
source.environment.BOREALIS_BACKUP_STORE = store

/** Connects to an instance of the cluster `demo`. */
async function connect(where: RegionHome): Promise<pg.Client> {
  const { host, port } = (await where.status()).instances.find(({ cluster }) => cluster === 'demo') ?? assert.fail()
  const ssl = { ca: readFileSync(join(where.root, 'authority.crt'), 'utf8'), host }
  const client = new pg.Client({ host, port, ssl, user: 'postgres', password: await source.passwordOf('demo') })
  client.on('error', () => {})
  await client.connect()
  return client
}

async function query(where: RegionHome, sql: string): Promise<pg.QueryResult> {
  const client = await connect(where)
  return client.query(sql).finally(() => client.end())
}

/** Waits until the secondary has a mark. Whatever it shows until then must be consistent. */
async function arrives(mark: string): Promise<void> {
  const sql = `SELECT (SELECT sum(balance)::int FROM account) AS sum, EXISTS (SELECT FROM mark WHERE name = '${mark}') AS has`
  const has = async (): Promise<boolean> => {
    const [row] = (await query(home, sql).catch(() => undefined))?.rows ?? []
    assert.equal(row?.sum ?? 0, 0)
    return row?.has === true
  }
  await until(`${mark} arrives`, async () => (await has()) || pause(250).then(() => false), PATIENCE_MS)
}

async function write(mark: string): Promise<void> {
  const insert = () =>
    query(source, `INSERT INTO mark VALUES ('${mark}') ON CONFLICT DO NOTHING`).catch(() => undefined)
  await until(`${mark} is written`, insert, PATIENCE_MS)
}

async function refuses(reason: RegExp, ...args: readonly string[]): Promise<void> {
  const { status, output } = await home.borealis(...args)
  assert.notEqual(status, 0, output)
  assert.match(output, reason)
}

async function step(name: string, body: () => Promise<unknown>): Promise<void> {
  const startedMs = performance.now()
  await body()
  console.log(`${name}: ${((performance.now() - startedMs) / 1000).toFixed(1)} s`)
}

let isLoaded = true
async function transfer(): Promise<void> {
  const [from, to] = [0, 1].map(() => 1 + Math.floor(Math.random() * ACCOUNTS))
  const sql = `UPDATE account SET balance = balance - 7 WHERE id = ${from}; UPDATE account SET balance = balance + 7 WHERE id = ${to};
    INSERT INTO filler SELECT md5(random()::text) FROM generate_series(1, 300)`
  // The writer is restarted meanwhile.
  await query(source, sql).catch(() => {})
}

async function begin(): Promise<void> {
  await Promise.all([source.up(), home.up()])
  await query(
    source,
    `CREATE TABLE account AS SELECT id, 0 AS balance FROM generate_series(1, ${ACCOUNTS}) id;
     CREATE TABLE filler (text text); CREATE TABLE mark (name text PRIMARY KEY)`,
  )
  writeFileSync(keyFile, await succeeds(source, 'snapshot', 'key').then((text) => text.split('\n')[0] ?? ''))
  await until('the backup has begun', async () => (await source.status()).clusters[0]?.backup ?? undefined, PATIENCE_MS)
}

async function measure(): Promise<void> {
  const lags: Promise<number>[] = []
  for (let i = 0; i < 20; i++, await pause(1500)) {
    await write(`m${i}`)
    const writtenMs = performance.now()
    lags.push(arrives(`m${i}`).then(() => (performance.now() - writtenMs) / 1000))
  }
  const seconds = (await Promise.all(lags)).sort((a, b) => a - b).map((each) => each.toFixed(1))
  console.log(`a commit is visible after ${seconds[0]} to ${seconds.at(-1)} s, median ${seconds[10]} s`)
}

async function prove(): Promise<void> {
  await step('it refuses what a secondary cannot do', async () => {
    await assert.rejects(query(home, `INSERT INTO mark VALUES ('no')`), /read-only transaction/)
    await refuses(/read-only secondary of demo/, 'failover', 'demo')
    await refuses(/cannot be backtracked/, 'backtrack', 'demo', '1 second ago')
    const change = { DBClusterIdentifier: 'demo', MasterUserPassword: 'another-password' }
    await assert.rejects(
      home.api((rds) => rds.modifyDBCluster(change)),
      /change it there/,
    )
    const { clusters, instances } = await home.status()
    assert.notEqual(clusters[0]?.kmsKey, (await source.status()).clusters[0]?.kmsKey)
    assert.deepEqual(
      instances.map(({ role }) => role),
      ['reader'],
    )
    assert.match(await succeeds(home, 'status'), /demo follows demo in .*it has the data of/)
  })
  await step('it continues after kills, and on a new timeline, without a restart of the reader', async () => {
    const { pid, instances } = await home.status()
    process.kill(childrenOf(pid).find((child) => titleOf(child).includes('follower-main')) ?? assert.fail(), 'SIGKILL')
    process.kill((await source.writer()).enginePid ?? assert.fail(), 'SIGKILL')
    await write('recovered')
    process.kill(pid, 'SIGKILL')
    await until('the region starts again', () => home.up().catch(() => undefined))
    await write('restarted')
    await arrives('restarted')
    assert.equal((await home.status()).instances[0]?.run, instances[0]?.run)
  })
  await step('it is copied anew when its source is backtracked', async () => {
    const time = new Date().toISOString()
    await pause(2500)
    await write('undone')
    await succeeds(source, 'backtrack', 'demo', time)
    await write('backtracked')
    await arrives('backtracked')
    assert.equal((await query(home, `SELECT FROM mark WHERE name = 'undone'`)).rowCount, 0)
    assert.match((await clusterEvents(home, 'demo', 'secondaryCopying')).join(), /backtracked/)
  })
  await step('it is promoted with all that the store has', async () => {
    isLoaded = false
    await write('last')
    const writtenMs = Date.now()
    await write('later')
    const storedMs = async () => Date.parse((await source.status()).clusters[0]?.backup?.latest ?? '')
    await until('the store has it', async () => (await transfer().then(storedMs)) > writtenMs + 1000, PATIENCE_MS)
    await source.down()
    const earlier = await connect(home)
    console.log((await succeeds(home, 'cluster', 'promote', 'demo')).trim())
    await assert.rejects(earlier.query('SELECT 1'), /not queryable/)
    await query(home, `INSERT INTO mark VALUES ('promoted')`)
    await arrives('last')
    await refuses(/not a secondary/, 'cluster', 'promote', 'demo')
    await succeeds(home, 'volume', 'check', 'demo')
  })
}

it('a secondary follows a backup store through kills and a backtrack, and is promoted', async () => {
  await step('the source is backed up', begin)
  const load = (async () => {
    for (; isLoaded; await pause(400)) await transfer()
  })()
  try {
    await step('it is copied under load, and follows', async () => {
      await refuses(/recovery key opens no backup/, 'cluster', 'follow', 'demo', '--from', store)
      await refuses(
        /no continuous backup of other/,
        'cluster',
        'follow',
        'other',
        '--from',
        store,
        '--key-file',
        keyFile,
      )
      console.log((await succeeds(home, 'cluster', 'follow', 'demo', '--from', store, '--key-file', keyFile)).trim())
      await write('first')
      await arrives('first')
    })
    await (values.measure ? measure() : prove())
  } catch (error) {
    console.log(await succeeds(home, 'status'), home.logs())
    throw error
  } finally {
    isLoaded = false
    await load
  }
})

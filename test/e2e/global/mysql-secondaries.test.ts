// e2e: if-time
/**
 * `node test/e2e/global/mysql-secondaries.test.ts`: secondaries of MySQL through what is particular to its binary log: a failover within the
 * primary region, a purged log, a time without instances, and a backup store as the source. `--measure` only measures the lag of
 * a reader at 80 ms round trip, under half of the writer's maximum load.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { parseArgs } from 'node:util'
import type { Query } from '../../../src/engine/mysql/sql/session.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { GlobalDatabase, PATIENCE_MS, type Side } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { EAST, succeeds } from '../../support/global/paired-regions.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { onServer } from '../../support/load/mysql-load.ts'

const CLIENTS = 8
const [MAXIMUM_MS, MEASURED_MS] = [5000, 20_000]
/** The pauses between two marks on the writer, and between two queries of the reader. */
const [MARK_MS, PROBE_MS] = [50, 10]

const { values } = parseArgs({ options: { measure: { type: 'boolean' }, copies: { type: 'string', default: '6' } } })
const upArguments = ['--no-demo', '--memory-mib', '256', '--copies', values.copies]
const store = mkdtempSync(join(tmpdir(), 'borealis-store-'))
process.on('exit', () => rmSync(store, { recursive: true, force: true }))
const environmentOf = (region: string) => (region === EAST ? { BOREALIS_BACKUP_STORE: store } : {})
let database: GlobalDatabase
let primary: Side
let secondary: Side

const step = (name: string, body: () => Promise<void>): void => void it(name, () => database.explaining(body))

let lastId = 0
const insert = (): string => `INSERT INTO ledger VALUES (${--lastId}, '${'x'.repeat(200)}')`

/** Inserts a row on the primary. @returns its number */
async function write(): Promise<number> {
  await database.ask(() => database.connectGlobal(primary), `${insert()} ON DUPLICATE KEY UPDATE id = id`)
  return lastId
}

/** @param perSecond infinite: as fast as possible @returns the transactions per second */
async function runLoad(ms: number, perSecond: number): Promise<number> {
  const startedMs = performance.now()
  let count = 0
  const client = async (): Promise<void> => {
    const session = await database.connectGlobal(primary)
    while (performance.now() - startedMs < ms) {
      const earlyMs = startedMs + (count++ / perSecond) * 1000 - performance.now()
      if (earlyMs > 0) await pause(earlyMs)
      await session.query(insert())
    }
    session.destroy()
  }
  await Promise.all(Array.from({ length: CLIENTS }, client))
  return Math.round((count / (performance.now() - startedMs)) * 1000)
}

async function measure(): Promise<void> {
  const maximum = await runLoad(MAXIMUM_MS, Number.POSITIVE_INFINITY)
  await database.untilHas(secondary, [await write()])
  const [writer, reader] = await Promise.all([database.connectGlobal(primary), database.connectTo(secondary)])
  const writtenMs: number[] = []
  const seenMs: number[] = []
  let isWriting = true
  const mark = async (): Promise<void> => {
    for (const endMs = performance.now() + MEASURED_MS; performance.now() < endMs; await pause(MARK_MS)) {
      await writer.query(`INSERT INTO ledger VALUES (${writtenMs.length + 1}, '')`)
      writtenMs.push(performance.now())
    }
    isWriting = false
  }
  const probe = async (): Promise<void> => {
    for (; isWriting || seenMs.length < writtenMs.length; await pause(PROBE_MS)) {
      const [row] = await reader.query('SELECT max(id) AS last FROM ledger')
      while (seenMs.length < Number(row?.last)) seenMs.push(performance.now())
    }
  }
  const [rate] = await Promise.all([runLoad(MEASURED_MS, maximum / 2), mark(), probe()])
  for (const session of [writer, reader]) session.destroy()
  const lags = writtenMs.map((ms, i) => Math.round(seenMs[i]! - ms)).sort((a, b) => a - b)
  const [median, p99] = [0.5, 0.99].map((share) => lags[Math.floor(lags.length * share)])
  console.log(`at ${rate} of at most ${maximum} inserts a second: ${median} ms behind (median), ${p99} ms (p99)`)
}

const readerOf = async ({ home, cluster }: Side) =>
  (await home.status()).instances.find((each) => each.cluster === cluster)

async function failOverWithinRegion(): Promise<void> {
  await database.addInstance(primary, 2)
  const isReady = async () => (await primary.home.status()).instances.every(({ state }) => state === 'available')
  await until('the primary has a reader', isReady, PATIENCE_MS)
  const earlier = await readerOf(secondary)
  const load = database.load(primary)
  try {
    await load.commits()
    await succeeds(primary.home, 'failover', primary.cluster)
    await load.commits()
  } finally {
    await load[Symbol.asyncDispose]()
  }
  console.log(`writes through the global endpoint were interrupted for ${load.longestGapMs} ms`)
  await database.untilHas(secondary, [...load.acknowledged.keys()])
  assert.equal((await readerOf(secondary))?.enginePid, earlier?.enginePid)
}

async function purgeLog(): Promise<void> {
  const { home, cluster } = secondary
  const earlier = await readerOf(secondary)
  await onServer(home, (query) => query('STOP REPLICA'), earlier?.name)
  const missed = await write()
  const purge = async (query: Query) => {
    await query('FLUSH BINARY LOGS')
    await query(`PURGE BINARY LOGS TO '${(await query('SHOW BINARY LOGS')).at(-1)?.Log_name}'`)
  }
  await onServer(primary.home, purge, (await primary.home.writer(primary.cluster)).name)
  const purgedMs = Date.now()
  const dataMs = async () => {
    const askedMs = Date.now()
    const { members = [] } = (await home.status()).globalClusters?.[0] ?? {}
    return askedMs - (members.find(({ region }) => region === secondary.region)?.lagMs ?? askedMs)
  }
  await until(`${cluster} has the purge`, async () => (await dataMs()) > purgedMs, PATIENCE_MS)
  // The engine restarts on its old view.
  process.kill(earlier?.enginePid ?? assert.fail(), 'SIGKILL')
  await database.untilHas(secondary, [missed, await write()])
  assert.match(home.logs(), /binary log with the transactions that it lacks has been purged/)
  assert.deepEqual(await database.reseedsOf(secondary), [])
}

async function goHeadless(): Promise<void> {
  await secondary.home.api((rds) => rds.deleteDBInstance({ DBInstanceIdentifier: `${secondary.cluster}-1` }))
  await until('the reader is gone', async () => (await readerOf(secondary)) === undefined, PATIENCE_MS)
  const meanwhile = await write()
  await database.addInstance(secondary, 2)
  await database.untilHas(secondary, [meanwhile])
  await database.untilHas(secondary, [await write()])
}

async function followStore(): Promise<void> {
  const { home } = secondary
  const follower = { ...secondary, cluster: 'stored' }
  const keyFile = join(home.root, 'recovery.key')
  writeFileSync(keyFile, (await succeeds(primary.home, 'snapshot', 'key')).split('\n')[0] ?? '', { mode: 0o600 })
  const from = ['--from', store, '--key-file', keyFile]
  await succeeds(home, 'cluster', 'follow', primary.cluster, follower.cluster, ...from)
  await database.untilHas(follower, [])
  const last = await write()
  await database.untilHas(follower, [last])
  const refused = await home.borealis('mysql', follower.cluster, '-e', `USE shop; ${insert()}`)
  assert.match(refused.output, /super-read-only/)
  await succeeds(home, 'cluster', 'promote', follower.cluster)
  await succeeds(home, 'mysql', follower.cluster, '-e', `USE shop; ${insert()}`)
  await database.untilHas(follower, [last, lastId])
}

describe('a secondary of MySQL', { skip: (await mysqlProblem()) ?? false }, () => {
  before(async () => {
    database = await GlobalDatabase.start(MYSQL, { upArguments, environmentOf, roundTripMs: 80 })
    ;({ primary, secondary } = database)
    await database.explaining(() => database.create())
  })
  after(() => database[Symbol.asyncDispose]())

  if (values.measure) return step('has its lag measured', measure)
  step('keeps its reader through a failover within the primary region', failOverWithinRegion)
  step('restarts its reader from the volume when the binary log has been purged', purgeLog)
  step('stays current without instances', goHeadless)
  step('can follow the backup store, and be promoted', followStore)
})

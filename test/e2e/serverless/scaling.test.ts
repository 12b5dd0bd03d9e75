// e2e: release, alone
/**
 * Scales real engines with the kernel's cgroups, which takes minutes because capacity goes down slowly:
 *
 *   node --test [--test-name-pattern 'PostgreSQL 17'] test/e2e/serverless/scaling.test.ts
 *
 * Needs 6.5 GiB of memory and the right to create cgroups.
 */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { cgroupFiles } from '../../../src/instance/capacity/cgroup-files.ts'
import type { Cgroup } from '../../../src/system/sandbox/cgroup.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { type ClusterOptions, ServerlessCluster, type Session } from '../../support/region/serverless-cluster.ts'
import { LARGE_STATEMENT, log, MIB, RANGE, untilLimits, WAIT_MS } from './scaling-checks.ts'

const untilValue = (session: Session, statement: string, value: string): Promise<unknown> =>
  until(`${statement}: ${value}`, async () => (await session.value(statement)) === value || pause(500), WAIT_MS)

/** Repeats a statement while `body` runs. */
async function underLoad(session: Session, statement: string, body: () => Promise<void>): Promise<void> {
  let isWanted = true
  const load = async (): Promise<void> => {
    while (isWanted) await session.value(statement)
  }
  await Promise.all([
    load(),
    body().finally(() => {
      isWanted = false
    }),
  ])
}

/** @returns the capacities on the way down to the minimum */
async function stepsDown(cluster: ServerlessCluster): Promise<number[]> {
  const seen = new Set<number>()
  await until(
    'the minimum',
    async () => seen.add((await cluster.capacity()).acu ?? 0).has(RANGE.MinCapacity) || pause(1000),
    WAIT_MS,
  )
  return [...seen]
}

interface Suite {
  cluster: ServerlessCluster
  cgroup: Cgroup
  /** Stays open during all changes of capacity. */
  session: Session
}

async function startRegion(): Promise<RegionHome> {
  const home = await RegionHome.make(['--no-demo', '--copies', '1'])
  await home.up()
  log('the region runs')
  return home
}

let running: Promise<RegionHome> | undefined
after(async () => (await running)?.[Symbol.asyncDispose]())

function withCluster(name: string, options: Omit<ClusterOptions, 'range'>): Suite {
  const suite = {} as Suite
  before(async () => {
    running ??= startRegion()
    suite.cluster = await ServerlessCluster.create(await running, name, { ...options, range: RANGE })
    assert.equal((await suite.cluster.capacity()).problem, null)
    suite.cgroup = suite.cluster.cgroup() ?? assert.fail('no cgroup')
    suite.session = await suite.cluster.connect()
    log(`${name} is available, with a cgroup of version ${typeof suite.cgroup === 'string' ? 2 : 1}`)
  })
  after(async () => {
    await suite.session?.[Symbol.asyncDispose]()
    await (await running)?.api((rds) => rds.stopDBCluster({ DBClusterIdentifier: name }))
  })
  return suite
}

function followsProcessorLoad(suite: Suite, busy: string, setting: string, [least, most]: readonly [string, string]) {
  it('goes up under processor load, and down in steps afterwards', async () => {
    const { cluster, cgroup, session } = suite
    await stepsDown(cluster)
    await untilLimits(cgroup, 0.5)
    await untilValue(session, setting, least)
    const startMs = performance.now()
    await underLoad(session, busy, async () => {
      await cluster.until('more capacity', ({ capacity }) => (capacity?.acu ?? 0) > 0.5)
      log(`the capacity rose after ${Math.round(performance.now() - startMs)} ms`)
    })
    // A busy machine may have no more processor time for the engine. The range raises the capacity regardless.
    await cluster.setRange({ MinCapacity: 1.5 })
    await untilLimits(cgroup, 1.5)
    await untilValue(session, setting, most)
    await cluster.setRange(RANGE)
    assert.deepEqual(await stepsDown(cluster), [1.5, 1, 0.5])
    await untilLimits(cgroup, 0.5)
    await untilValue(session, setting, least)
    assert.ok((await cluster.events()).some((text) => /has scaled from [\d.]+ to [\d.]+ ACUs/.test(text)))
  })
}

/** One row in each page. */
async function createSparseTable(session: Session, mib: number): Promise<string> {
  const pages = mib * 128
  await session.value(
    `CREATE TABLE sparse WITH (fillfactor = 10, autovacuum_enabled = false) AS SELECT n, repeat('x', 800) FROM generate_series(1, ${pages}) n`,
  )
  return `${(pages * (pages + 1)) / 2}`
}

describe('PostgreSQL 17', () => {
  const suite = withCluster('recent', { engine: 'postgres', version: '17' })
  const busy = 'SELECT count(*) FROM generate_series(1, 100000)'
  followsProcessorLoad(suite, busy, 'SHOW effective_cache_size', ['614MB', '1843MB'])

  it('gives a statement more memory than the capacity has, and keeps it until the statement ends', async () => {
    const { cluster, cgroup, session } = suite
    await using other = await cluster.connect()
    await session.value('SELECT pg_advisory_lock(1)')
    const large = other.value(LARGE_STATEMENT)
    await untilValue(session, `SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted`, '1')
    log('the statement has its memory')
    await cluster.until('more capacity', ({ capacity }) => (capacity?.acu ?? 0) > 0.5)
    await pause(35_000)
    assert.ok(((await cluster.capacity()).acu ?? 0) >= 1)

    const sum = await createSparseTable(session, 80)
    assert.equal(await session.value('SELECT sum(n) FROM sparse'), sum)
    const { memoryBytes, reclaimableBytes } = cgroupFiles(cgroup).read()
    log(
      `${Math.round(memoryBytes / MIB)} MiB in use, of which ${Math.round(reclaimableBytes / MIB)} MiB are page cache`,
    )
    // The last pages that were written are still in PostgreSQL's buffers.
    assert.ok(reclaimableBytes > 60 * MIB, 'the table is in the page cache of the cgroup')

    await session.value('SELECT pg_advisory_unlock(1)')
    await large
    await stepsDown(cluster)
    assert.equal(await session.value('SHOW shared_buffers'), '256MB')
  })
})

describe('MySQL', () => {
  const suite = withCluster('pool', { engine: 'mysql' })
  const pool = `SELECT VARIABLE_VALUE DIV 64 FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Innodb_buffer_pool_pages_total'`
  followsProcessorLoad(suite, `DO BENCHMARK(100000, SHA2('x', 256))`, pool, ['512', '2048'])

  it('gives a session more memory than the capacity has', async () => {
    const { cluster } = suite
    await using other = await cluster.connect()
    for (let i = 0; i < 20; i++) await other.value(`SET @v${i} = REPEAT(REPEAT('x', ${MIB}), 50)`)
    await cluster.until('more capacity', ({ capacity }) => (capacity?.acu ?? 0) > 0.5)
    await pause(35_000)
    assert.ok(((await cluster.capacity()).acu ?? 0) >= 1)
    assert.equal(await other.value('SELECT length(@v0) + length(@v19)'), `${100 * MIB}`)
  })
})

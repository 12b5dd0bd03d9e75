// e2e: release, alone
/**
 * Pauses a PostgreSQL and a MySQL cluster again and again, each time with a client that connects in the very moment of stopping.
 *
 *   node_modules/.bin/node test/e2e/serverless/pauses.test.ts [--rounds 10] [--engine postgres|mysql] [--copies 6]
 *
 * At the end, the region restarts during a pause. It fails if a connection fails, a row is missing, or a round has not paused the cluster.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { until } from '../../support/harness/waiting.ts'
import { PausingCluster, type PausingEngine } from '../../support/region/pausing-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '10' },
    engine: { type: 'string' },
    copies: { type: 'string', default: '6' },
  },
})

/** Draining takes some milliseconds, and stopping an engine up to a second or two: all orders of magnitude are tried equally often. */
const DELAY_MS_MAX = 1000
/** Clients that wait longer than this have waited for a start. */
const RESUMED_MS = 400

async function check(engine: PausingEngine, rounds: number): Promise<void> {
  await using home = await RegionHome.make(['--no-demo', '--copies', values.copies])
  await home.up()
  const cluster = await PausingCluster.create(home, 'demo', engine)
  const waits: number[] = []
  const firstRun = (await home.writer()).run
  const resume = async (): Promise<number[]> => {
    const ids = await cluster.ids()
    await until('the cluster runs', async () => (await cluster.status()).pause?.state === 'running')
    return ids
  }
  for (let round = 1; round <= rounds; round++) {
    waits.push(await cluster.insertWhilePausing(round, DELAY_MS_MAX ** Math.random() - 1))
    const expected = Array.from({ length: round }, (_, i) => i + 1)
    assert.deepEqual(await resume(), expected)
    assert.equal((await home.writer()).run, firstRun + round, 'each round pauses and resumes the cluster once')
    if (round % 10 === 0) console.log(`${engine}: ${round} rounds`)
  }
  await cluster.pause()
  await home.down()
  await home.up()
  assert.equal((await cluster.status()).status, 'paused', 'it stays paused when the region restarts')
  assert.equal((await cluster.ids()).length, rounds)
  const resumed = waits.filter((ms) => ms > RESUMED_MS).length
  console.log(`${engine}: ${rounds} pauses, no failed connection, no lost row`)
  console.log(
    `  ${resumed} clients waited for a resume, for ${Math.round(Math.max(...waits))} ms at most; the others came first`,
  )
}

for (const engine of ['postgres', 'mysql'] as const) {
  if (values.engine !== undefined && values.engine !== engine) continue
  const skip = engine === 'mysql' && ((await mysqlProblem()) ?? false)
  it(`a cluster of ${engine} loses no connection or row when it pauses`, { skip }, () =>
    check(engine, Number(values.rounds)),
  )
}

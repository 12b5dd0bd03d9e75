// e2e: if-time
/**
 * Runs the test of `cluster-chaos.test.ts` with MySQL, or for any time:
 *
 *   node test/e2e/cluster/mysql-chaos.test.ts [--minutes 1] [--engine postgres] [--seed S] [--readers 2]
 *
 * `--asynchronous-commits` tests the checks themselves: commits are acknowledged before they are durable, so the test must fail.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { runChaos } from '../../support/chaos/cluster-chaos.ts'
import { MYSQL_CHAOS } from '../../support/chaos/mysql-chaos.ts'
import { POSTGRES_CHAOS } from '../../support/chaos/postgres-chaos.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'

const DATABASES = { postgres: POSTGRES_CHAOS, mysql: MYSQL_CHAOS }

const { values } = parseArgs({
  options: {
    engine: { type: 'string', default: 'mysql' },
    minutes: { type: 'string', default: '1' },
    seed: { type: 'string', default: `${Date.now() % 0x7fff_ffff}` },
    readers: { type: 'string', default: '2' },
    'asynchronous-commits': { type: 'boolean', default: false },
  },
})

const database = DATABASES[values.engine as keyof typeof DATABASES]
if (database === undefined) throw new Error(`--engine must be one of ${Object.keys(DATABASES).join(', ')}`)
if (values['asynchronous-commits'] && database.loseCommits === undefined)
  throw new Error(`--asynchronous-commits is not available for ${values.engine}`)

const skip = values.engine === 'mysql' && ((await mysqlProblem()) ?? false)

it(`a cluster of ${values.engine} has exactly the acknowledged changes after random faults`, { skip }, async () => {
  const startedMs = performance.now()
  const report = await runChaos({
    database,
    seed: Number(values.seed),
    ms: Number(values.minutes) * 60_000,
    readers: Number(values.readers),
    asynchronous: values['asynchronous-commits'],
    print: (line) => console.error(`${((performance.now() - startedMs) / 1000).toFixed(1).padStart(7)} s  ${line}`),
  })
  console.log(JSON.stringify(report, undefined, 2))
  assert.deepEqual(report.problems, [])
})

/**
 * `node test/e2e/cluster/mysql-chaos.test.ts --minutes N [--seed S] [--readers 2]` runs the test of test/e2e/cluster/cluster-chaos.test.ts
 * for any time, with `--engine mysql` for MySQL. The exit status is 1 if a check failed. `--asynchronous-commits` tests the checks
 * themselves: commits are acknowledged before they are durable, and the lost ones must be reported.
 */
import { parseArgs } from 'node:util'
import { runChaos } from '../../support/chaos/cluster-chaos.ts'
import { MYSQL_CHAOS } from '../../support/chaos/mysql-chaos.ts'
import { POSTGRES_CHAOS } from '../../support/chaos/postgres-chaos.ts'

const DATABASES = { postgres: POSTGRES_CHAOS, mysql: MYSQL_CHAOS }

const { values } = parseArgs({
  options: {
    engine: { type: 'string', default: 'postgres' },
    minutes: { type: 'string', default: '5' },
    seed: { type: 'string', default: `${Date.now() % 0x7fff_ffff}` },
    readers: { type: 'string', default: '2' },
    'asynchronous-commits': { type: 'boolean', default: false },
  },
})

const database = DATABASES[values.engine as keyof typeof DATABASES]
if (database === undefined) throw new Error(`--engine must be one of ${Object.keys(DATABASES).join(', ')}`)
if (values['asynchronous-commits'] && database.loseCommits === undefined)
  throw new Error(`--asynchronous-commits is not available for ${values.engine}`)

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
process.exitCode = report.problems.length > 0 ? 1 : 0

// e2e: release
/**
 * Opens arbitrary LSNs of a MySQL cluster's history, as `lsn-recovery.ts` does for PostgreSQL:
 *
 *   node test/e2e/mysql/mysql-lsn-recovery.test.ts [--lsns 20] [--load-s 30] [--branch-every 5] [--minutes 60] [--seed S]
 *
 * A cluster is under load while parts of it are killed. Then random LSNs are mounted, and `innochecksum` checks all pages of all
 * tablespaces. Some of them become branches: MySQL must recover, with every transaction that was acknowledged by then, and intact
 * tables. Ends after `--minutes`.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { Random } from '../../../sim/random.ts'
import { findVolume } from '../../../src/cli/client/find-volume.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { type Lsn, lsn } from '../../../src/protocol/lsn.ts'
import { SqliteRegistry } from '../../../src/volume/registry/sqlite-registry.ts'
import { openFleet } from '../../../src/volume/tcp-fleet.ts'
import { checkPages } from '../../support/engines/mysql-checks.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { pause } from '../../support/harness/waiting.ts'
import { checkLoad, MysqlLoad, onServer } from '../../support/load/mysql-load.ts'
import { crash, VICTIMS } from '../../support/region/region-crashes.ts'
import { RegionHome } from '../../support/region/region-home.ts'

/** A durable LSN, and what had been acknowledged before it was read twice as a new value: all of that is in it. */
interface Point {
  readonly at: Lsn
  readonly acknowledged: readonly number[]
}

const NOTE_MS = 50
/** The load between two crashes. */
const CRASH_AFTER_MS = 8000

const durableLsn = async (home: RegionHome): Promise<Lsn> =>
  lsn((await home.status()).clusters.find(({ name }) => name === 'demo')?.volume.vdl ?? 0)

async function notePoints(home: RegionHome, load: MysqlLoad, isWanted: () => boolean): Promise<readonly Point[]> {
  const points: Point[] = []
  while (isWanted()) {
    const { acknowledged } = load
    let at = await durableLsn(home)
    for (let news = 0; news < 2 && isWanted(); await pause(NOTE_MS)) {
      const now = await durableLsn(home).catch(() => at)
      if (now > at) news++
      at = now
    }
    points.push({ at, acknowledged })
  }
  return points.slice(0, -1)
}

const { values } = parseArgs({
  options: {
    lsns: { type: 'string', default: '20' },
    'load-s': { type: 'string', default: '30' },
    'branch-every': { type: 'string', default: '5' },
    minutes: { type: 'string', default: '60' },
    seed: { type: 'string', default: `${Date.now() % 0x7fff_ffff}` },
  },
})

it('MySQL recovers at random LSNs of its history', { skip: (await mysqlProblem()) ?? false }, async () => {
  console.log(`seed ${values.seed}`)
  const random = new Random(Number(values.seed))

  await using home = await RegionHome.make(['--engine', 'mysql', '--memory-mib', '256'])
  await home.up()
  const load = await MysqlLoad.start(home)
  const endMs = performance.now() + Number(values['load-s']) * 1000
  let isLoaded = true
  const noting = notePoints(home, load, () => isLoaded)
  while (performance.now() < endMs) {
    await pause(random.between(CRASH_AFTER_MS / 2, CRASH_AFTER_MS))
    await crash(home, random.pick(VICTIMS.filter((victim) => victim !== 'everything')), random.pick(['a', 'b', 'c']))
  }
  isLoaded = false
  const points = await noting
  await load.stop()
  console.log(`${load.acknowledged.reduce((sum, each) => sum + each, 0)} transactions, ${points.length} points`)

  const fleet = openFleet(SqliteRegistry.open(homeAt(home.root).registry))
  const volume = await findVolume(homeAt(home.root), 'demo')

  async function checkBranch({ at, acknowledged }: Point): Promise<void> {
    const { status, output } = await home.borealis('cluster', 'branch', 'demo', 'past', '--at', `${at}`)
    if (status !== 0) throw new Error(output)
    try {
      await onServer(home, (query) => checkLoad(query, acknowledged), 'past-1')
    } finally {
      await home.borealis('cluster', 'delete', 'past')
    }
  }

  const failures: string[] = []
  const checkedUntilMs = performance.now() + Number(values.minutes) * 60_000
  for (let i = 0; i < Number(values.lsns) && performance.now() < checkedUntilMs; i++) {
    const index = random.below(points.length - 1)
    const [before, next] = [points[index]!, points[index + 1]!]
    const point = { ...before, at: lsn(random.between(before.at, next.at)) }
    const problems = [...(await checkPages(fleet, volume, point.at).catch((error: unknown) => [String(error)]))]
    if (i % Number(values['branch-every']) === 0)
      await checkBranch(point).catch((error: unknown) => problems.push(String(error)))
    failures.push(...problems.slice(0, 5).map((problem) => `at ${point.at}: ${problem}`))
  }
  fleet.close()
  assert.deepEqual(failures, [])
})

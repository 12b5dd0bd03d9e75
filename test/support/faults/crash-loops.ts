/**
 * Repeated crashes under load:
 *
 *   node test/support/faults/crash-loops.ts [--rounds 50] [--clients 8] [--seed S] [--victim engine]
 *     [--engine-version 17] [--engine mysql]
 *
 * In each round, the clients of a cluster transfer money while tables are created, rewritten and dropped. At a random
 * time, the engine, the file server, the instance, the storage of one or all zones, or everything at once is killed
 * with SIGKILL. After the recovery, every acknowledged transfer must exist and no rolled back one; indexes, tables,
 * balances and the file system must be intact, and all copies of all blocks the same. The last line is `N passed, N
 * failed`.
 */
import { parseArgs } from 'node:util'
import { Random } from '../../../sim/random.ts'
import { engineNamed } from '../../../src/engine/engines.ts'
import { attachHistory } from '../../../src/instance/files/history-files.ts'
import { pause } from '../harness/waiting.ts'
import { type CrashedCluster, LoadedCluster } from '../region/loaded-cluster.ts'
import { MysqlLoadedCluster } from '../region/mysql-loaded-cluster.ts'
import { crash, VICTIMS, type Victim } from '../region/region-crashes.ts'

export interface RoundReport {
  readonly victim: Victim
  /** Seconds of load before the crash. */
  readonly afterMs: number
  /** The time until everything was available again. */
  readonly backMs: number
  readonly acknowledged: number
  readonly problems: readonly string[]
}

const LOAD_MS_MAX = 3000
/** Transfers that are acknowledged before the next crash, at least. */
const TRANSFERS_MIN = 50

/** Checks the file system at the newest LSN while the writer continues. */
async function checkFiles({ fleet, volume }: CrashedCluster): Promise<string[]> {
  const view = await fleet.volumes.view(volume)
  try {
    return (await attachHistory(view)).check()
  } finally {
    await view.close()
  }
}

/** To be called while the load runs, which has stopped when this resolves. */
export async function crashOnce(cluster: CrashedCluster, victim: Victim, random: Random): Promise<RoundReport> {
  const { home } = cluster
  const afterMs = random.magnitude(50, LOAD_MS_MAX)
  const before = cluster.acknowledged
  const problems: string[] = []
  let backMs = 0
  try {
    await cluster.progress(TRANSFERS_MIN)
    await pause(afterMs)
    backMs = await crash(home, victim, random.pick(['a', 'b', 'c']))
    await cluster.stop()
    problems.push(...(await cluster.check()), ...(await checkFiles(cluster)), ...(await cluster.checkCopies()))
  } catch (error) {
    problems.push(`${error instanceof Error ? error.stack : error}\n${home.logs()}`)
    await cluster.stop().catch((problem) => problems.push(`the load: ${problem}`))
  }
  return { victim, afterMs, backMs: Math.round(backMs), acknowledged: cluster.acknowledged - before, problems }
}

async function main(): Promise<boolean> {
  const { values } = parseArgs({
    options: {
      rounds: { type: 'string', default: '50' },
      clients: { type: 'string', default: '8' },
      victim: { type: 'string', multiple: true },
      seed: { type: 'string', default: `${Date.now() % 0x7fff_ffff}` },
      'engine-version': { type: 'string' },
      engine: { type: 'string', default: 'postgres' },
    },
  })
  const seed = Number(values.seed)
  console.log(`seed ${seed}`)
  const random = new Random(seed).fork('rounds')
  const victims = VICTIMS.filter((each) => values.victim?.includes(each) ?? true)
  const isMysql = engineNamed(values.engine) === engineNamed('mysql')
  await using cluster: CrashedCluster = isMysql
    ? await MysqlLoadedCluster.make(seed)
    : await LoadedCluster.make(seed, Number(values.clients), values['engine-version'])
  let failed = 0
  let passed = 0
  // Damage is permanent, so the first failure ends the run.
  while (passed < Number(values.rounds) && failed === 0) {
    cluster.start()
    const report = await crashOnce(cluster, random.pick(victims), random)
    if (report.problems.length > 0) failed++
    else passed++
    console.log(JSON.stringify({ round: passed + failed, ...report }))
  }
  console.log(JSON.stringify({ acknowledged: cluster.acknowledged, upkeep: cluster.counts }))
  console.log(`${passed} passed, ${failed} failed`)
  return failed === 0
}

if (import.meta.main) process.exitCode = (await main()) ? 0 : 1

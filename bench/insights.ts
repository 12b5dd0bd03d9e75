/** Processor time of Performance Insights with 500 sessions, of which 50 are active */
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { homeAt } from '../src/host/home/home.ts'
import { ask } from '../src/region/commands/control-socket.ts'
import { childrenOf } from '../src/system/process/processes.ts'
import { InsightsCluster, type Session } from '../test/support/region/insights-cluster.ts'
import { RegionHome } from '../test/support/region/region-home.ts'
import { someOf, whole } from './options.ts'
import type { Bench, BenchRow } from './table.ts'

const SESSIONS = 500
const ACTIVE = 50
const STATEMENTS = 20
const WARM_UP_MS = 20_000
const CASES = ['postgres', 'mysql', 'performance-schema'] as const

/** Nanoseconds of processor time by thread. */
function usedNs(pids: readonly number[]): Map<string, number> {
  const used = new Map<string, number>()
  for (const pid of pids)
    try {
      for (const thread of readdirSync(`/proc/${pid}/task`))
        used.set(thread, Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ')[0]))
    } catch {
      // It has ended.
    }
  return used
}

/** Returns the percent of a core that each thread of the agent and of the engine uses. */
async function sharesOf(cluster: InsightsCluster, seconds: number): Promise<Map<string, number>[]> {
  const engine = (await cluster.home.writer(cluster.name)).enginePid ?? 0
  const read = () => [cluster.home.processes('agent-main.'), [engine, ...childrenOf(engine)]].map(usedNs)
  const [before, startMs] = [read(), performance.now()]
  await pause(seconds * 1000)
  const [after, elapsedMs] = [read(), performance.now() - startMs]
  return after.map(
    (used, i) =>
      new Map([...used].map(([thread, ns]) => [thread, (ns - (before[i]?.get(thread) ?? ns)) / elapsedMs / 1e4])),
  )
}

/** Runs statements of 300 characters with new values. They sleep, so that the load leaves the processors to the measurement. */
async function keepActive(session: Session, sleep: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const columns = Array.from({ length: 8 }, (_, i) => `'${Math.random()}' AS column_${i}`).join(', ')
    const name = `statement_${Math.floor(Math.random() * STATEMENTS)}`
    await session.query(`SELECT ${columns}, ${sleep}(${0.5 + Math.random()}) AS ${name}`).catch(() => {})
  }
}

async function measure(home: RegionHome, name: (typeof CASES)[number], seconds: number): Promise<BenchRow> {
  const cluster = await InsightsCluster.create(home, name, name === 'postgres' ? name : 'mysql')
  await cluster.rebootWith({
    max_connections: `${SESSIONS + 50}`,
    ...(name === 'performance-schema' && { performance_schema: '1' }),
  })
  await home.api((rds) => rds.modifyDBCluster({ DBClusterIdentifier: name, EnablePerformanceInsights: false }))
  const end = new AbortController()
  try {
    const sessions: Session[] = []
    while (sessions.length < SESSIONS) sessions.push(await cluster.connect())
    for (const each of sessions.slice(-ACTIVE))
      void keepActive(each, name === 'postgres' ? 'pg_sleep' : 'SLEEP', end.signal)
    const [agentOff, engineOff] = await sharesOf(cluster, Math.ceil(seconds / 3))
    await home.api((rds) => rds.modifyDBCluster({ DBClusterIdentifier: name, EnablePerformanceInsights: true }))
    await pause(WARM_UP_MS)
    const [agentOn, engineOn = new Map()] = await sharesOf(cluster, seconds)
    const { load, samplingInterval } = await ask(homeAt(home.root), 'load', { name, seconds })
    const sum = (shares = new Map<string, number>()): number => shares.values().reduce((a, b) => a + b, 0)
    const agent = sum(agentOn) - sum(agentOff)
    // The sampler's session is the thread of the engine whose time has grown most.
    const engine = Math.max(...[...engineOn].map(([thread, share]) => share - (engineOff?.get(thread) ?? 0)))
    return { name, values: [agent + engine, agent, engine, load, samplingInterval] }
  } finally {
    end.abort()
    cluster.closeSessions()
    await home.deleteCluster(name)
  }
}

export const run: Bench = async ({ args, log }) => {
  const { values } = parseArgs({ args: [...args], options: { only: { type: 'string' }, seconds: { type: 'string' } } })
  const seconds = whole('seconds', values.seconds, 45)
  const cases = someOf('only', values.only, CASES)
  await using home = await RegionHome.make(['--no-demo', '--copies', '1', '--memory-mib', '1024'])
  await home.up()
  const rows: BenchRow[] = []
  for (const each of cases) {
    log(each)
    rows.push(await measure(home, each, seconds))
  }
  return [
    {
      title: 'processor time of sampling',
      compared: 'the same load with and without Performance Insights',
      settings: { sessions: SESSIONS, active: ACTIVE, statements: STATEMENTS, seconds },
      columns: [
        { name: 'all', unit: '% of a core' },
        { name: 'agent', unit: '%' },
        { name: 'engine', unit: '%' },
        { name: 'load', unit: 'sessions' },
        { name: 'longest interval', unit: 's' },
      ],
      ratio: { column: 'all', baseline: cases[0] ?? '', better: 'lower' },
      rows,
    },
  ]
}

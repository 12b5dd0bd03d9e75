/** The time from connecting to a paused cluster until the answer to the first query, for `npm run bench -- serverless`. */
import { setTimeout as pause } from 'node:timers/promises'
import { mysqlProblem } from '../../test/support/engines/mysql-packages.ts'
import { PausingCluster, type PausingEngine } from '../../test/support/region/pausing-cluster.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import type { BenchRow, BenchTable } from '../table.ts'

export interface ResumeOptions {
  readonly engines: readonly PausingEngine[]
  readonly rounds: number
  readonly log: (line: string) => void
}

/** A real pause lasts long enough for the host to load its next spare instance. */
const PAUSED_MS = 2500

async function timeQuery(cluster: PausingCluster): Promise<number> {
  const startMs = performance.now()
  const session = await cluster.connect()
  await session.rows('SELECT count(*) FROM app.entries')
  const ms = performance.now() - startMs
  await session.close()
  return ms
}

const median = (values: readonly number[]): number | null =>
  values.toSorted((a, b) => a - b)[values.length >> 1] ?? null

async function measure(engine: PausingEngine, { rounds, log }: ResumeOptions): Promise<BenchRow> {
  await using home = await RegionHome.make(['--no-demo'])
  await home.up()
  const cluster = await PausingCluster.create(home, 'demo', engine)
  const [resumed, running]: [number[], number[]] = [[], []]
  for (let round = 1; round <= rounds; round++) {
    await cluster.pause()
    await pause(PAUSED_MS)
    resumed.push(await timeQuery(cluster))
    running.push(await timeQuery(cluster))
    log(`${engine}: resume ${round} of ${rounds}: ${Math.round(resumed.at(-1) ?? 0)} ms`)
  }
  return { name: engine, values: [median(resumed), Math.max(...resumed), median(running)] }
}

export async function resumeTimes(options: ResumeOptions): Promise<BenchTable> {
  const rows: BenchRow[] = []
  for (const engine of options.engines) {
    const problem = engine === 'mysql' ? await mysqlProblem() : undefined
    if (problem === undefined) rows.push(await measure(engine, options))
    else options.log(`mysql is skipped: ${problem}`)
  }
  return {
    title: 'Resuming a paused cluster',
    compared: 'connecting with TLS, logging in and one query: to a paused cluster, and to the same one while it runs',
    settings: { resumes: options.rounds, copies: 6, instances: 1 },
    columns: [
      { name: 'median', unit: 'ms' },
      { name: 'longest', unit: 'ms' },
      { name: 'running', unit: 'ms' },
    ],
    ratio: { column: 'median', divisor: 'running', better: 'lower' },
    rows,
  }
}

/** A sudden load on a serverless instance at its minimum, and on a provisioned one with as many processors. */
import { setTimeout as pause } from 'node:timers/promises'
import { hostSize } from '../../src/instance/capacity/capacity-bounds.ts'
import { ACU_VCPUS } from '../../src/instance/resources/capacity-units.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { type Engine, ServerlessCluster, type Session } from '../../test/support/region/serverless-cluster.ts'
import type { BenchRow, BenchTable } from '../table.ts'

export interface ScalingOptions {
  readonly engines: readonly Engine[]
  readonly rounds: number
  /** The length of each run after its first `RISE_SECONDS`. */
  readonly seconds: number
  readonly log: (line: string) => void
}

const FIXED_CLASS = 'db.t4g.large'
/** Both have 2 processors and 8 GiB. */
const RANGE = { MinCapacity: 0.5, MaxCapacity: 4 }
const RISE_SECONDS = 10
const SESSIONS = 8
const ROWS = 100_000
/** Enough for the engine, not the client, to use most of the processor time. */
const RANGE_ROWS = 2000
/** One statement in this many is an update. */
const UPDATE_EVERY = 5
const POLL_MS = 50

interface Run {
  /** Statements per second in the first `RISE_SECONDS`, and after them. */
  readonly rising: number
  readonly risen: number
  /** The time until the capacity rose for the first time, and until it had reached its highest value. */
  readonly firstMs: number
  readonly fullMs: number
  readonly acu: number
}

async function fill(cluster: ServerlessCluster): Promise<void> {
  await using session = await cluster.connect()
  await session.value('CREATE TABLE items (id int PRIMARY KEY, amount int NOT NULL, label char(60) NOT NULL)')
  await session.value(`INSERT INTO items VALUES (0, 0, 'item')`)
  for (let rows = 1; rows < ROWS; rows *= 2)
    await session.value(`INSERT INTO items SELECT id + ${rows}, id, label FROM items WHERE id + ${rows} < ${ROWS}`)
}

function statement(number: number): string {
  const id = Math.floor(Math.random() * (ROWS - RANGE_ROWS))
  return number % UPDATE_EVERY === 0
    ? `UPDATE items SET amount = amount + 1 WHERE id = ${id}`
    : `SELECT sum(amount) FROM items WHERE id BETWEEN ${id} AND ${id + RANGE_ROWS}`
}

/** Lowers the maximum for a moment, as the way down takes minutes. */
async function returnToMinimum(cluster: ServerlessCluster): Promise<void> {
  await cluster.setRange({ MaxCapacity: 1 })
  await cluster.untilCapacity(RANGE.MinCapacity)
  await cluster.setRange(RANGE)
  await pause(2000)
}

async function runLoad(cluster: ServerlessCluster, sessions: readonly Session[], seconds: number): Promise<Run> {
  const startMs = performance.now()
  const elapsedMs = (): number => performance.now() - startMs
  const counts = { rising: 0, risen: 0 }
  const load = sessions.map(async (session) => {
    for (let number = 1; elapsedMs() < (RISE_SECONDS + seconds) * 1000; number++) {
      await session.value(statement(number))
      counts[elapsedMs() < RISE_SECONDS * 1000 ? 'rising' : 'risen']++
    }
  })
  const rises: { readonly acu: number; readonly atMs: number }[] = []
  const watch = async (): Promise<void> => {
    // Both sides are polled, so that they bear the same cost.
    for (; elapsedMs() < RISE_SECONDS * 1000; await pause(POLL_MS)) {
      const acu = (await cluster.instance()).capacity?.acu ?? 0
      if (acu > (rises.at(-1)?.acu ?? RANGE.MinCapacity)) rises.push({ acu, atMs: elapsedMs() })
    }
  }
  await Promise.all([...load, watch()])
  const { acu = Number.NaN, atMs: fullMs = Number.NaN } = rises.at(-1) ?? {}
  const firstMs = rises[0]?.atMs ?? Number.NaN
  return { rising: counts.rising / RISE_SECONDS, risen: counts.risen / seconds, firstMs, fullMs, acu }
}

async function measure(
  engine: Engine,
  { rounds, seconds, log }: ScalingOptions,
): Promise<Record<'scaled' | 'fixed', Run[]>> {
  await using home = await RegionHome.make(['--no-demo'])
  await home.up()
  const scaled = await ServerlessCluster.create(home, 'scaled', { engine, range: RANGE })
  if (scaled.cgroup() === undefined) throw new Error(`scaled-1: ${(await scaled.capacity()).problem}`)
  const clusters = {
    fixed: await ServerlessCluster.create(home, 'fixed', { engine, range: RANGE, instanceClass: FIXED_CLASS }),
    scaled,
  }
  await using open = new AsyncDisposableStack()
  const connect = async (cluster: ServerlessCluster): Promise<Session[]> => {
    await fill(cluster)
    return Promise.all(Array.from({ length: SESSIONS }, async () => open.use(await cluster.connect())))
  }
  const sessions = { scaled: await connect(scaled), fixed: await connect(clusters.fixed) }
  const runs: Record<'scaled' | 'fixed', Run[]> = { scaled: [], fixed: [] }
  for (let round = 1; round <= rounds; round++)
    for (const side of ['fixed', 'scaled'] as const) {
      if (side === 'scaled') await returnToMinimum(scaled)
      const run = await runLoad(clusters[side], sessions[side], seconds)
      runs[side].push(run)
      log(`${engine}, round ${round}, ${side}: ${Math.round(run.rising)}, then ${Math.round(run.risen)} statements/s`)
    }
  return runs
}

function median(runs: readonly Run[], name: keyof Run): number | null {
  const values = runs.map((run) => run[name]).filter(Number.isFinite)
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? null
}

export async function scalingTables(options: ScalingOptions): Promise<BenchTable[]> {
  const [times, throughput]: [BenchRow[], BenchRow[]] = [[], []]
  for (const engine of options.engines) {
    const { scaled, fixed } = await measure(engine, options)
    times.push({ name: engine, values: [median(scaled, 'firstMs'), median(scaled, 'fullMs'), median(scaled, 'acu')] })
    throughput.push(
      { name: `${engine}, first ${RISE_SECONDS} s`, values: [median(scaled, 'rising'), median(fixed, 'rising')] },
      { name: `${engine}, from ${RISE_SECONDS} s on`, values: [median(scaled, 'risen'), median(fixed, 'risen')] },
    )
  }
  const settings = {
    range: `${RANGE.MinCapacity} to ${RANGE.MaxCapacity} ACUs`,
    sessions: SESSIONS,
    load: `sums of ${RANGE_ROWS} of ${ROWS} rows, every ${UPDATE_EVERY}th statement an update`,
    seconds: RISE_SECONDS + options.seconds,
    rounds: options.rounds,
  }
  const notes = [`medians of the rounds; the machine has processors for ${hostSize().vcpus / ACU_VCPUS} ACUs`]
  return [
    {
      title: 'From a sudden load to capacity',
      compared: 'the first and the last rise, as the status of the region shows them',
      columns: [
        { name: 'first rise', unit: 'ms' },
        { name: 'last rise', unit: 'ms' },
        { name: 'capacity', unit: 'ACUs' },
      ],
      ratio: { column: 'last rise', divisor: 'first rise', better: 'lower' },
      ...{ settings, notes, rows: times },
    },
    {
      title: 'Throughput while scaling',
      compared: `a serverless instance that starts at its minimum with ${FIXED_CLASS}, in turns`,
      columns: [
        { name: 'serverless', unit: '1/s' },
        { name: 'provisioned', unit: '1/s' },
      ],
      ratio: { column: 'serverless', divisor: 'provisioned', better: 'higher' },
      ...{ settings, notes, rows: throughput },
    },
  ]
}

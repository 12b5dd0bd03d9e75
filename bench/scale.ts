/** One region process with 1,000 clusters and 2,000 instances on fake hosts; exits with 1 if it misses a target */
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { CopyCount } from '../src/protocol/group.ts'
import { someOf, whole } from './options.ts'
import { lastPageMs, letDaysPass, loseHost, PAGE_SIZE, READS, STEP_MINUTES } from './scale/phases.ts'
import { HOSTS, ScaleRegion } from './scale/scale-region.ts'
import { TurnMeter } from './scale/turn-meter.ts'
import type { Bench, BenchTable } from './table.ts'

const TASK_MS_MAX = 50
const PUBLISHED_MS_MAX = 2000
const MEMORY_MB_MAX = 500
/** "The same", on a machine whose speed changes between the two measurements. */
const PAGE_RATIO_MAX = 1.5
/** Work that is due every minute is seen at least once. */
const IDLE_SECONDS = 65

const NOTES = [
  'real: the region with its API, databases, loops and maintenance; storage nodes, the gateway and the backup store, with one volume for each cluster',
  'fake: the hosts of instances, which start at once and write nothing, so volumes and backups are empty; the resolver of names',
  'left out: engines, MySQL (three times as many metrics), several accounts, activity streams, the network to hosts, the start of the region',
  'the fake hosts and the client of the API run on the measured thread, and count against the region',
  `the days pass by moving Date.now in steps of ${STEP_MINUTES} minutes, with one sample of metrics each; timers keep their real intervals, so a slow leak of a timer would not show`,
]

export const run: Bench = async ({ args, log }) => {
  const text = { type: 'string' } as const
  const { values } = parseArgs({
    args: [...args],
    options: { clusters: text, days: text, copies: text, seconds: text },
  })
  const clusters = whole('clusters', values.clusters, 1000)
  if (clusters % PAGE_SIZE !== 0) throw new Error(`--clusters must be a multiple of ${PAGE_SIZE}`)
  const days = whole('days', values.days, 7)
  const seconds = whole('seconds', values.seconds, IDLE_SECONDS)
  const copies = Number(someOf('copies', values.copies ?? '6', ['1', '3', '6'])[0]) as CopyCount

  await using scale = new ScaleRegion()
  const meter = new TurnMeter(log)
  const create = async (from: number, to: number): Promise<void> => {
    for (let number = from; number < to; number++) await scale.createCluster(number)
    await scale.allAvailable()
  }
  // Storage nodes and the gateway would outlive this process.
  for (const signal of ['SIGINT', 'SIGTERM'])
    process.once(signal, () => void scale[Symbol.asyncDispose]().finally(() => process.exit(1)))
  await scale.start(copies, log)
  // Not measured: the first requests load modules.
  await create(0, PAGE_SIZE)
  for (const read of Object.values(READS)) await read(scale)
  await lastPageMs(scale)
  const smallPageMs = await lastPageMs(scale)
  await meter.measure('creating clusters', () => create(PAGE_SIZE, clusters))
  await meter.measure('no requests', () => pause(seconds * 1000))
  const largePageMs = await lastPageMs(scale)
  for (const [name, read] of Object.entries(READS)) await meter.measure(name, () => read(scale))
  const loss = await meter.measure('losing a host', () => loseHost(scale))
  await meter.measure('the host is back', () => scale.allAvailable())
  await meter.measure(`${days} days`, () => letDaysPass(scale, days, log))

  const settings = { clusters, instances: 2 * clusters, hosts: HOSTS, copies, days }
  const targets: BenchTable = {
    title: 'One region process with many clusters',
    compared: 'measurements with their targets',
    settings,
    columns: ['measured', 'at most'].map((name) => ({ name, unit: 'see row' })),
    ratio: { column: 'measured', divisor: 'at most', better: 'lower' },
    rows: [
      {
        name: 'longest stretch of tasks on the event loop (ms)',
        values: [Math.max(...meter.phases.map(({ longestMs }) => longestMs)), TASK_MS_MAX],
      },
      {
        name: `lost host with ${loss.instances} instances, ${loss.writers} of them writers, until published (ms)`,
        values: [loss.elapsedMs - loss.queuedMs, PUBLISHED_MS_MAX],
      },
      { name: 'peak of resident memory (MB)', values: [(process.resourceUsage().maxRSS * 1024) / 1e6, MEMORY_MB_MAX] },
      {
        name: `page of DescribeDBClusters, ${clusters} to ${PAGE_SIZE} clusters (ratio)`,
        values: [largePageMs / smallPageMs, PAGE_RATIO_MAX],
      },
    ],
    notes: [
      `a page takes ${smallPageMs.toFixed(1)} and ${largePageMs.toFixed(1)} ms of processor time`,
      `the time of the lost host begins after the 3 s of silence that make an instance count as failed; ${Math.round(loss.elapsedMs)} ms elapsed, of which ${Math.round(loss.queuedMs)} ms are not counted, as other programs had all processors`,
      ...NOTES,
    ],
  }
  const missed = targets.rows.filter(({ values: [value, most] }) => !(Number(value) <= Number(most)))
  for (const { name } of missed) log(`missed: ${name}`)
  if (missed.length > 0) process.exitCode = 1
  return [
    targets,
    {
      title: 'Processor time of the event loop',
      compared: 'phases of one run',
      settings,
      columns: [
        { name: 'longest stretch', unit: 'ms' },
        { name: 'busy', unit: '%' },
        { name: 'duration', unit: 's' },
      ],
      ratio: { column: 'longest stretch', baseline: 'no requests', better: 'lower' },
      rows: meter.phases.map(({ name, longestMs, busyPercent, seconds }) => ({
        name,
        values: [longestMs, busyPercent, seconds],
      })),
    },
  ]
}

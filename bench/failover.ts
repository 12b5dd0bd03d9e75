/** Time without writes after a writer was killed or frozen under full load, its phases, and lost commits */
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import { type ReaderRounds, readerRounds } from './failover/reader-rounds.ts'
import { borealisOutages, type Outages, plainOutages } from './failover/rounds.ts'
import { type FailoverSettings, settingsOf } from './failover/settings.ts'
import { PHASES } from './failover/timeline.ts'
import { findPgbench } from './pgbench/load.ts'
import type { Bench, BenchTable } from './table.ts'
import { median } from './volume/samples.ts'

const shown = ({ scale, clients, memoryMib }: FailoverSettings) => ({
  PostgreSQL: 17,
  scale,
  clients,
  'memory of each engine': `${memoryMib} MiB`,
})

const OUTAGE_COLUMNS: BenchTable['columns'] = [
  { name: 'median', unit: 's' },
  { name: 'worst', unit: 's' },
  { name: 'rounds', unit: 'n' },
  { name: 'lost commits', unit: 'n' },
  { name: 'acknowledged', unit: 'n' },
]

const outageValues = ({ outagesMs, lost, acknowledged }: Pick<Outages, 'outagesMs' | 'lost' | 'acknowledged'>) => [
  median(outagesMs) / 1000,
  Math.max(...outagesMs) / 1000,
  outagesMs.length,
  lost,
  acknowledged,
]

function outageTable(rows: readonly Outages[], settings: FailoverSettings): BenchTable {
  return {
    title: 'time without a successful write',
    compared:
      'four clients write through the writer endpoint while pgbench runs TPC-B; on ext4, the server is restarted or an asynchronous standby is promoted as soon as the primary was killed',
    settings: shown(settings),
    columns: OUTAGE_COLUMNS,
    ratio: { column: 'median', baseline: rows.at(-1)?.name ?? '', better: 'lower' },
    rows: rows.map((each) => ({ name: each.name, values: outageValues(each) })),
    notes: [
      'killed: SIGKILL to the supervisor of the instance; hung: SIGSTOP to all of its processes',
      'the slowest of the four clients counts; they have a timeout of 1 s, and resolve the name for each connection',
      'on ext4, the time to detect the failure is not included',
      ...rows.map(({ name, outagesMs }) => `${name}: ${outagesMs.map((ms) => (ms / 1000).toFixed(2)).join(' ')} s`),
    ],
  }
}

const writersOf = (rounds: readonly ReaderRounds[]): BenchTable => ({
  title: 'time without a successful write in an idle cluster, by its number of readers',
  compared: 'clusters of one region, whose writers are killed in turn while the other clusters are stopped',
  settings: { PostgreSQL: 17, 'memory of each engine': '64 MiB' },
  columns: OUTAGE_COLUMNS,
  ratio: { column: 'median', baseline: readersName(rounds[0]), better: 'lower' },
  rows: rounds.map((each) => ({ name: readersName(each), values: outageValues(each) })),
  notes: [
    'killed: SIGKILL to the supervisor of the instance; one client writes a small row every 50 ms',
    ...rounds.map((each) => `${readersName(each)}: ${each.outagesMs.map((ms) => (ms / 1000).toFixed(2)).join(' ')} s`),
  ],
})

const readersName = (each: ReaderRounds | undefined): string => `readers: ${each?.readers}`

function phaseTable({ name, timelines, redoSeconds }: Outages, settings: FailoverSettings): BenchTable {
  const of = (phase: (typeof PHASES)[number]) =>
    timelines.flatMap((timeline) => (timeline[phase] === undefined ? [] : [timeline[phase]]))
  return {
    title: `${name}: start of each phase`,
    compared: 'the output of `borealis status`, polled every 100 ms',
    settings: shown(settings),
    columns: [
      { name: 'median', unit: 'ms' },
      { name: 'worst', unit: 'ms' },
    ],
    ratio: { column: 'median', baseline: 'written', better: 'lower' },
    rows: PHASES.map((phase) => ({
      name: phase,
      values:
        of(phase).length === 0 ? [null, null] : [Math.round(median(of(phase))), Math.round(Math.max(...of(phase)))],
    })),
    notes: [
      'the ratio is the elapsed share of the whole time',
      `redo, by the engines' logs, between starting and available: ${redoSeconds.join(' ')} s`,
    ],
  }
}

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  findPgbench()
  const settings = settingsOf(args, log)
  if (settings.readers.length > 0) return [writersOf(await readerRounds(settings))]
  const ours = await borealisOutages(settings)
  const plain = await plainOutages(settings)
  return [outageTable([...ours, ...plain], settings), ...ours.map((each) => phaseTable(each, settings))]
}

/** The tables of one comparison. */
import type { BenchColumn, BenchTable } from '../table.ts'
import { median } from '../volume/samples.ts'
import type { LoadResult } from './load.ts'
import type { Recovery } from './recoveries.ts'
import type { Setup, SideName } from './settings.ts'

export interface Run {
  readonly name: SideName
  readonly load: LoadResult
  readonly recoveries: readonly Recovery[]
}

type Figure = BenchColumn & { readonly of: (load: LoadResult) => number | undefined }

const perTransaction = (name: string, unit: string, counter: string): Figure => ({
  name,
  unit,
  of: ({ used, transactions }) => (used[counter] === undefined ? undefined : used[counter] / transactions),
})

const SPEED: readonly Figure[] = [
  { name: 'transactions', unit: '1/s', of: ({ transactions, seconds }) => transactions / seconds },
  { name: 'p99', unit: 'ms', of: ({ p99Ms }) => p99Ms },
  perTransaction('CPU', 'us', 'cpuUs'),
  perTransaction('file server', 'us', 'serverUs'),
  perTransaction('zones', 'us', 'zonesUs'),
  { name: 'after the load', unit: 'us', of: ({ remainingCpuUs, transactions }) => remainingCpuUs / transactions },
  { name: 'longest replay', unit: 'MB', of: ({ peak }) => peak.replayBytes / 1e6 },
]

const BYTES: readonly Figure[] = [
  perTransaction('WAL', 'B', 'walBytes'),
  perTransaction('sent', 'B', 'sentBytes'),
  perTransaction('history', 'B', 'historyBytes'),
  perTransaction('written', 'B', 'diskBytes'),
  perTransaction('uploaded', 'B', 'uploadedBytes'),
]

function medians(runs: readonly Run[], figures: readonly Figure[]): Pick<BenchTable, 'columns' | 'rows'> {
  const rows = [...Map.groupBy(runs, ({ name }) => name)].map(([name, rounds]) => ({
    name,
    values: figures
      .map(({ of }) => rounds.flatMap(({ load }) => of(load) ?? []))
      .map((all) => (all.length === 0 ? null : median(all))),
  }))
  return { columns: figures.map(({ name, unit }) => ({ name, unit })), rows }
}

const STANDBYS = { postgres: 'two standbys with ANY 1', mysql: 'two semi-synchronous replicas' } as const

export function tablesOf(runs: readonly Run[], setup: Setup): BenchTable[] {
  const { engine, memoryMib, clients, seconds, tables, rows } = setup
  const common = {
    compared: `a server on a local disk, alone or with ${STANDBYS[engine]}, and a cluster with six copies`,
    settings: { engine, 'memory MiB': memoryMib, clients, seconds, tables, rows },
  }
  const all: BenchTable[] = [
    {
      title: 'oltp_write_only with uniform keys',
      ...common,
      ...medians(runs, SPEED),
      ratio: { column: 'transactions', baseline: runs[0]?.name ?? '', better: 'higher' },
      notes: ["CPU times are for a transaction; the first is the whole machine's, and includes the others"],
    },
    {
      title: 'bytes for a transaction',
      ...common,
      ...medians(runs, BYTES),
      ratio: { column: 'history', divisor: 'WAL', better: 'lower' },
      notes: [
        "sent and history are for one copy, written is for all; MySQL's WAL is its redo log, without the binary log",
      ],
    },
    {
      title: 'time to the first write',
      ...common,
      columns: [
        { name: 'log since the checkpoint', unit: 'MB' },
        { name: 'time', unit: 's' },
      ],
      ratio: { column: 'log since the checkpoint', divisor: 'time', better: 'higher' },
      rows: runs.flatMap(({ name, recoveries }) =>
        recoveries.map((each) => ({
          name: `${name}: ${each.operation}`,
          values: [each.replayBytes / 1e6, each.seconds],
        })),
      ),
    },
  ]
  return all.filter((table) => table.rows.length > 0)
}

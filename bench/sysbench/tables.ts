/** Formats the measurements as tables. */
import { MYSQL } from '../../src/engine/mysql/engine-kind.ts'
import { PHASES } from '../failover/timeline.ts'
import type { BenchTable } from '../table.ts'
import { median } from '../volume/samples.ts'
import type { MysqlOutages } from './outages.ts'
import type { SideName, SysbenchSettings } from './settings.ts'
import type { SideResults } from './slices.ts'

const SIDE_TEXT: Readonly<Record<SideName, string>> = {
  ext4: 'ext4, doublewrite buffer on, both logs synced',
  volume: 'six-copy volume',
  replicas: 'ext4 with two semi-synchronous replicas',
  'unsynced-replicas': 'the same without syncs of the relay log, the default',
}

const shown = ({ tables, rows, memoryMib, seconds, rounds }: SysbenchSettings) => ({
  MySQL: MYSQL.versions.select().name,
  tables,
  rows,
  rounds,
  seconds,
  memory: `${memoryMib} MiB`,
})

export function rateTable(
  title: string,
  unit: string,
  results: readonly SideResults[],
  settings: SysbenchSettings,
): BenchTable {
  const processes = [...new Set(results.flatMap(({ costsUs }) => Object.keys(costsUs)))]
  const rows = results.map(({ side, rates, latencyMs, costsUs }) => ({
    name: SIDE_TEXT[side.name],
    values: [median(rates), latencyMs, ...processes.map((name) => costsUs[name] ?? null)],
  }))
  return {
    title,
    compared: `the same programs, alternating slices of load; columns in us: processor time for each ${unit}`,
    settings: shown(settings),
    columns: [
      { name: `${unit}s`, unit: '1/s' },
      { name: 'latency', unit: 'ms' },
      ...processes.map((name) => ({ name, unit: 'us' })),
    ],
    ratio: { column: `${unit}s`, baseline: rows[0]?.name ?? '', better: 'higher' },
    rows,
    notes: [
      `single slices: ${results.map(({ side, rates }) => `${side.name} ${rates.map(Math.round).join(' ')}`).join('; ')}`,
    ],
  }
}

export function outageTable(
  { outagesMs, timelines, lost, acknowledged }: MysqlOutages,
  settings: SysbenchSettings,
): BenchTable {
  const row = (name: string, values: readonly number[]) => ({
    name,
    values: values.length === 0 ? [null, null] : [Math.round(median(values)), Math.round(Math.max(...values))],
  })
  return {
    title: 'writer killed under oltp_write_only: start of each phase, until the next write',
    compared: 'the output of `borealis status`, polled every 100 ms',
    settings: shown(settings),
    columns: [
      { name: 'median', unit: 'ms' },
      { name: 'worst', unit: 'ms' },
    ],
    ratio: { column: 'median', baseline: 'written', better: 'lower' },
    rows: PHASES.map((phase) =>
      phase === 'written'
        ? row(phase, outagesMs)
        : row(
            phase,
            timelines.flatMap((timeline) => timeline[phase] ?? []),
          ),
    ),
    notes: [`${lost} of ${acknowledged} acknowledged rows were lost`],
  }
}

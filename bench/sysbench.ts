/** MySQL on the volume, compared with the same programs on ext4 and with semi-synchronous replicas; failover under load */
import { MYSQL } from '../src/engine/mysql/engine-kind.ts'
import { whyNoMount } from '../test/fuse-mounts.ts'
import { PHASES } from './failover/timeline.ts'
import { type MysqlOutages, mysqlOutages } from './sysbench/outages.ts'
import { findSysbench } from './sysbench/program.ts'
import { type SideName, type SysbenchSettings, settingsOf } from './sysbench/settings.ts'
import { withSides } from './sysbench/sides.ts'
import { runBulkLoads, runSlices, type SideResults } from './sysbench/slices.ts'
import type { Bench, BenchTable } from './table.ts'
import { median } from './volume/samples.ts'

const SIDE_TEXT: Readonly<Record<SideName, string>> = {
  ext4: 'ext4, doublewrite buffer on, both logs synced',
  volume: 'six-copy volume',
  replicas: 'ext4 with two semi-synchronous replicas',
}

const shown = ({ tables, rows, memoryMib, seconds, rounds }: SysbenchSettings) => ({
  MySQL: MYSQL.versions.select().name,
  tables,
  rows,
  rounds,
  seconds,
  memory: `${memoryMib} MiB`,
})

function rateTable(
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

function outageTable(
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

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  const settings = settingsOf(args, log)
  const { parts, clients } = settings
  const tables: BenchTable[] = []
  const scripts = parts.filter((part) => part.startsWith('oltp_'))
  if (scripts.length > 0 || parts.includes('bulk')) {
    const sysbench = await findSysbench(log)
    await withSides(settings, async (sides) => {
      const loads = await runBulkLoads(sides, parts.includes('bulk') ? settings : { ...settings, rounds: 1 }, sysbench)
      if (parts.includes('bulk')) tables.push(rateTable('bulk load', 'row', loads, settings))
      for (const script of scripts)
        for (const count of clients) {
          const results = await runSlices(sides, settings, sysbench, { script, clients: count })
          tables.push(rateTable(`${script}, ${count} clients`, 'transaction', results, settings))
        }
    })
  }
  if (parts.includes('failover')) tables.push(outageTable(await mysqlOutages(settings), settings))
  return tables
}

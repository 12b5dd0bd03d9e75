/** Readers compared with standbys: lag, effect on the writer, and the time to add one */
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import { findPgbench } from './pgbench/load.ts'
import { attachments } from './replicas/attach.ts'
import { loadedReplicas } from './replicas/loaded.ts'
import { type ReplicasSettings, settingsOf } from './replicas/settings.ts'
import type { Bench, BenchTable } from './table.ts'
import { median, quantile } from './volume/samples.ts'

const MIB = 1 << 20

const shown = ({ scale, clients, seconds, rounds, memoryMib }: ReplicasSettings) => ({
  PostgreSQL: 17,
  scale,
  clients,
  'seconds of each slice': seconds,
  rounds,
  'memory of each engine': `${memoryMib} MiB`,
})

async function loadedTables(settings: ReplicasSettings): Promise<BenchTable[]> {
  const { lags, rates } = await loadedReplicas(settings)
  const { readers } = settings
  const names = [...new Set(rates.map(({ side }) => side))]
  const tps = (side: string, replicas: number): number =>
    median(rates.filter((each) => each.side === side && each.replicas === replicas).map((each) => each.tps))
  return [
    {
      title: 'lag of a reader while the writer is fully loaded (TPC-B)',
      compared: 'the time from the acknowledgement of a commit until a session on the reader shows it',
      settings: shown(settings),
      columns: [
        { name: 'p50', unit: 'ms' },
        { name: 'p99', unit: 'ms' },
        { name: 'longest', unit: 'ms' },
        { name: 'writes', unit: 'n' },
      ],
      ratio: { column: 'p50', baseline: lags.at(-1)?.name ?? '', better: 'lower' },
      rows: lags.map(({ name, ms }) => ({
        name,
        values: [median(ms), quantile(ms, 0.99), Math.max(...ms), ms.length],
      })),
      notes: ['the session on the reader polls without pause, so the lag includes one query'],
    },
    {
      title: `throughput of the writer (TPC-B), without and with ${readers} readers`,
      compared: 'readers on the shared volume, and streaming standbys with their own copies on ext4',
      settings: shown(settings),
      columns: [
        { name: 'alone', unit: 'tps' },
        { name: 'with readers', unit: 'tps' },
        { name: 'left', unit: 'part' },
      ],
      ratio: { column: 'left', baseline: 'ext4, standbys', better: 'higher' },
      rows: names.map((side) => ({
        name: side,
        values: [tps(side, 0), tps(side, readers), tps(side, readers) / tps(side, 0)],
      })),
      notes: ['all processes run on one machine, so readers and standbys take processor time from the writer'],
    },
  ]
}

async function attachTable(settings: ReplicasSettings): Promise<BenchTable> {
  const all = await attachments(settings)
  return {
    title: `adding a reader to a cluster of ${settings.gib} GiB`,
    compared: 'the time from the command to the first query result, and the local disk space of the reader',
    settings: { PostgreSQL: 15, GiB: settings.gib },
    columns: [
      { name: 'time', unit: 's' },
      { name: 'local disk', unit: 'MiB' },
    ],
    ratio: { column: 'time', baseline: all[0]?.name ?? '', better: 'lower' },
    rows: all.map(({ name, ms, bytes }) => ({ name, values: [ms / 1000, bytes / MIB] })),
    notes: ["PostgreSQL 15, the version of the machine's pg_basebackup"],
  }
}

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  findPgbench()
  const settings = settingsOf(args, log)
  const tables: BenchTable[] = []
  if (settings.parts.includes('lag')) tables.push(...(await loadedTables(settings)))
  if (settings.parts.includes('attach')) tables.push(await attachTable(settings))
  return tables
}

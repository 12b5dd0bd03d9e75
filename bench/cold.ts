/** How soon PostgreSQL's point selects are back after a failover, a restart, a clone and a new reader, compared with ext4 */
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import { ownFolder } from './benchmark-folder.ts'
import { type ColdSettings, SLICE_SECONDS } from './cold/point-selects.ts'
import { borealisStarts, plainStarts } from './cold/starts.ts'
import { whole } from './options.ts'
import { findPgbench } from './pgbench/load.ts'
import type { Bench } from './table.ts'

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  findPgbench()
  const text = { type: 'string' } as const
  const options = { quick: { type: 'boolean' }, scale: text, clients: text, seconds: text } as const
  const { values } = parseArgs({ args: [...args], options })
  const scale = whole('scale', values.scale, values.quick ? 20 : 100)
  const settings: ColdSettings = {
    folder: ownFolder(process.env.BOREALIS_BENCH_FOLDER ?? tmpdir(), 'cold-'),
    scale,
    // The buffers hold all data.
    memoryMib: 256 + 28 * scale,
    clients: whole('clients', values.clients, 8),
    slices: Math.ceil(whole('seconds', values.seconds, values.quick ? 10 : 20) / SLICE_SECONDS),
    log,
  }
  const rows = [...(await borealisStarts(settings)), ...(await plainStarts(settings))]
  const ends = Array.from({ length: settings.slices }, (_, i) => `${(i + 1) * SLICE_SECONDS} s`)
  return [
    {
      title: 'point selects after a start',
      compared: 'the throughput from the first connection on, with that of the same cluster when it was warm',
      settings: { scale, clients: settings.clients, 'memory of each engine': `${settings.memoryMib} MiB` },
      columns: ['warm', ...ends].map((name) => ({ name, unit: '1/s' })),
      ratio: { column: ends[Math.min(4, ends.length - 1)] ?? '', divisor: 'warm', better: 'higher' },
      rows: rows.map(({ name, warm, slices }) => ({ name, values: [warm, ...slices] })),
      notes: [
        `each column is a run of ${SLICE_SECONDS} s that ends then; the ratio is for 10 s, or the last run before`,
        "on ext4, the kernel's page cache survives; the layers of Borealis are in it as well",
      ],
    },
  ]
}

/** MySQL on the volume, compared with the same programs on ext4 and with semi-synchronous replicas; failover under load */
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import { mysqlOutages } from './sysbench/outages.ts'
import { findSysbench } from './sysbench/program.ts'
import { settingsOf } from './sysbench/settings.ts'
import { withSides } from './sysbench/sides.ts'
import { runBulkLoads, runSlices } from './sysbench/slices.ts'
import { outageTable, rateTable } from './sysbench/tables.ts'
import type { Bench, BenchTable } from './table.ts'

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

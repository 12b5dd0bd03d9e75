/** Databases that are not in warm buffers: throughput after each kind of start, the cost of a miss, a file server's ceiling, and large volumes */
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import { ceilingTable } from './cold/ceiling.ts'
import { growthTable } from './cold/growth.ts'
import { missTable } from './cold/misses.ts'
import { mysql } from './cold/mysql.ts'
import { postgres } from './cold/postgres.ts'
import { settingsOf } from './cold/settings.ts'
import { sizeTable } from './cold/size.ts'
import { startTable } from './cold/starts.ts'
import type { Bench, BenchTable } from './table.ts'

const TABLES = { starts: startTable, misses: missTable, ceiling: ceilingTable, size: sizeTable, growth: growthTable }

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  const settings = settingsOf(args, log)
  const engine = await { postgres, mysql }[settings.engine](settings)
  const tables: BenchTable[] = []
  for (const part of settings.parts) tables.push(await TABLES[part](engine, settings))
  return tables
}

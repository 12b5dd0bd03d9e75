/** What continuous backup costs, the time until the first query of restored clusters, and the space of backups */
import { parseArgs } from 'node:util'
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import type { EngineName } from '../test/support/load/timed-load.ts'
import { measureCost } from './backup/cost.ts'
import { measureFirstQueries } from './backup/first-query.ts'
import { measureStoredBytes } from './backup/stored-bytes.ts'
import { someOf, whole } from './options.ts'
import type { Bench, BenchTable } from './table.ts'

const PARTS = ['cost', 'queries', 'space'] as const
const ENGINES: readonly EngineName[] = ['postgres', 'mysql']

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  const text = { type: 'string' } as const
  const { values } = parseArgs({
    args: [...args],
    options: {
      ...{ only: text, scale: text, seconds: text, rounds: text, engines: text, gib: text, copies: text },
      // Without it, the space is not compared.
      pgbackrest: text,
    },
  })
  const parts = someOf('only', values.only, PARTS)
  const load = { scale: whole('scale', values.scale, 20), seconds: whole('seconds', values.seconds, 15) }
  const tables: BenchTable[] = []
  if (parts.includes('cost'))
    tables.push(await measureCost({ ...load, rounds: whole('rounds', values.rounds, 4) }, log))
  if (parts.includes('queries'))
    for (const engine of someOf('engines', values.engines, ENGINES))
      for (const gib of (values.gib ?? '1,4').split(',')) {
        const size = { gib: whole('gib', gib, 1), copies: whole('copies', values.copies, 1) }
        tables.push(await measureFirstQueries({ engine, ...size }, log))
      }
  if (parts.includes('space')) {
    if (values.pgbackrest === undefined) log('to compare the space, unpack pgBackRest and give --pgbackrest PATH')
    else tables.push(await measureStoredBytes({ ...load, program: values.pgbackrest }, log))
  }
  return tables
}

/** Three hosts with a delay between them, compared with two synchronous standbys and two semi-synchronous replicas */
import { availableParallelism, tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { homeAt } from '../src/host/home/home.ts'
import { openHostChanges } from '../src/host/machine/host-change-kinds.ts'
import { LargePages } from '../src/host/machine/large-pages.ts'
import { whenWeEnd } from '../test/support/harness/child-processes.ts'
import { type Comparison, compareMysql, comparePostgres } from './hosts/comparisons.ts'
import { ENGINES, type EngineName } from './hosts/three-hosts.ts'
import { someOf, whole } from './options.ts'
import { settingsOf as pgbenchSettings } from './pgbench/settings.ts'
import { settingsOf as sysbenchSettings } from './sysbench/settings.ts'
import { type Bench, type BenchTable, formatTable, ratios } from './table.ts'

const USAGE = `npm run bench -- hosts [--quick] [--engine ${ENGINES.join(',')}] [--clients 8,32] [--rounds N] [--seconds N] [--round-trip-us N] [--scale N] [--rows N] [--memory-mib N]`

/** The least throughput relative to the engine's own replication, by number of clients. */
const TARGETS: Readonly<Record<EngineName, Readonly<Record<number, number>>>> = {
  postgres: { 8: 0.8, 32: 1 },
  mysql: { 8: 1.5, 32: 1.5 },
}

function parse(args: readonly string[]) {
  const text = { type: 'string' } as const
  try {
    const options = {
      quick: { type: 'boolean', default: false },
      engine: text,
      clients: { type: 'string', default: '8,32' },
      rounds: text,
      seconds: text,
      'round-trip-us': text,
      // PostgreSQL only. With fewer branches than clients, TPC-B measures row locks.
      scale: { type: 'string', default: '40' },
      // MySQL only.
      rows: text,
      'memory-mib': text,
    } as const
    return parseArgs({ args: [...args], options }).values
  } catch (cause) {
    throw new Error(`${cause instanceof Error ? cause.message : String(cause)}; usage: ${USAGE}`, { cause })
  }
}

/** Adds the target, the delay and its cost to a table. */
function describe(engine: EngineName, { clients, table, delay }: Comparison): BenchTable {
  const target = TARGETS[engine][clients]
  const isMet = (ratios(table)[1] ?? 0) >= (target ?? 0)
  const delayColumn = table.columns.findIndex(({ name }) => name === 'delay')
  const shares = table.rows.map(({ values }) => {
    const cores = ((values[0] ?? 0) * (values[delayColumn] ?? 0)) / 1e6
    return `${((100 * cores) / availableParallelism()).toFixed(1)} %`
  })
  return {
    ...table,
    title: `three hosts: ${table.title}`,
    settings: { ...table.settings, 'measured round trip': `${delay.roundTripMs.toFixed(2)} ms` },
    notes: [
      ...(target === undefined ? [] : [`target: a ratio of at least ${target}, ${isMet ? 'met' : 'missed'}`]),
      `delay by ${delay.method}${delay.pids.length === 0 ? '' : `; its share of all processors: ${shares.join(' and ')}`}`,
      "all hosts share this machine's processors and disk; clients use the writer's Unix socket",
      ...(table.notes ?? []),
    ],
  }
}

export const run: Bench = async ({ args, log }) => {
  const values = parse(args)
  const engines = someOf('engine', values.engine, ENGINES)
  const roundTripUs = whole('round-trip-us', values['round-trip-us'], 1400)
  const passOn = (...names: readonly Exclude<keyof typeof values, 'quick'>[]): string[] => [
    ...(values.quick ? ['--quick'] : []),
    ...names.flatMap((name) => (values[name] === undefined ? [] : [`--${name}`, values[name]])),
  ]
  // Homes are temporary folders, and must be on the same disk as the servers that they are compared with.
  process.env.TMPDIR = process.env.BOREALIS_BENCH_FOLDER ?? tmpdir()
  const postgres = pgbenchSettings(passOn('clients', 'rounds', 'seconds', 'scale'), log)
  const mysql = sysbenchSettings(passOn('clients', 'rounds', 'seconds', 'rows', 'memory-mib'), log)
  // Large pages, like in a region. Both sides can use them.
  const changes = openHostChanges(homeAt(postgres.folder))
  whenWeEnd(() => void changes.release())
  await new LargePages(changes, log).enable()
  const tables: BenchTable[] = []
  for (const engine of engines) {
    const comparisons = engine === 'mysql' ? compareMysql(mysql, roundTripUs) : comparePostgres(postgres, roundTripUs)
    for await (const comparison of comparisons) {
      const table = describe(engine, comparison)
      log(formatTable(table))
      tables.push(table)
    }
  }
  return tables
}

/** Parses the command line of the benchmark. */
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { ownFolder } from '../benchmark-folder.ts'
import { someOf, whole } from '../options.ts'

/** Parts of the benchmark; all but the first and the last are scripts of sysbench. */
export const PARTS = ['bulk', 'oltp_write_only', 'oltp_read_only', 'oltp_point_select', 'failover'] as const
export type Part = (typeof PARTS)[number]

export const SIDES = ['ext4', 'volume', 'replicas', 'unsynced-replicas'] as const
export type SideName = (typeof SIDES)[number]

export interface SysbenchSettings {
  readonly folder: string
  readonly parts: readonly Part[]
  readonly sides: readonly SideName[]
  readonly clients: readonly number[]
  readonly rounds: number
  /** The duration of each slice of load. */
  readonly seconds: number
  readonly tables: number
  readonly rows: number
  readonly memoryMib: number
  /** How often a writer is killed. */
  readonly outages: number
  readonly log: (line: string) => void
}

const USAGE = `npm run bench -- sysbench [--quick] [--only ${PARTS.join(',')}] [--sides ${SIDES.join(',')}] [--clients 8,32] [--rounds N] [--seconds N] [--tables N] [--rows N] [--memory-mib N] [--outages N]`

function parse(args: readonly string[]) {
  const text = { type: 'string' } as const
  try {
    const options = {
      quick: { type: 'boolean', default: false },
      only: text,
      sides: text,
      clients: text,
      rounds: text,
      seconds: text,
      tables: text,
      rows: text,
      'memory-mib': text,
      outages: text,
    } as const
    return parseArgs({ args: [...args], options }).values
  } catch (cause) {
    throw new Error(`${cause instanceof Error ? cause.message : String(cause)}; usage: ${USAGE}`, { cause })
  }
}

/** Also creates the folder, which is removed with this process. @throws Error with the usage */
export function settingsOf(args: readonly string[], log: (line: string) => void): SysbenchSettings {
  const values = parse(args)
  const { quick } = values
  return {
    parts: someOf('only', values.only, PARTS),
    sides: someOf('sides', values.sides, SIDES),
    clients: (values.clients ?? '8,32').split(',').map((each) => whole('clients', each, 1)),
    rounds: whole('rounds', values.rounds, quick ? 2 : 5),
    seconds: whole('seconds', values.seconds, quick ? 5 : 10),
    tables: whole('tables', values.tables, 4),
    rows: whole('rows', values.rows, 50_000),
    memoryMib: whole('memory-mib', values['memory-mib'], 512),
    outages: whole('outages', values.outages, quick ? 3 : 10),
    folder: ownFolder(process.env.BOREALIS_BENCH_FOLDER ?? tmpdir(), 'sysbench-'),
    log,
  }
}

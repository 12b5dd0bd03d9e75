/** Parses the command line of the benchmark. */
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { ownFolder } from '../benchmark-folder.ts'
import { someOf, whole } from '../options.ts'

const PARTS = ['starts', 'misses', 'ceiling', 'size', 'growth'] as const
const ENGINES = ['postgres', 'mysql'] as const

/** The size of the data for each unit of the scale, as in pgbench. */
export const SCALE_MIB = 15

export interface ColdSettings {
  readonly folder: string
  readonly parts: readonly (typeof PARTS)[number][]
  readonly engine: (typeof ENGINES)[number]
  readonly scale: number
  readonly clients: number
  /** How long throughput is measured after a start. */
  readonly seconds: number
  readonly rounds: number
  /** The size of the sparse volume, in protection groups of 10 GiB. */
  readonly groups: number
  /** The size to which a database of 1 GiB grows. */
  readonly gib: number
  readonly log: (line: string) => void
}

/** Also creates the folder, which is removed with this process. */
export function settingsOf(args: readonly string[], log: (line: string) => void): ColdSettings {
  const text = { type: 'string' } as const
  const numbers = { scale: text, clients: text, seconds: text, rounds: text, groups: text, gib: text }
  const options = { quick: { type: 'boolean' }, only: text, engine: text, ...numbers } as const
  const { values } = parseArgs({ args: [...args], options })
  const engine = someOf('engine', values.engine, ENGINES)[0] ?? 'postgres'
  return {
    parts: someOf('only', values.only, engine === 'postgres' ? PARTS : PARTS.filter((part) => part !== 'growth')),
    engine,
    scale: whole('scale', values.scale, values.quick ? 20 : 100),
    clients: whole('clients', values.clients, 8),
    seconds: whole('seconds', values.seconds, values.quick ? 10 : 30),
    rounds: whole('rounds', values.rounds, values.quick ? 1 : 3),
    groups: whole('groups', values.groups, values.quick ? 500 : 13_108),
    gib: whole('gib', values.gib, values.quick ? 2 : 30),
    folder: ownFolder(process.env.BOREALIS_BENCH_FOLDER ?? tmpdir(), 'cold-'),
    log,
  }
}

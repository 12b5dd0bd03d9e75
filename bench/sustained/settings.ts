/** Parses the command line of the benchmark. */
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { ownFolder } from '../benchmark-folder.ts'
import { someOf, whole } from '../options.ts'
import type { Sysbench } from '../sysbench/program.ts'

const ENGINES = ['postgres', 'mysql'] as const
export type EngineName = (typeof ENGINES)[number]

/** The last three are `volume` with a reader, with a reader after a failover, and with continuous backup to a directory. */
const SIDES = ['standbys', 'ext4', 'volume', 'reader', 'promoted', 'backup'] as const
export type SideName = (typeof SIDES)[number]

interface LoadSettings {
  readonly folder: string
  readonly clients: number
  readonly seconds: number
  readonly warmUpSeconds: number
  readonly tables: number
  readonly rows: number
  readonly log: (line: string) => void
}

export interface SustainedSettings extends LoadSettings {
  readonly engines: readonly EngineName[]
  readonly memoriesMib: readonly number[]
  readonly sides: readonly SideName[]
  readonly rounds: number
  readonly measuresRecovery: boolean
}

/** The conditions under which sides are compared. */
export interface Setup extends LoadSettings {
  readonly sysbench: Sysbench
  readonly engine: EngineName
  readonly memoryMib: number
}

const USAGE = `npm run bench -- sustained [--quick] [--recovery] [--engines ${ENGINES}] [--sides ${SIDES}] [--memory-mib 4096,1024] [--clients N] [--rounds N] [--seconds N] [--rows N]`

function parse(args: readonly string[]) {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean', default: false }] as const
  const lists = { engines: text, sides: text, 'memory-mib': text }
  const options = { ...lists, quick: flag, recovery: flag, clients: text, rounds: text, seconds: text, rows: text }
  try {
    return parseArgs({ args: [...args], options }).values
  } catch (cause) {
    throw new Error(`${cause instanceof Error ? cause.message : String(cause)}; usage: ${USAGE}`, { cause })
  }
}

/** Also creates the directory, which is removed with this process. @throws Error with the usage */
export function settingsOf(args: readonly string[], log: (line: string) => void): SustainedSettings {
  const values = parse(args)
  // The block cache of the first holds the default tables, and that of the second a quarter of them.
  const memories = values['memory-mib'] ?? (values.quick ? '4096' : '4096,1024')
  // PostgreSQL on a local disk has a checkpoint interval of five minutes.
  const seconds = whole('seconds', values.seconds, values.quick ? 120 : 300)
  return {
    engines: someOf('engines', values.engines, ENGINES),
    memoriesMib: memories.split(',').map((each) => whole('memory-mib', each, 1)),
    sides: someOf('sides', values.sides, SIDES),
    rounds: whole('rounds', values.rounds, 1),
    measuresRecovery: values.recovery,
    clients: whole('clients', values.clients, 32),
    seconds,
    warmUpSeconds: Math.ceil(seconds / 6),
    tables: 4,
    rows: whole('rows', values.rows, 400_000),
    folder: ownFolder(process.env.BOREALIS_BENCH_FOLDER ?? tmpdir(), 'sustained-'),
    log,
  }
}

/** Parses the command line of the benchmark. */
import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { ownFolder } from '../benchmark-folder.ts'
import { someOf, whole } from '../options.ts'

/** A part of the benchmark, by name. */
export const PARTS = ['bulk', 'tpcb', 'select', 'delay', 'life'] as const
export type Part = (typeof PARTS)[number]

/** The servers that are compared, by name. */
const SIDES = ['ext4', 'tmpfs', 'standbys', 'volume', 'write-through', 'three-copies', 'one-copy'] as const
export type SideName = (typeof SIDES)[number]

const DEFAULT_SIDES = 'ext4,tmpfs,standbys,volume'

export interface Settings {
  /** On the measured disk. */
  readonly folder: string
  /** On a file system in memory; undefined if there is none. */
  readonly memoryFolder: string | undefined
  readonly parts: readonly Part[]
  readonly sides: readonly SideName[]
  readonly clients: readonly number[]
  readonly rounds: number
  /** The duration of each slice of load. */
  readonly seconds: number
  readonly scale: number
  /** The scale of the measured bulk load. */
  readonly bulkScale: number
  readonly buffersBytes: number
  readonly log: (line: string) => void
}

const MEMORY = '/dev/shm'
const MIB = 1 << 20

/** The size of one unit of pgbench's scale with its indexes, including growth during a load. */
const SCALE_BYTES = 16 * MIB
/** Buffers hold all data, because `npm run bench -- fuse` measures buffer misses. */
const BUFFERS_FOR_DATA = 1.3

/** RDS's formula for `max_connections` assumes 9.1 MiB of memory per session. This is the part that is used for buffers. */
const SESSION_BUFFER_BYTES = 6 * MIB
/** Sessions that the instance itself uses. */
const INTERNAL_SESSIONS = 16

/** Enough buffers for the data, and enough memory for the sessions. */
const defaultBuffersMib = (scale: number, clients: readonly number[]): number =>
  Math.ceil(
    Math.max(
      scale * SCALE_BYTES * BUFFERS_FOR_DATA,
      (Math.max(...clients) + INTERNAL_SESSIONS) * SESSION_BUFFER_BYTES,
    ) / MIB,
  )

const USAGE = `npm run bench -- pgbench [--quick] [--only ${PARTS.join(',')}] [--sides ${SIDES.join(',')}] [--clients 1,8] [--rounds N] [--seconds N] [--scale N] [--bulk-scale N] [--buffers-mib N] [--folder FOLDER]`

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
      scale: text,
      'bulk-scale': text,
      'buffers-mib': text,
      folder: text,
    } as const
    return parseArgs({ args: [...args], options }).values
  } catch (cause) {
    throw new Error(`${cause instanceof Error ? cause.message : String(cause)}; usage: ${USAGE}`, { cause })
  }
}

/** Also creates the folders, which are removed with this process. @throws Error with the usage */
export function settingsOf(args: readonly string[], log: (line: string) => void): Settings {
  const values = parse(args)
  const under = values.folder ?? process.env.BOREALIS_BENCH_FOLDER ?? tmpdir()
  if (!existsSync(under)) throw new Error(`there is no folder ${under}`)
  const { quick } = values
  const given = values.clients ?? (quick ? '1,8' : '1,8,32,64')
  const clients = given.split(',').map((text) => whole('clients', text, 1))
  const scale = whole('scale', values.scale, quick ? 20 : 10 * Math.max(...clients))
  return {
    folder: ownFolder(under, 'pgbench-'),
    memoryFolder: existsSync(MEMORY) ? ownFolder(MEMORY, 'pgbench-') : undefined,
    parts: someOf('only', values.only, PARTS),
    sides: someOf('sides', values.sides ?? DEFAULT_SIDES, SIDES),
    clients,
    rounds: whole('rounds', values.rounds, quick ? 2 : 5),
    seconds: whole('seconds', values.seconds, quick ? 5 : 10),
    scale,
    bulkScale: whole('bulk-scale', values['bulk-scale'], quick ? 5 : 20),
    buffersBytes: whole('buffers-mib', values['buffers-mib'], defaultBuffersMib(scale, clients)) * MIB,
    log,
  }
}

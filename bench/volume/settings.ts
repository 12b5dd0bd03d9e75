/** Parses the command line of the benchmark. */
import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { ownFolder } from '../benchmark-folder.ts'

/** A part of the benchmark, by name. */
export const PARTS = ['sync', 'stream', 'reads', 'past', 'constant', 'recovery', 'space'] as const
export type Part = (typeof PARTS)[number]

export interface Settings {
  /** For volumes and raw files, on the measured disk. */
  readonly folder: string
  /** On a file system in memory, to measure without a disk; undefined if there is none. */
  readonly memoryFolder: string | undefined
  readonly rounds: number
  /** The share of the usual durations and amounts of data. */
  readonly part: number
  readonly parts: readonly Part[]
  readonly log: (line: string) => void
}

const MEMORY = '/dev/shm'

const USAGE = `npm run bench -- volume [--quick] [--only ${PARTS.join(',')}] [--folder FOLDER]`

const isPart = (name: string): name is Part => (PARTS as readonly string[]).includes(name)

/** Also creates the folders, which are removed with this process. @throws Error with the usage */
export function settingsOf(args: readonly string[], log: (line: string) => void): Settings {
  const { values } = parse(args)
  const parts = values.only === undefined ? [...PARTS] : values.only.split(',')
  const known = parts.filter(isPart)
  if (known.length < parts.length) throw new Error(`--only must be a list of ${PARTS.join(', ')}`)
  const under = values.folder ?? process.env.BOREALIS_BENCH_FOLDER ?? tmpdir()
  if (!existsSync(under)) throw new Error(`there is no folder ${under}`)
  return {
    folder: ownFolder(under, 'volume-'),
    memoryFolder: existsSync(MEMORY) ? ownFolder(MEMORY, 'volume-') : undefined,
    rounds: values.quick ? 2 : 5,
    part: values.quick ? 0.25 : 1,
    parts: known,
    log,
  }
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: { quick: { type: 'boolean', default: false }, only: { type: 'string' }, folder: { type: 'string' } },
    })
  } catch (cause) {
    throw new Error(`${cause instanceof Error ? cause.message : String(cause)}; usage: ${USAGE}`, { cause })
  }
}

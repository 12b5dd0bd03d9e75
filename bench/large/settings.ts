/** The command line of `npm run bench -- large`. */
import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { ownFolder } from '../benchmark-folder.ts'
import type { ServerSettings } from '../pgbench/sides.ts'

export interface Settings extends ServerSettings {
  /** Sizes of the table, as multiples of the buffers. */
  readonly sizes: readonly number[]
  /** How often a query that only reads is repeated; the median counts. */
  readonly rounds: number
  /** Tables that are created one after the other. */
  readonly tables: number
  /** Operations to measure, by a part of their name; all if empty. The table is always created. */
  readonly only: readonly string[]
}

const MIB = 1 << 20
const USAGE =
  'npm run bench -- large [--quick] [--buffers-mib 256] [--sizes 2,10] [--rounds 3] [--tables 1000] [--only scan,index] [--folder FOLDER]'

function parse(args: readonly string[]) {
  const text = { type: 'string' } as const
  const options = {
    quick: { type: 'boolean', default: false },
    'buffers-mib': text,
    sizes: text,
    rounds: text,
    tables: text,
    only: text,
    folder: text,
  } as const
  try {
    return parseArgs({ args: [...args], options }).values
  } catch (cause) {
    throw new Error(`${cause instanceof Error ? cause.message : String(cause)}; usage: ${USAGE}`, { cause })
  }
}

function positive(option: string, text: string): number {
  const value = Number(text)
  if (!Number.isSafeInteger(value) || value < 1) throw new Error(`--${option} ${text} is not a positive whole number`)
  return value
}

/** Creates the folders, which are removed with this process. @throws Error that names the invalid option */
export function settingsOf(args: readonly string[], log: (line: string) => void): Settings {
  const values = parse(args)
  const under = values.folder ?? process.env.BOREALIS_BENCH_FOLDER ?? tmpdir()
  if (!existsSync(under)) throw new Error(`there is no folder ${under}`)
  const { quick } = values
  return {
    folder: ownFolder(under, 'large-'),
    memoryFolder: undefined,
    buffersBytes: positive('buffers-mib', values['buffers-mib'] ?? (quick ? '128' : '256')) * MIB,
    sizes: (values.sizes ?? (quick ? '2' : '2,10')).split(',').map((size) => positive('sizes', size)),
    rounds: positive('rounds', values.rounds ?? '3'),
    tables: positive('tables', values.tables ?? (quick ? '200' : '1000')),
    only: values.only?.split(',') ?? [],
    log,
  }
}

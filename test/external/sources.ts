import { existsSync } from 'node:fs'
import { resolve } from 'node:path'

/** Returns the option for a suite's sources. Its default is a directory in `BOREALIS_SUITES`, or else empty. */
export function sourcesOption(directory: string) {
  const suites = process.env.BOREALIS_SUITES
  if (suites && !existsSync(suites)) throw new Error(`BOREALIS_SUITES: ${suites} does not exist`)
  const path = suites ? resolve(suites, directory) : ''
  return { type: 'string', default: existsSync(path) ? path : '' } as const
}

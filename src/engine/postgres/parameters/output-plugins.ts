/**
 * The libraries that can be used as plugins of logical replication slots. Since August 2026, the releases of PostgreSQL only allow
 * those in `output_plugin_libraries`, whose default has none of other packages.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { PostgresBinaries } from '../installation/binaries.ts'
import { engineParameters } from './parameter-catalog.ts'

const PARAMETER = 'output_plugin_libraries'
/** Plugins in packages of their own. */
const PACKAGED = ['pglogical_output', 'wal2json']

/** @returns the value of `output_plugin_libraries`; undefined: its default is enough, or an earlier release does not know it */
export async function outputPluginLibraries(binaries: PostgresBinaries): Promise<string | undefined> {
  const installed = PACKAGED.filter((name) => existsSync(join(binaries.libraries, `${name}.so`)))
  if (installed.length === 0) return undefined
  const parameters = await engineParameters(binaries)
  const found = parameters.find(({ name }) => name === PARAMETER)
  return found && [found.defaultValue, ...installed].join(', ')
}

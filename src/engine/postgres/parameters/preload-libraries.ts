/**
 * Libraries that users can load into the engine or into sessions. A library has all privileges of the engine, so only libraries
 * are allowed that are installed with it, and that neither run commands nor access files.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { PostgresBinaries } from '../installation/binaries.ts'
import { availableVersions } from '../versions.ts'

/** In Debian's packages. */
const LIBRARIES_OF_EXTENSIONS: readonly string[] = ['pg_cron', 'pg_hint_plan', 'pg_partman_bgw', 'pgaudit', 'pglogical']

export const PRELOAD_LIBRARIES: readonly string[] = [
  'auto_explain',
  'passwordcheck',
  'pg_overexplain',
  'pg_prewarm',
  'pg_stat_statements',
  ...LIBRARIES_OF_EXTENSIONS,
]

/** The allowed libraries that an installation contains. @param folder `PostgresBinaries.libraries` */
export const installedPreloadLibraries = (folder: string): string[] =>
  PRELOAD_LIBRARIES.filter((name) => existsSync(join(folder, `${name}.so`)))

/**
 * The libraries that a parameter group of the major version can name. A cluster whose build lacks one starts without it, and reports
 * the parameter as incompatible.
 */
export function allowedPreloadLibraries({ version, libraries }: PostgresBinaries): readonly string[] {
  const hasExtensions = availableVersions().some(
    ({ major, packages }) => major === version.major && packages.from === 'debian',
  )
  const installed = installedPreloadLibraries(libraries)
  return PRELOAD_LIBRARIES.filter(
    (name) => installed.includes(name) || (hasExtensions && LIBRARIES_OF_EXTENSIONS.includes(name)),
  )
}

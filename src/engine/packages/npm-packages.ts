/** Programs from npm. npm uses its configured registry and checks each package against a hash. Their scripts are not run. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { EngineError } from '../interface/engine-error.ts'
import { type ProgramEnd, runProgram } from '../process/program.ts'

export interface NpmPackage {
  readonly name: string
  readonly version: string
  /** The hash in the npm registry. */
  readonly integrity: string
}

/** Enough for 70 MB over a slow connection. If the connection fails, npm gives up earlier. */
const INSTALL_DEADLINE_MS = 600_000
const FILE_ERRORS = ['EACCES', 'EPERM', 'EROFS', 'ENOSPC', 'EDQUOT', 'ENOTDIR']

/** Explains npm's error code. The rest of its output is omitted, as it contains the address of the registry. */
function npmProblem({ errors }: ProgramEnd): string {
  const code = /npm (?:error|ERR!) code (\w+)/.exec(errors)?.[1] ?? 'no error code'
  if (code === 'EINTEGRITY') return 'the downloaded package has a wrong checksum (EINTEGRITY)'
  if (code === 'E404' || code === 'ETARGET') return `the npm registry does not have the package (${code})`
  if (FILE_ERRORS.includes(code))
    return `npm could not write its files (${code}): check the permissions and free space of the home and of npm's cache`
  return `npm could not download it (${code}): check the connection to the npm registry (npm ping)`
}

/**
 * @param product for messages: `PostgreSQL 17.10`
 * @param packages all that are needed: dependencies of packages are not installed
 * @param folder an empty folder, without symbolic links in its path
 * @returns the folder that contains the packages by name
 * @throws EngineError `NotInstalled`
 */
export async function downloadPackages(
  product: string,
  packages: readonly NpmPackage[],
  folder: string,
): Promise<string> {
  const name = 'borealis-engine'
  const dependencies = Object.fromEntries(packages.map((each) => [each.name, each.version]))
  const locked = Object.fromEntries(
    packages.map(({ version, integrity, ...each }) => [`node_modules/${each.name}`, { version, integrity }]),
  )
  await writeFile(join(folder, 'package.json'), JSON.stringify({ name, private: true, dependencies }))
  // With a lockfile, npm refuses a package with another hash.
  const lockfile = { name, lockfileVersion: 3, packages: { '': { name, dependencies }, ...locked } }
  await writeFile(join(folder, 'package-lock.json'), JSON.stringify(lockfile))
  const options = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline', '--no-progress']
  // By default, npm waits 10 s and then 60 s between attempts.
  const retries = ['--fetch-retry-mintimeout=1000', '--fetch-retry-maxtimeout=5000']
  // After `npm start --silent`, npm would inherit that, and not print its error code.
  const npm = await runProgram('npm', ['ci', '--prefix', folder, '--loglevel=error', ...options, ...retries], {
    folder,
    deadlineMs: INSTALL_DEADLINE_MS,
  })
  if (npm.status !== 0) throw new EngineError('NotInstalled', `${product} is not installed: ${npmProblem(npm)}`)
  return join(folder, 'node_modules')
}

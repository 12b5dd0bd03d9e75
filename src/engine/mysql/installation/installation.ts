/**
 * MySQL's programs: installed from the distribution's packages or conda-forge, or those of a server that the user has added or
 * named (`server-records.ts`). Afterwards no network is needed.
 */
import { existsSync } from 'node:fs'
import { readdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Account } from '../../../system/process/account.ts'
import { checkReachable } from '../../files/reachable-paths.ts'
import { moveIntoPlace, withTemporaryFolder } from '../../installation/installation-folder.ts'
import { EngineError } from '../../interface/engine-error.ts'
import { openDebianSuite } from '../../packages/debian-suite.ts'
import { PackageClient } from '../../packages/package-client.ts'
import { DEBIAN_SNAPSHOT, HOST_REPOSITORIES } from '../../packages/package-source.ts'
import { PrivatePrograms } from '../../packages/private-programs.ts'
import { runProgram } from '../../process/program.ts'
import {
  addedFolder,
  addedServer,
  condaFolder,
  HOST_SERVER_FILE,
  type HostServer,
  recordedHostServer,
  seriesFolder,
} from '../versions/server-records.ts'
import {
  condaRelease,
  DEBIAN_SERIES,
  hostDistribution,
  hostServer,
  installProblem,
  type MysqlVersion,
  seriesOf,
} from '../versions/versions.ts'
import { addedInstallation, presentRelease } from './added-installation.ts'
import { condaInstallation, hasCondaInstallation, installCondaRelease } from './conda-installation.ts'
import { CLIENT_PROGRAMS, type CommandLine, type MysqlInstallation } from './mysql-installation.ts'

export type { MysqlInstallation }

const SERVER = 'usr/sbin/mysqld'

/** Only scripts that are not used here need it. */
const OMITTED_PACKAGES = ['perl']

const PROGRAMS_FOLDER = 'usr/bin'

const SID = { name: 'sid', hasSecurity: false, snapshot: DEBIAN_SNAPSHOT }

/** @param folder an empty directory for the package index */
export function openPackages(folder: string): Promise<PackageClient> {
  const options = { folder, omitted: OMITTED_PACKAGES }
  return hostDistribution().ids[0] === 'ubuntu'
    ? PackageClient.open({ ...options, source: HOST_REPOSITORIES })
    : openDebianSuite(SID, options, { name: 'mysql-server-core', series: DEBIAN_SERIES })
}

/** `mysql-server-core`, or with a series in the name: `mysql-server-core-8.0`. */
const packageNamed = (names: readonly string[], name: string): string | undefined =>
  names.findLast((each) => each === name || /^-\d+\.\d+$/.test(each.slice(name.length)))

async function installPackages(folder: string, version: MysqlVersion): Promise<void> {
  await withTemporaryFolder(folder, async (temporary) => {
    const client = await openPackages(temporary)
    const names = await client.findPackages('mysql-')
    const wanted = ['mysql-server-core', 'mysql-client-core'].map((name) => packageNamed(names, name) ?? name)
    const prefix = join(temporary, 'prefix')
    await client.install(wanted, prefix)
    for (const name of await readdir(join(prefix, PROGRAMS_FOLDER)))
      if (!CLIENT_PROGRAMS.includes(name)) await rm(join(prefix, PROGRAMS_FOLDER, name))
    const programs = new PrivatePrograms(prefix)
    await programs.check(SERVER)
    await checkSeries(programs.command(SERVER), version)
    await moveIntoPlace(prefix, folder)
  })
}

async function checkSeries([program, ...args]: readonly [string, ...string[]], version: MysqlVersion): Promise<void> {
  const { output } = await runProgram(program, [...args, '--no-defaults', '--version'], { deadlineMs: 30_000 })
  const found = /\bVer (\d+\.\d+)/.exec(output)?.[1]
  if (found === version.series) return
  throw new EngineError('NotInstalled', `the package repository has MySQL ${found} instead of ${version.series}`)
}

async function recordHostServer(folder: string, server: HostServer): Promise<void> {
  await withTemporaryFolder(folder, async (temporary) => {
    await writeFile(join(temporary, HOST_SERVER_FILE), `${JSON.stringify(server)}\n`, { mode: 0o644 })
    await rm(folder, { recursive: true, force: true })
    await moveIntoPlace(temporary, folder)
  })
}

function hostInstallation(folder: string, { program }: HostServer, version: MysqlVersion): MysqlInstallation {
  const findProgram = (name: string): CommandLine | undefined => {
    const path = join(dirname(program), '..', 'bin', name)
    return existsSync(path) ? [path] : undefined
  }
  return { version, folder, cacheKey: version.series, server: [program], findProgram, options: {} }
}

function privateInstallation(folder: string, version: MysqlVersion): MysqlInstallation {
  const share = join(folder, 'usr', 'share', 'mysql')
  const programs = new PrivatePrograms(folder)
  return {
    version,
    folder,
    cacheKey: version.series,
    server: programs.command(SERVER),
    findProgram: (name) =>
      existsSync(join(folder, PROGRAMS_FOLDER, name)) ? programs.command(join(PROGRAMS_FOLDER, name)) : undefined,
    options: {
      basedir: join(folder, 'usr'),
      'lc-messages-dir': share,
      'character-sets-dir': join(share, 'charsets'),
      'plugin-dir': join(folder, 'usr', 'lib', 'mysql', 'plugin'),
    },
  }
}

/** @returns the server that the home has for the version, whatever `BOREALIS_MYSQL` says; undefined: it has none */
export function findInstallation(home: string, version: MysqlVersion): MysqlInstallation | undefined {
  const { series } = version
  const added = addedServer(home, series)
  if (added !== undefined) return addedInstallation(addedFolder(home, series), added, version)
  const folder = seriesFolder(home, series)
  const recorded = recordedHostServer(home, series)
  if (recorded !== undefined) return hostInstallation(folder, recorded, version)
  if (existsSync(join(folder, SERVER))) return privateInstallation(folder, version)
  return hasCondaInstallation(home, series) ? condaInstallation(home, version) : undefined
}

async function ensureInstallation(home: string, version: MysqlVersion): Promise<MysqlInstallation> {
  const { series } = version
  const folder = seriesFolder(home, series)
  const named = hostServer()
  if (named?.series === series) {
    if (named.program !== recordedHostServer(home, series)?.program) await recordHostServer(folder, named)
    return hostInstallation(folder, named, version)
  }
  const added = addedServer(home, series)
  if (added !== undefined) await presentRelease(addedFolder(home, series), added)
  const found = findInstallation(home, version)
  if (found !== undefined) return found
  const problem = installProblem(series, home)
  if (problem !== undefined) throw new EngineError('MachineNotReady', problem)
  const release = condaRelease(series)
  if (release !== undefined) {
    await installCondaRelease(condaFolder(home, series), release)
    return condaInstallation(home, version)
  }
  await installPackages(folder, version)
  return privateInstallation(folder, version)
}

/**
 * Installs MySQL unless it is installed. Several processes may do so at once.
 * @param name `EngineVersion.name`
 * @param account of the engine, which has to reach the programs
 * @throws EngineError
 */
export async function installMysql(
  home: string,
  name: string,
  account: Account | undefined,
): Promise<MysqlInstallation> {
  const installation = await ensureInstallation(home, { series: seriesOf(name), name })
  const [program] = installation.server
  if (!existsSync(program))
    throw new EngineError('NotInstalled', `${program} no longer exists: set BOREALIS_MYSQL to another mysqld`)
  await checkReachable([program], account)
  return installation
}

/** Options that depend on the client's release, each with the text by which its help shows that it knows the option. */
const CLIENT_OPTIONS = [
  { option: '--ssl-mode=VERIFY_IDENTITY', known: '--ssl-mode' },
  // Recent releases refuse commands such as `\G` otherwise.
  { option: '--commands=1', known: '--commands' },
  // Otherwise a dump turns the binary log off, which the master user of another cluster must not do.
  { option: '--set-gtid-purged=OFF', known: '--set-gtid-purged' },
]

/** @param name `EngineVersion.name` @returns the command line of a client program of the server's version; undefined: there is none */
export async function installedClient(home: string, name: string, program: string): Promise<CommandLine | undefined> {
  const command = findInstallation(home, { series: seriesOf(name), name })?.findProgram(program)
  if (command === undefined) return undefined
  const [path, ...first] = command
  const { output } = await runProgram(path, [...first, '--no-defaults', '--help'], { deadlineMs: 30_000 })
  return [...command, ...CLIENT_OPTIONS.filter(({ known }) => output.includes(known)).map(({ option }) => option)]
}

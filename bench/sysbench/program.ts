/** Runs sysbench, which is installed from the distribution into a private folder next to the engines, unless the machine has it. */
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { enginesFolder } from '../../src/engine/installation/engines-folder.ts'
import { makeTemporaryFolder, moveIntoPlace } from '../../src/engine/installation/installation-folder.ts'
import { PackageClient } from '../../src/engine/packages/package-client.ts'
import { HOST_REPOSITORIES } from '../../src/engine/packages/package-source.ts'
import { PrivatePrograms } from '../../src/engine/packages/private-programs.ts'
import { engineHome } from '../../test/support/engines/postgres-instance.ts'
import { endWithUs } from '../../test/support/harness/child-processes.ts'
import type { Reach } from '../pgbench/load.ts'

const PROGRAM = 'usr/bin/sysbench'
const SCRIPTS = 'usr/share/sysbench'
/** Scripts of packages are not run, so their interpreters are not needed. */
const OMITTED = ['debconf', 'perl', 'perl-base']

export interface Sysbench {
  readonly command: readonly [string, ...string[]]
  /** The folder of its Lua scripts. */
  readonly scripts: string
  readonly environment: NodeJS.ProcessEnv
}

async function install(folder: string): Promise<void> {
  const temporary = await makeTemporaryFolder(folder)
  try {
    const index = join(temporary, 'index')
    await mkdir(index)
    const client = await PackageClient.open({ folder: index, source: HOST_REPOSITORIES, omitted: OMITTED })
    const prefix = join(temporary, 'prefix')
    await client.install(['sysbench'], prefix)
    await moveIntoPlace(prefix, folder)
  } finally {
    await rm(temporary, { recursive: true, force: true })
  }
}

/** @throws EngineError when it cannot be installed */
export async function findSysbench(log: (line: string) => void): Promise<Sysbench> {
  const found = (process.env.PATH ?? '')
    .split(delimiter)
    .map((folder) => join(folder, 'sysbench'))
    .find((path) => existsSync(path))
  if (found !== undefined) return { command: [found], scripts: join('/', SCRIPTS), environment: process.env }
  const folder = join(enginesFolder(engineHome), 'sysbench')
  if (!existsSync(join(folder, PROGRAM))) {
    log('installing sysbench')
    await install(folder)
  }
  const scripts = join(folder, SCRIPTS)
  const libraries = process.arch === 'arm64' ? 'aarch64-linux-gnu' : 'x86_64-linux-gnu'
  return {
    command: new PrivatePrograms(folder).command(PROGRAM),
    scripts,
    environment: {
      ...process.env,
      LUA_PATH: `${scripts}/?.lua`,
      MARIADB_PLUGIN_DIR: join(folder, 'usr/lib', libraries, 'libmariadb3/plugin'),
    },
  }
}

export interface Target {
  /** The socket of the server, where its administrator needs no password: neither TLS nor passwords are measured. */
  readonly socket: string
  readonly user: string
}

export interface Load {
  readonly script: string
  readonly clients: number
  readonly tables: number
  readonly rows: number
  readonly seconds?: number
  /** Further options of sysbench or of the script. */
  readonly options?: Readonly<Record<string, string | number>>
  /** The working directory, from which `mysql-ssl` reads its certificates. */
  readonly directory?: string
  /** Ends the load. */
  readonly signal?: AbortSignal
}

export const DATABASE = 'sbtest'

function urlOptions({
  protocol,
  hostname,
  port,
  username,
  password,
  searchParams,
}: URL): Readonly<Record<string, string>> {
  const driver = protocol === 'mysql:' ? 'mysql' : 'pgsql'
  const login = {
    host: hostname,
    port,
    user: searchParams.get('user') ?? username,
    password: searchParams.get('password') ?? decodeURIComponent(password),
    db: DATABASE,
  }
  const options = Object.entries(login).map(([name, value]) => [`${driver}-${name}`, value])
  return { 'db-driver': driver, ...Object.fromEntries(options) }
}

const driverOptions = (target: Target | Reach): Readonly<Record<string, string | number>> =>
  'socket' in target
    ? {
        'db-driver': 'mysql',
        'mysql-socket': target.socket,
        'mysql-user': target.user,
        'mysql-password': '',
        'mysql-db': DATABASE,
      }
    : {
        'db-driver': 'pgsql',
        'pgsql-host': target.socketFolder,
        'pgsql-port': target.port,
        'pgsql-user': target.user,
        'pgsql-db': DATABASE,
      }

/** Returns the number in the pattern's first group. */
export function numberIn(output: string, pattern: RegExp): number {
  const value = Number(pattern.exec(output)?.[1])
  if (Number.isNaN(value)) throw new Error(`sysbench printed no ${pattern.source}: ${output}`)
  return value
}

/** @param action `prepare`, `run` or `cleanup` @returns the output */
export function runSysbench(
  { command, scripts, environment }: Sysbench,
  target: Target | Reach | URL,
  action: string,
  { script, clients, tables, rows, seconds, directory, signal, options: more }: Load,
): Promise<string> {
  const [program, ...first] = command
  const options = {
    ...(target instanceof URL ? urlOptions(target) : driverOptions(target)),
    threads: clients,
    tables,
    'table-size': rows,
    time: seconds ?? 0,
    events: 0,
    percentile: 95,
    ...more,
  }
  const args = Object.entries(options).map(([name, value]) => `--${name}=${value}`)
  const child = endWithUs(
    spawn(program, [...first, join(scripts, `${script}.lua`), ...args, action], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: environment,
      cwd: directory,
      ...(signal === undefined ? {} : { signal, killSignal: 'SIGKILL' }),
    }),
  )
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream?.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
  return new Promise((resolve, reject) => {
    child.once('error', reject)
    child.once('close', (status, signalName) => {
      if (status === 0) resolve(output)
      else
        reject(
          new Error(
            `sysbench ${script} ${action} failed: ${
              signalName ??
              output
                .match(/^FATAL: .*/gm)
                ?.slice(0, 2)
                .join(' ') ??
              output.trim().split('\n').at(-1)
            }`,
          ),
        )
    })
  })
}

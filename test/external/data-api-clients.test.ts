// e2e: release
/**
 * Runs the test suites of clients of the Data API, which their authors run against AWS, against clusters of both engines.
 *
 *   node_modules/.bin/node test/external/data-api-clients.test.ts --sources FOLDER [--only drizzle,kysely] [--proxy] [--work FOLDER]
 *
 * The folder has clones of the repositories in `SUITES`, under their names. Packages of npm are installed into a temporary folder,
 * or once into `--work`, which also keeps the output of each suite. `PYTHON` names a Python with boto3 and SQLAlchemy 2. With
 * `--proxy`, MySQL is reached through its proxy.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { DataApiCluster, type EngineName } from '../support/api/data-api.ts'
import { runProgram } from '../support/filesystem/fuse-mounts.ts'
import { until } from '../support/harness/waiting.ts'
import { RegionHome } from '../support/region/region-home.ts'
import { sourcesOption } from './sources.ts'

const PYTHON = process.env.PYTHON ?? 'python3'
const INSTALL_MS_MAX = 900_000

const PACKAGES = [
  ...['vitest@4', '@aws-sdk/client-rds-data', 'dotenv', 'sqlstring', 'pg', 'mysql2'],
  ...['drizzle-orm@0.45', 'kysely@0.28', 'kysely-data-api@2', 'knex@3'],
]

interface Suite {
  readonly engine: EngineName
  /** The repositories at GitHub, with the paths that are needed. The suite runs in the first. */
  readonly sources: Readonly<Record<string, readonly string[]>>
  readonly command: readonly [string, ...string[]]
  /** Modules that replace others in the tests. */
  readonly aliases?: Readonly<Record<string, string>>
}

const vitest = (...args: readonly string[]): Suite['command'] => [
  process.execPath,
  ...['../node_modules/vitest/vitest.mjs', 'run', '--config', 'borealis.config.mjs', ...args],
]

/** Its tests of Prisma are left out: they download programs. */
const dataApiClient = (engine: EngineName, ...files: readonly string[]): Suite => ({
  engine,
  sources: { 'jeremydaly/data-api-client': ['src', 'integration-tests', 'package.json'] },
  command: vitest(...files.map((file) => `integration-tests/${file}`)),
})

const DB_API = { 'cloud-utils/aurora-data-api': ['aurora_data_api', 'test'] }
/** Its tests look for a class in a module that does not have it. */
const DB_API_TESTS = `import runpy, sys, aurora_data_api.sync as sync, aurora_data_api.exceptions as exceptions
sync.MySQLError = exceptions.MySQLError
sys.path.append('test')
runpy.run_path('test/test_sync.py', run_name='__main__')`
const dbApi = (engine: EngineName): Suite => ({ engine, sources: DB_API, command: [PYTHON, '-c', DB_API_TESTS] })

const sqlAlchemy = (engine: EngineName, ...tests: readonly string[]): Suite => ({
  engine,
  sources: { 'cloud-utils/sqlalchemy-aurora-data-api': ['sqlalchemy_aurora_data_api', 'test'], ...DB_API },
  command: [PYTHON, 'test/test.py', ...tests],
})

const SUITES: Readonly<Record<string, Suite>> = {
  'client-postgres': dataApiClient('PostgreSQL', 'postgres', 'pg-compat', 'drizzle-pg', 'kysely-pg', 'knex-pg'),
  'client-mysql': dataApiClient('MySQL', 'mysql', 'drizzle-mysql', 'kysely-mysql', 'knex-mysql'),
  drizzle: {
    engine: 'PostgreSQL',
    sources: {
      'drizzle-team/drizzle-orm': ['tests/pg/awsdatapi.test.ts', 'tests/utils.ts', 'drizzle2/pg'].map(
        (path) => `integration-tests/${path}`,
      ),
    },
    command: vitest('awsdatapi'),
    aliases: { sst: '../sst.mjs' },
  },
  kysely: {
    engine: 'PostgreSQL',
    sources: { 'anomalyco/kysely-data-api': ['test'] },
    command: vitest('temporary'),
    aliases: { '../src': 'kysely-data-api' },
  },
  'db-api-postgres': dbApi('PostgreSQL'),
  'db-api-mysql': dbApi('MySQL'),
  // Its dialect for MySQL passes a plain string to SQLAlchemy 2, which refuses that.
  'sqlalchemy-postgres': sqlAlchemy('PostgreSQL', 'TestAuroraDataAPIPostgresDialect'),
}

/** Drizzle's tests get their cluster from the tool that deploys it. */
const SST = `const { POSTGRES_DATABASE: database, RDS_SECRET: secretArn, RDS_ARN: clusterArn } = process.env
export const Resource = { Postgres: { database, secretArn, clusterArn } }
`

function install(work: string): void {
  if (existsSync(join(work, 'node_modules'))) return
  writeFileSync(join(work, 'package.json'), '{ "name": "clients", "private": true }\n')
  writeFileSync(join(work, 'sst.mjs'), SST)
  const options = ['--ignore-scripts', '--legacy-peer-deps', '--no-audit', '--no-fund', '--loglevel=error']
  execFileSync('npm', ['install', ...options, ...PACKAGES], { cwd: work, timeout: INSTALL_MS_MAX })
}

/** Copies the last commit of a suite's repositories into one folder. @returns that folder */
function unpack(name: string, { sources, aliases = {} }: Suite, clones: string, work: string): string {
  const folder = join(work, name)
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder)
  for (const [repository, paths] of Object.entries(sources).reverse()) {
    const clone = join(clones, repository.replace(/.*\//, ''))
    if (!existsSync(clone)) throw new Error(`${clone} is missing: git clone https://github.com/${repository}`)
    const input = execFileSync('git', ['-C', clone, 'archive', 'HEAD', ...paths], { maxBuffer: 1 << 28 })
    // Drizzle's tests expect to run in their own folder.
    const levels = paths.every((path) => path.startsWith('integration-tests/')) ? 1 : 0
    execFileSync('tar', ['--extract', '--directory', folder, `--strip-components=${levels}`], { input })
  }
  const alias = Object.entries(aliases).map(([find, to]) => ({
    find,
    replacement: to.startsWith('.') ? resolve(folder, to) : to,
  }))
  // The files of a suite use the same tables.
  const test = { globals: true, fileParallelism: false, testTimeout: 120_000, hookTimeout: 120_000, alias }
  writeFileSync(join(folder, 'borealis.config.mjs'), `export default ${JSON.stringify({ test })}\n`)
  return folder
}

/** Has no variable of this process that could lead a client to AWS. */
function environmentOf(
  { api, target: { resourceArn, secretArn } }: DataApiCluster,
  database: string,
): NodeJS.ProcessEnv {
  const each = (value: string, ...names: readonly string[]) => Object.fromEntries(names.map((name) => [name, value]))
  return {
    ...{ PATH: `${dirname(process.execPath)}:${process.env.PATH}`, HOME: '/nonexistent', TZ: 'UTC', NO_COLOR: '1' },
    ...{ AWS_ENDPOINT_URL: api.endpoint, AWS_EC2_METADATA_DISABLED: 'true' },
    ...{ AWS_ACCESS_KEY_ID: api.credentials.accessKeyId, AWS_SECRET_ACCESS_KEY: api.credentials.secretAccessKey },
    ...each(api.region, 'AWS_REGION', 'AWS_DEFAULT_REGION'),
    ...each(resourceArn, 'POSTGRES_RESOURCE_ARN', 'MYSQL_RESOURCE_ARN', 'RDS_ARN', 'AURORA_CLUSTER_ARN'),
    ...each(secretArn, 'POSTGRES_SECRET_ARN', 'MYSQL_SECRET_ARN', 'RDS_SECRET', 'SECRET_ARN', 'AURORA_SECRET_ARN'),
    ...each(database, 'POSTGRES_DATABASE', 'MYSQL_DATABASE', 'AURORA_DB_NAME'),
  }
}

/** A cluster with IAM authentication has the proxy. */
async function useProxy(home: RegionHome, { name }: DataApiCluster): Promise<void> {
  const { host } = await home.writer(name)
  const change = { DBClusterIdentifier: name, EnableIAMDatabaseAuthentication: true, ApplyImmediately: true }
  await home.api((rds) => rds.modifyDBCluster(change))
  await until('the proxy', async () => (await home.writer(name)).host !== host, 120_000)
}

const text = { type: 'string' } as const
const { values } = parseArgs({
  options: { sources: sourcesOption('data-api'), only: text, work: text, proxy: { type: 'boolean' } },
})
const { sources: clones } = values
const chosen = (values.only?.split(',') ?? Object.keys(SUITES)).map((name) => {
  const suite = SUITES[name]
  if (suite === undefined) throw new Error(`unknown suite ${name}: must be one of ${Object.keys(SUITES).join(', ')}`)
  return { name, suite }
})

it('the test suites of clients of the Data API pass', { skip: clones === '' && 'needs --sources' }, async () => {
  const work = resolve(values.work ?? mkdtempSync(join(tmpdir(), 'borealis-data-api-')))
  const failed: string[] = []
  try {
    mkdirSync(work, { recursive: true })
    install(work)
    const folders = chosen.map(({ name, suite }) => unpack(name, suite, clones, work))
    await using home = await RegionHome.make(['--no-demo', '--copies', '1'])
    await home.up()
    const clusters = new Map<EngineName, DataApiCluster>()
    for (const [index, { name, suite }] of chosen.entries()) {
      const { engine } = suite
      const cluster = clusters.get(engine) ?? (await DataApiCluster.create(home, engine.toLowerCase(), engine))
      if (values.proxy && engine === 'MySQL' && !clusters.has(engine)) await useProxy(home, cluster)
      clusters.set(engine, cluster)
      const database = name.replaceAll('-', '_')
      await cluster.execute(`CREATE DATABASE ${database}`)
      const [program, ...args] = suite.command
      const { status, output } = await runProgram(program, args, {
        cwd: folders[index] ?? work,
        env: environmentOf(cluster, database),
      })
      writeFileSync(join(work, `${name}.log`), output)
      const summary = output.match(/^ *(?:Tests |Ran \d|OK\b|FAILED\b| FAIL |FAIL: |ERROR: test).*/gm) ?? []
      console.log(
        `${name}: ${status === 0 ? 'passed' : 'failed'}\n${summary.map((line) => `  ${line.trim()}`).join('\n')}`,
      )
      if (status !== 0) failed.push(name)
    }
  } finally {
    if (values.work === undefined) rmSync(work, { recursive: true, force: true })
  }
  assert.deepEqual(failed, [])
})

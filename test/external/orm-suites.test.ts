// e2e: release
/**
 * Runs the test suites of object-relational mappers against a cluster, as its master user, and against a plain PostgreSQL server
 * with the same programs, as its superuser. Prints the tests whose results differ.
 *
 *   node test/external/orm-suites.test.ts --django FOLDER --sqlalchemy FOLDER --sequelize FOLDER [--version 17] [--only TEXT]
 *
 * Each folder is a source tree (docs/develop/how-it-is-tested.md#external-test-suites). A differing test must pass on the cluster.
 * With `--path pooled`, `split` or `forwarded`, the suites reach the cluster through a pool.
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import pg from 'pg'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import { installed, PostgresInstance, USUAL_SEARCH_PATH } from '../support/engines/postgres-instance.ts'
import { leaveDatabasesAsTheyAre, letEverybodyIn } from '../support/engines/regression-suite.ts'
import { runProgram } from '../support/filesystem/fuse-mounts.ts'
import { createPaths, PATHS } from '../support/pool/cluster-paths.ts'
import { RegionHome } from '../support/region/region-home.ts'
import { sourcesOption } from './sources.ts'

interface Server {
  /** An address, or the folder of a socket. */
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
  /** The path of the authority's certificate; undefined: connections have no TLS. */
  readonly authority?: string
}

interface Suite {
  /** Databases and schemas that it expects. */
  readonly databases: readonly string[]
  readonly schemas: readonly string[]
  readonly extensions: readonly string[]
  /** @returns the program and its arguments */
  command(server: Server, only: string | undefined): readonly [string, ...string[]]
  readonly environment: (server: Server) => NodeJS.ProcessEnv
  /** Finds `name` and `result` in the output. */
  readonly resultLine: RegExp
}

/** With psycopg2, and pytest for SQLAlchemy. */
const PYTHON = process.env.PYTHON ?? 'python3'

const SUITE_DATABASE = 'suite'
const PASSED = /^(?:ok|PASSED)$/
/** Compares the durations of an XML parser, which depend only on the machine's load. */
const IGNORED = /^test_crafted_xml_performance /

/** Settings for Django, written into its folder `tests`. */
const DJANGO_SETTINGS = `import os
DATABASES = {
    name: {
        'ENGINE': 'django.db.backends.postgresql',
        'NAME': name,
        'HOST': os.environ['PGHOST'],
        'PORT': os.environ['PGPORT'],
        'USER': os.environ['PGUSER'],
        'PASSWORD': os.environ['PGPASSWORD'],
    } for name in ('default', 'other')
}
SECRET_KEY = 'not a secret'
USE_TZ = False
DEFAULT_AUTO_FIELD = 'django.db.models.AutoField'
PASSWORD_HASHERS = ['django.contrib.auth.hashers.MD5PasswordHasher']
`

const SUITES: Readonly<Record<string, Suite>> = {
  django: {
    databases: ['default', 'other'],
    schemas: [],
    extensions: [],
    command: (_, only) => [
      'env',
      // A test creates ./cache. In another directory, that would hide the module `cache` from the second run.
      '--chdir=tests',
      PYTHON,
      'runtests.py',
      '--settings=borealis_settings',
      '--parallel=1',
      '--verbosity=2',
      '--noinput',
      ...(only?.split(',') ?? []),
    ],
    environment: () => ({ PYTHONPATH: '..' }),
    resultLine: /^(?<name>test\w* \([\w.]+\))(?:\n.*?)? \.\.\. (?<result>ok|FAIL|ERROR|skipped|expected failure)/gm,
  },
  sqlalchemy: {
    databases: [],
    schemas: ['test_schema', 'test_schema_2'],
    extensions: ['citext', 'hstore'],
    command: ({ host, port, user, password }, only) => {
      const place = host.startsWith('/')
        ? `${user}@/${SUITE_DATABASE}?host=${host}&port=${port}`
        : `${user}:${encodeURIComponent(password)}@${host}:${port}/${SUITE_DATABASE}`
      const options = ['--dburi', `postgresql+psycopg2://${place}`, '--backend-only', '-p', 'no:cacheprovider', '-v']
      return [PYTHON, '-m', 'pytest', ...options, ...(only?.split(',') ?? ['test'])]
    },
    environment: () => ({ PYTHONPATH: 'lib' }),
    resultLine: /^(?<name>test\/\S+.*?) (?<result>PASSED|FAILED|ERROR|SKIPPED|XFAIL|XPASS)/gm,
  },
  sequelize: {
    databases: [],
    schemas: [],
    extensions: ['hstore', 'btree_gist', 'citext'],
    command: (_, only) => [
      'node',
      'node_modules/.bin/mocha',
      '--reporter',
      'tap',
      ...(only?.split(',') ?? ['test/integration/**/*.test.js']),
    ],
    environment: ({ host, port, user, password }) => ({
      DIALECT: 'postgres',
      SEQ_HOST: host,
      SEQ_PORT: `${port}`,
      SEQ_USER: user,
      SEQ_PW: password,
      SEQ_DB: SUITE_DATABASE,
    }),
    resultLine: /^(?<result>ok|not ok) \d+ (?<name>.*)$/gm,
  },
}

type Results = ReadonlyMap<string, string>

async function runSuite(name: string, folder: string, server: Server, only: string | undefined): Promise<Results> {
  const suite = SUITES[name]
  assert(suite !== undefined)
  if (name === 'django') writeFileSync(join(folder, 'tests', 'borealis_settings.py'), DJANGO_SETTINGS)
  const [program, ...args] = suite.command(server, only)
  const startedMs = performance.now()
  const { output } = await runProgram(program, args, {
    cwd: folder,
    env: {
      ...process.env,
      PYTHONDONTWRITEBYTECODE: '',
      PGHOST: server.host,
      PGPORT: `${server.port}`,
      PGUSER: server.user,
      PGOPTIONS: USUAL_SEARCH_PATH,
      PGPASSWORD: server.password,
      ...(server.authority === undefined
        ? { PGSSLMODE: 'disable' }
        : { PGSSLMODE: 'require', NODE_EXTRA_CA_CERTS: server.authority }),
      ...suite.environment(server),
    },
  })
  const results = new Map<string, string>()
  for (const { groups } of output.matchAll(suite.resultLine)) results.set(groups?.name ?? '', groups?.result ?? '')
  const passed = [...results.values()].filter((result) => PASSED.test(result)).length
  assert(passed > results.size / 4, `${name}: only ${passed} tests have passed\n${output.slice(-5000)}`)
  console.log(
    `${name} on ${server.host}: ${results.size} tests in ${((performance.now() - startedMs) / 1000).toFixed(0)} s`,
  )
  return results
}

/** What a suite expects to exist, created by the user who runs it. */
async function prepare(suite: Suite, connect: (database: string) => Promise<pg.Client>): Promise<void> {
  const run = async (database: string, statements: readonly string[]): Promise<void> => {
    const client = await connect(database)
    try {
      for (const statement of statements) await client.query(statement)
    } finally {
      await client.end()
    }
  }
  const databases = [SUITE_DATABASE, ...suite.databases]
  await run(
    'postgres',
    databases.flatMap((name) => [`DROP DATABASE IF EXISTS "${name}"`, `CREATE DATABASE "${name}"`]),
  )
  await run(SUITE_DATABASE, [
    ...suite.schemas.map((name) => `CREATE SCHEMA "${name}"`),
    ...suite.extensions.map((name) => `CREATE EXTENSION "${name}"`),
  ])
}

const { values } = parseArgs({
  options: {
    django: sourcesOption('django'),
    sqlalchemy: sourcesOption('sqlalchemy'),
    sequelize: sourcesOption('sequelize'),
    version: { type: 'string' },
    only: { type: 'string' },
    path: { type: 'string', default: 'direct' },
  },
})
const path = PATHS.find((each) => each === values.path) ?? assert.fail(`--path must be one of ${PATHS.join(', ')}`)
const chosen = Object.entries(SUITES).flatMap(([name, suite]) => {
  const folder = values[name as 'django' | 'sqlalchemy' | 'sequelize']
  if (folder === '') it(name, { skip: `needs --${name}` })
  return folder === '' ? [] : [{ name, suite, folder }]
})
const skip = chosen.length === 0 && 'needs --django, --sqlalchemy or --sequelize'

it('the test suites of ORMs have the same results as on a plain server', { skip }, async () => {
  const plain = await PostgresInstance.running('plain', await installed(values.version))
  let differences = 0
  let same = 0
  try {
    const { run } = plain.place.folders
    letEverybodyIn(run)
    leaveDatabasesAsTheyAre(run)
    await plain.query('SELECT 1')
    const superuser = await plain.superuser()
    await superuser.query('SELECT pg_reload_conf()')
    await superuser.end()
    await using home = await RegionHome.make(['--no-demo', '--memory-mib', '256', '--copies', '3'])
    await home.up()
    const paths = await createPaths(home, 'postgres', plain.place.binaries.version.name)
    const cluster: Server = { ...paths.login(path), authority: join(home.root, 'authority.crt') }
    const disk: Server = { host: run, port: plain.configuration.port, user: SUPERUSER, password: '' }
    const connect = async (server: Server, database: string): Promise<pg.Client> => {
      const ssl = server === cluster && { rejectUnauthorized: false }
      const client = new pg.Client({ ...server, database, ssl })
      await client.connect()
      return client
    }
    for (const { name, suite, folder } of chosen) {
      const results: Results[] = []
      for (const server of [disk, cluster]) {
        await prepare(suite, (database) => connect(server, database))
        results.push(await runSuite(name, folder, server, values.only))
      }
      const [onDisk = new Map(), onCluster = new Map()] = results
      const tests = new Set([...onDisk.keys(), ...onCluster.keys()])
      for (const test of tests) {
        const [expected, actual] = [onDisk.get(test) ?? 'missing', onCluster.get(test) ?? 'missing']
        if (expected === actual) same++
        else if (!IGNORED.test(test)) {
          // Some tests of connections fail only on the plain server, which they reach without TCP and passwords.
          if (!PASSED.test(actual)) differences++
          console.log(`${name}: ${test}: ${expected} on the plain server, ${actual} on the cluster`)
        }
      }
    }
  } finally {
    await plain.remove()
  }
  console.log(`${same} results are the same`)
  assert.ok(same > 0 && differences === 0, `${differences} results differ`)
})

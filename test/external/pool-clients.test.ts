// e2e: release
/**
 * Runs small programs with Rails' Active Record, Django, SQLAlchemy, JDBC and Prisma through each kind of endpoint of a pool. Their
 * start-up statements, prepared statements and savepoints must work, and must not pin a connection.
 *
 *   node_modules/.bin/node test/external/pool-clients.test.ts --modules DIR [--only postgres]
 *
 * README.md lists the packages.
 */
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { runProgram } from '../support/filesystem/fuse-mounts.ts'
import { createPaths, POOLED_PATHS } from '../support/pool/cluster-paths.ts'
import { POOLED_ENGINES } from '../support/pool/pooled-cluster.ts'
import { RegionHome } from '../support/region/region-home.ts'
import { sourcesOption } from './sources.ts'

const PYTHON = process.env.PYTHON ?? '/usr/bin/python3'
const JDBC_DRIVERS = '/usr/share/java/postgresql.jar:/usr/share/java/mariadb-java-client.jar'
const CLIENT_SECONDS_MAX = '120'

/** Each creates a table, inserts ten rows and reads them back, rolls back another one, and prints their number. */
const CLIENTS: Readonly<Record<string, readonly string[]>> = {
  // RDS Proxy pins each of its connections: github.com/spack/spack-infrastructure/pull/1382
  'Active Record': ['ruby', 'rails_client.rb'],
  Django: [PYTHON, 'django_client.py'],
  // Aurora does not forward its savepoints: github.com/Arize-ai/phoenix/issues/11735
  SQLAlchemy: [PYTHON, 'sqlalchemy_client.py'],
  JDBC: ['java', '-cp', JDBC_DRIVERS, 'JdbcClient.java'],
  Prisma: [process.execPath, 'prisma-client.mjs'],
}

const { values } = parseArgs({ options: { modules: sourcesOption('pool-clients'), only: { type: 'string' } } })
const cwd = values.modules

for (const engine of POOLED_ENGINES.filter((each) => each === (values.only ?? each)))
  it(`frameworks work without pins: ${engine}`, { skip: cwd === '' && 'needs --modules' }, async (t) => {
    cpSync(join(import.meta.dirname, 'pool-clients'), cwd, { recursive: true })
    await using home = await RegionHome.make(['--no-demo', '--copies', '1'])
    await home.up()
    const cluster = await createPaths(home, engine)
    for (const [name, command] of Object.entries(CLIENTS))
      for (const path of POOLED_PATHS)
        await t.test(`${name}, ${path}`, async () => {
          const { host, port, user, password, database } = cluster.login(path)
          const url = `${engine === 'mysql' ? engine : 'postgresql'}://${user}:${password}@${host}:${port}/${database}`
          const { status, output } = await runProgram('timeout', [CLIENT_SECONDS_MAX, ...command, url], { cwd })
          assert.deepEqual(await cluster.takePins(path), [])
          assert.equal(status, 0, output)
          assert.match(output, /^10 items$/m)
        })
  })

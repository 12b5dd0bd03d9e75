// e2e: if-time
/** The SQL suite on a PostgreSQL cluster. `--version` selects another engine version than the default. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { parseArgs } from 'node:util'
import { type ClusterPaths, createPaths } from '../../support/pool/cluster-paths.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { POSTGRES_SUITE } from './sql-suite/postgres-cases.ts'
import { runSuite } from './sql-suite/suite.ts'

const { values } = parseArgs({ options: { version: { type: 'string' } } })

describe('PostgreSQL responds equally directly, pooled, split and forwarded', () => {
  let home: RegionHome
  let paths: ClusterPaths
  before(async () => {
    home = await RegionHome.make(['--no-demo', '--copies', '1'])
    await home.up()
    paths = await createPaths(home, 'postgres', values.version)
  })
  after(() => home?.[Symbol.asyncDispose]())

  runSuite(POSTGRES_SUITE, () => paths)

  for (const path of ['split', 'forwarded'] as const)
    it(`serves a database that was just created: ${path}`, async () => {
      using creator = await POSTGRES_SUITE.connect(paths.login(path), paths.ca)
      await creator.run(`CREATE DATABASE ${path}`, 'text')
      using client = await POSTGRES_SUITE.connect({ ...paths.login(path), database: path }, paths.ca)
      assert.match(`${await client.run('SELECT upper(current_database())', 'text')}`, new RegExp(path.toUpperCase()))
    })
})

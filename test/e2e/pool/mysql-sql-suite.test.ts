// e2e: if-time
/** The SQL suite on a MySQL cluster. `--version` selects another engine version than the default. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { parseArgs } from 'node:util'
import { createConnection } from 'mysql2/promise'
import { until } from '../../support/harness/waiting.ts'
import { type ClusterPaths, createPaths } from '../../support/pool/cluster-paths.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { scalar } from './mysql/servers.ts'
import { MYSQL_SUITE } from './sql-suite/mysql-cases.ts'
import { runSuite } from './sql-suite/suite.ts'

const { values } = parseArgs({ options: { version: { type: 'string' } } })

describe('MySQL responds equally directly, pooled, split and forwarded', () => {
  let home: RegionHome
  let paths: ClusterPaths
  before(async () => {
    home = await RegionHome.make(['--no-demo', '--copies', '1'])
    await home.up()
    paths = await createPaths(home, 'mysql', values.version)
  })
  after(() => home?.[Symbol.asyncDispose]())

  runSuite(MYSQL_SUITE, () => paths)

  it("learns from the instance about a trigger that the client's user cannot see", async (t) => {
    const master = await createConnection(paths.login('direct'))
    t.after(() => master.destroy())
    await master.query("CREATE USER clerk IDENTIFIED BY 'secret'")
    await master.query('GRANT INSERT ON numbered TO clerk')
    await master.query('CREATE TRIGGER noting AFTER INSERT ON numbered FOR EACH ROW SELECT 7 INTO @noted')
    await until('the trigger is published', async () =>
      / w\S+:129\b/.test(`${await scalar(master, 'SELECT @@aurora_program_effects')}`),
    )
    await paths.takePins('pooled')
    const clerk = await createConnection({
      ...paths.login('pooled'),
      user: 'clerk',
      password: 'secret',
      ssl: { ca: paths.ca },
    })
    t.after(() => clerk.destroy())
    await clerk.query('INSERT INTO numbered VALUES ()')
    assert.equal(await scalar(clerk, 'SELECT @noted'), 7)
    assert.match((await paths.takePins('pooled')).join(), /state that a routine/)
  })
})

// e2e: if-time
/** Runs the commands of docs/use/moving-out.md, with plain servers as their targets. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import { createConnection } from 'mysql2/promise'
import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { selectVersion } from '../../../src/engine/mysql/versions/versions.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { MysqlSource } from '../../support/engines/mysql-source.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { PostgresSource } from '../../support/migration/postgres-source.ts'
import { readContents } from '../../support/migration/postgres-traps.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

const ROOT = join(import.meta.dirname, '../../..')
const PAGE = readFileSync(join(ROOT, 'docs/use/moving-out.md'), 'utf8')
const STEP_MS_MAX = 120_000

function commandsOf(heading: string, index: number): string {
  const section = PAGE.split('\n### ').find((each) => each.startsWith(`${heading}\n`)) ?? ''
  return [...section.matchAll(/```sh\n(.*?)```/gs)][index]?.[1] ?? assert.fail(`${heading} has no commands`)
}

describe('moving out', { skip: (await mysqlProblem()) ?? false }, () => {
  let home: RegionHome
  withSharedRegion((shared) => {
    home = shared
  })

  /** @param clients the command lines of the programs that the page calls */
  async function shellFor(TARGET: string, clients: Readonly<Record<string, readonly string[]>>) {
    const { host, port } = await home.writer('shop')
    const env = { ...home.environment, TARGET, ENDPOINT: host, PORT: `${port}`, PASSWORD: 'moving-password' }
    const functions = Object.entries({ ...clients, borealis: [process.execPath, join(ROOT, 'bin/borealis')] }).map(
      ([name, command]) => `${name}() { '${command.join("' '")}' "$@"; }\n`,
    )
    return (heading: string, index = 0) =>
      promisify(execFile)('bash', ['-euo', 'pipefail', '-c', functions.join('') + commandsOf(heading, index)], {
        env,
        timeout: STEP_MS_MAX,
      })
  }

  it('brings the roles and data of PostgreSQL, by a dump and by replication', async (t) => {
    const target = await PostgresSource.start()
    t.after(() => target.remove())
    await home.api(async (rds) => {
      const group = { DBClusterParameterGroupName: 'moving-out' }
      const cluster = { DBClusterIdentifier: 'shop', Engine: 'aurora-postgresql' }
      await rds.createDBClusterParameterGroup({
        ...group,
        DBParameterGroupFamily: 'aurora-postgresql17',
        Description: 'logical',
      })
      await rds.modifyDBClusterParameterGroup({
        ...group,
        Parameters: [{ ParameterName: 'rds.logical_replication', ParameterValue: '1', ApplyMethod: 'pending-reboot' }],
      })
      await rds.createDBCluster({
        ...cluster,
        ...group,
        DatabaseName: 'app',
        MasterUsername: 'postgres',
        MasterUserPassword: 'a-password',
      })
      await rds.createDBInstance({ ...cluster, DBInstanceIdentifier: 'shop-1', DBInstanceClass: 'db.t4g.micro' })
    })
    t.after(() => home.deleteCluster('shop'))
    await until(
      'the cluster starts',
      async () => (await home.writer('shop').catch(() => undefined))?.state === 'available',
      STEP_MS_MAX,
    )
    const sql = (text: string) => succeeds(home, 'psql', 'shop', '-d', 'app', '-c', text)
    await sql(`CREATE ROLE readers; CREATE ROLE clerk LOGIN IN ROLE readers; CREATE EXTENSION citext;
      CREATE TABLE "Orders" (id serial PRIMARY KEY, note citext); GRANT SELECT ON "Orders" TO readers;
      INSERT INTO "Orders" (note) VALUES ('Größe')`)
    const run = await shellFor(target.url.replace(/\/postgres$/, ''), { psql: [join(target.programs, 'psql')] })
    const assertEqual = async () =>
      assert.deepEqual(
        await readContents(await target.connect('app')),
        await readContents(await home.connect('shop', { database: 'app' })),
      )

    await run('Roles')
    const logins = await target.query('SELECT rolname, rolsuper FROM pg_roles WHERE rolcanlogin OR rolsuper ORDER BY 1')
    assert.deepEqual(logins.map(Object.values), [
      ['clerk', false],
      ['postgres', true],
    ])
    await run('With pg_dump')
    await assertEqual()
    assert.deepEqual(await target.query('SET ROLE clerk; SELECT note FROM "Orders"', 'app'), [{ note: 'Größe' }])

    await target.query('DROP DATABASE app')
    await run('With logical replication')
    await sql(`INSERT INTO "Orders" (note) SELECT generate_series(1, 5000); DELETE FROM "Orders" WHERE id = 1`)
    await run('With logical replication', 1)
    await assertEqual()
    assert.match(await sql("SELECT FROM pg_replication_slots WHERE slot_type = 'logical'"), /0 rows/)
  })

  it('brings the accounts and data of MySQL, by a dump and by replication', async () => {
    const { series, name } = selectVersion()
    await using target = await MysqlSource.start({
      series,
      settings: { partial_revokes: 'ON', event_scheduler: 'OFF' },
    })
    await succeeds(home, 'cluster', 'create', 'shop', '--engine', 'mysql', '--readers', '0')
    const sql = (text: string) => succeeds(home, 'mysql', 'shop', '-e', text)
    await sql(`CREATE DATABASE app; CREATE TABLE app.orders (id serial); INSERT INTO app.orders VALUES ();
      CREATE VIEW app.totals AS SELECT COUNT(*) AS orders FROM app.orders;
      CREATE ROLE readers; GRANT SELECT ON app.totals TO readers; CREATE USER clerk IDENTIFIED BY 'secret' DEFAULT ROLE readers`)
    const socketPath = join(target.folder, 'mysql.sock')
    const login = join(target.folder, 'client.cnf')
    writeFileSync(login, `[client]\nuser = root\nsocket = ${socketPath}\n`)
    const run = await shellFor(login, {
      mysql: (await installMysql(engineHome, name, undefined)).findProgram('mysql')!,
    })
    async function totals() {
      const clerk = await createConnection({ socketPath, user: 'clerk', password: 'secret' })
      return (await clerk.query('TABLE app.totals').finally(() => clerk.destroy()))[0]
    }

    await run('With mysqldump')
    await run('Accounts')
    assert.deepEqual(await totals(), [{ orders: 1 }])

    await sql("INSERT INTO app.orders VALUES (); CALL mysql.rds_set_configuration('binlog retention hours', 48)")
    await run('With binary log replication')
    await sql('INSERT INTO app.orders VALUES ()')
    await run('With binary log replication', 1)
    assert.deepEqual(await totals(), [{ orders: 3 }])
  })
})

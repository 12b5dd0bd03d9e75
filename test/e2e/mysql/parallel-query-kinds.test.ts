// e2e: release, alone
/** Parallel query on a secondary, on another host than the manager's, and without root and volumes. */
import { chmodSync, cpSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, it } from 'node:test'
import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { selectVersion } from '../../../src/engine/mysql/versions/versions.ts'
import { installDuckDb } from '../../../src/engine/packages/duckdb.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { GlobalDatabase } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { until } from '../../support/harness/waiting.ts'
import { HostsRegion } from '../../support/hosts/hosts-region.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { succeeds } from '../../support/parallel-query/parallel-region.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

const WAIT_MS_MAX = 180_000
const SMALL = ['--no-demo', '--memory-mib', '256', '--copies', '1']
const CREATE = ['cluster', 'create', 'shop', '--engine', 'mysql', '--parallel-query']
const EXECUTED = "SHOW STATUS LIKE 'Aurora_pq_request_executed'"

type Sql = (statements: string) => Promise<string>

/** Waits until the copy has returned the sum, before and after a change. */
async function check(write: Sql, read = write): Promise<void> {
  await write('CREATE DATABASE facts; CREATE TABLE facts.sales (id int PRIMARY KEY)')
  for (const [id, total] of [
    ['1', '1'],
    ['2', '3'],
  ]) {
    await write(`INSERT INTO facts.sales VALUES (${id})`)
    const isFromCopy = async () => {
      const output = await read(
        `SET aurora_pq_force = ON; ${EXECUTED}; SELECT SUM(id) FROM facts.sales; ${EXECUTED}`,
      ).catch(() => '')
      const [before, sum, after] = output.trim().split('\n').slice(-3)
      return sum === total && before !== after
    }
    await until(`the copy returns ${total}`, isFromCopy, WAIT_MS_MAX)
  }
}

const sqlOf =
  ({ home, cluster }: { readonly home: RegionHome; readonly cluster: string }): Sql =>
  (statements) =>
    succeeds(home, 'mysql', cluster, '-BNe', statements)

describe('parallel query', { skip: (await mysqlProblem()) ?? false }, () => {
  it('runs on a secondary', async () => {
    await using database = await GlobalDatabase.start(MYSQL, { upArguments: SMALL })
    const { primary, secondary } = database
    await database.create()
    await succeeds(secondary.home, 'cluster', 'modify', secondary.cluster, '--parallel-query')
    await check(sqlOf(primary), sqlOf(secondary))
  })

  it('runs with several hosts', async (t) => {
    const problem = await hostsProblem()
    if (problem) return t.skip(problem)
    // The hosts cannot reach a registry.
    await installDuckDb(engineHome)
    await using region = await HostsRegion.create(3)
    const host = region.host(1)
    await host.up('--no-demo')
    await host.borealis('failure-detection', 'shared')
    await region.grow([region.host(2), region.host(3)])
    await host.borealis(...CREATE, '--zone', 'b', '--class', 'db.t4g.micro')
    await check((statements) => host.borealis('mysql', 'shop', '-BNe', statements))
  })

  it('runs without root and volumes', async (t) => {
    const found = await OrdinaryUser.find()
    if (typeof found === 'string') return t.skip(found)
    using user = found
    await using home = await RegionHome.makeFor(user, SMALL, user.throughWithoutNamespaces)
    const inHome = (folder: string): string => join(home.root, 'engines', basename(folder))
    const { folder } = await installMysql(engineHome, selectVersion().name, undefined)
    symlinkSync(folder, inHome(folder))
    const duckDb = await installDuckDb(engineHome)
    cpSync(duckDb, inHome(duckDb), { recursive: true })
    chmodSync(inHome(duckDb), 0o755)
    await home.up()
    await succeeds(home, ...CREATE)
    await check(sqlOf({ home, cluster: 'shop' }))
  })
})

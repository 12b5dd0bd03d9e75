// e2e: if-time
/** The columnar copies of a writer and a reader on a volume, in a region without root. */
import assert from 'node:assert/strict'
import { chmodSync, cpSync, readFileSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { withSession } from '../../../src/engine/mysql/sql/session.ts'
import { selectVersion } from '../../../src/engine/mysql/versions/versions.ts'
import { installDuckDb } from '../../../src/engine/packages/duckdb.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { until } from '../../support/harness/waiting.ts'
import { CopiedServer, WAIT_MS_MAX } from '../../support/parallel-query/copied-server.ts'
import { CREATE_LEDGERS, checkUnderWrites } from '../../support/parallel-query/transfers.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

const found = (await mysqlProblem()) ?? (await OrdinaryUser.find())

describe('the columnar copies of a cluster', { skip: typeof found === 'string' && found }, () => {
  const user = found as OrdinaryUser
  let home: RegionHome

  const runFolder = (instance: string): string => join(home.root, 'instances', instance, 'run')

  async function serverOf(role: string): Promise<CopiedServer> {
    const find = async () =>
      (await home.status()).instances.find(
        (each) => each.cluster === 'shop' && each.role === role && each.state === 'available',
      )
    const { name, pid } = await until(`an available ${role}`, find, WAIT_MS_MAX)
    return new CopiedServer(runFolder(name), pid!)
  }

  const servers = () => Promise.all([serverOf('writer'), serverOf('reader')])

  before(async () => {
    home = await RegionHome.makeFor(user, ['--memory-mib', '256', '--copies', '1', '--no-demo'])
    const inHome = (folder: string): string => join(home.root, 'engines', basename(folder))
    const mysql = await installMysql(engineHome, selectVersion().name, undefined)
    symlinkSync(mysql.folder, inHome(mysql.folder))
    const duckDb = await installDuckDb(engineHome)
    cpSync(duckDb, inHome(duckDb), { recursive: true })
    chmodSync(inHome(duckDb), 0o755)
    await home.up()
    await home.succeeds('failure-detection', 'shared')
    await home.succeeds('cluster', 'create', 'shop', '--engine', 'mysql', '--readers', '1')
    assert.deepEqual(home.processes('copy-main.ts'), [])
    await home.succeeds('cluster', 'modify', 'shop', '--parallel-query')
    await withSession(runFolder((await home.writer('shop')).name), WAIT_MS_MAX, (query) =>
      query('CREATE DATABASE shop'),
    )
  })

  after(async () => {
    await home?.[Symbol.asyncDispose]()
    user[Symbol.dispose]()
  })

  it('give fresh and consistent snapshots under writes, DDL and kills', async () => {
    const [writer, reader] = await servers()
    await writer.run(...CREATE_LEDGERS)
    await checkUnderWrites([writer, reader], 3, [
      () => writer.run('ALTER TABLE debits ADD note int', 'FLUSH BINARY LOGS'),
      () => process.kill(reader.pid!, 'SIGKILL'),
    ])
    assert.doesNotMatch(home.logs(), /all tables are discarded/)
  })

  it('have no capabilities', async () => {
    for (const { pid } of await servers()) assert.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /^CapPrm:\t0+$/m)
  })

  it('work after a failover', async () => {
    await home.succeeds('failover', 'shop')
    await checkUnderWrites(await servers(), 3, [])
  })

  it('end with their instances', async () => {
    await home.down()
    assert.deepEqual(home.processes('copy-main.ts'), [])
  })
})

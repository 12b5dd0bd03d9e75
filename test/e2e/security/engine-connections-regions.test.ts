// e2e: always
/** Network isolation without root, between accounts, for MySQL, and where the broker is not available. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import mysql from 'mysql2/promise'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { CountingServer, connectScript } from '../../support/security/counting-server.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'
import { LOGIN, Tenant } from '../../support/security/tenant.ts'
import { dblink, REFUSED, testEngineConnections } from './engine-connections.ts'

const BOREALIS = join(import.meta.dirname, '../../../bin/borealis')
const EMPTY_REGION = ['--no-demo', '--copies', '1']
const found = await OrdinaryUser.find()
const noMysql = (await mysqlProblem()) ?? false

describe('connections without root', { skip: typeof found === 'string' && found }, () => {
  const user = found as OrdinaryUser
  let home: RegionHome
  before(async () => {
    home = await RegionHome.makeFor(user, EMPTY_REGION)
    await home.up()
  })
  after(async () => {
    await home?.[Symbol.asyncDispose]()
    user[Symbol.dispose]()
  })

  testEngineConnections(() => home)

  it('follow the rules under borealis exec', async () => {
    using server = await CountingServer.listen()
    const { subnet } = await (await Tenant.first(home)).createVpc()
    const { host, port } = await home.writer('shop')
    const script = connectScript({ host, port }, { host: '127.0.0.1', port: server.port })
    const { output } = await home.borealis('exec', '--subnet', subnet, '--', process.execPath, '-e', script)
    assert.match(output, /^EACCES\n(?:borealis: .*\n)?connected$/m)
  })
})

describe('network isolation', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  let tenant: Tenant
  before(async () => {
    home = await RegionHome.make(EMPTY_REGION)
    await home.up()
    tenant = await Tenant.first(home)
  })
  after(() => home?.[Symbol.asyncDispose]())

  it('separates the default VPCs of two accounts, unless the target is public', async () => {
    const other = await tenant.createAccount('other')
    const [ours, theirs] = await Promise.all([tenant.createCluster('ours'), other.createCluster('theirs')])
    await tenant.changeRule('Authorize', 'Egress', ours.group, '0.0.0.0/0')
    await other.changeRule('Authorize', 'Ingress', theirs.group, '0.0.0.0/0')
    assert.match(await dblink(ours, theirs), REFUSED)
    assert.doesNotMatch(home.logs(), /refused a connection .*theirs/)
    await other.rds.modifyDBInstance({
      DBInstanceIdentifier: 'theirs-1',
      PubliclyAccessible: true,
      ApplyImmediately: true,
    })
    await until('the public cluster is reachable', async () => (await dblink(ours, theirs)) === 'connected')
  })

  it("applies to MySQL's external source", { skip: noMysql }, async () => {
    using server = await CountingServer.listen()
    const { host, port } = await tenant.createCluster('replica', await tenant.createVpc(), 'aurora-mysql')
    const client = await mysql.createConnection({ ...LOGIN, host, port, ssl: { rejectUnauthorized: false } })
    try {
      for (const source of ['127.0.0.1', '::ffff:127.0.0.1']) {
        await client.query("CALL mysql.rds_set_external_source_with_auto_position(?, ?, 'a', 'b', 0)", [
          source,
          server.port,
        ])
        await client.query('CALL mysql.rds_start_replication')
        const error = await until('the replica has tried to connect', async () => {
          const [rows] = await client.query<mysql.RowDataPacket[]>('SHOW REPLICA STATUS')
          return rows.find((row) => row.Last_IO_Error)?.Last_IO_Error
        })
        assert.match(error, /Can't connect to MySQL server .*\(13\b/)
        await client.query('CALL mysql.rds_stop_replication')
        await client.query('CALL mysql.rds_reset_external_source')
      }
    } finally {
      await client.end()
    }
    assert.equal(server.connections, 0)
    assert.match(home.logs(), /refused a connection from instance replica-1 .* only from vpc-default/)
  })

  it('is visibly off in a region under borealis exec, which works and outlives the command', async () => {
    const { subnet } = await tenant.createVpc()
    await using inner = await RegionHome.make([])
    const up = [process.execPath, BOREALIS, 'up', '--detach', '--copies', '1', '--readers', '1', '--memory-mib', '128']
    const output = await home.succeeds('exec', '--subnet', subnet, '--', 'env', `BOREALIS_HOME=${inner.root}`, ...up)
    assert.match(output, /already in use/)
    assert.match((await inner.borealis('status')).output, /already in use/)
    assert.match(inner.logs(), /the engine has no network isolation: .*already in use/)
    const writer = await inner.superuser()
    await until(
      'the reader replicates',
      async () => (await writer.query('SELECT FROM pg_stat_replication')).rowCount === 1,
    ).finally(() => writer.end())
    const { host, port } = await inner.writer()
    const stranger = await home.borealis(
      'exec',
      '--subnet',
      subnet,
      '--',
      process.execPath,
      '-e',
      connectScript({ host, port }),
    )
    assert.match(stranger.output, /^EACCES$/m)
  })
})

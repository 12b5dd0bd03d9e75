// e2e: release
/** The features whose engines open connections, in a region whose only security group has no rules. */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import { Ec2Client } from '../../support/api/ec2-client.ts'
import { loginToken } from '../../support/api/login-token.ts'
import { createLogicalGroup } from '../../support/blue-green/logical-group.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { eventually } from '../../support/hosts/outside-machine.ts'
import { PASSWORD, POOLED_ENGINES, PooledCluster } from '../../support/pool/pooled-cluster.ts'
import { MultiMasterCluster } from '../../support/region/multi-master-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { Tenant } from '../../support/security/tenant.ts'

const noMysql = await mysqlProblem()
const TABLE = ['CREATE SCHEMA app', 'CREATE TABLE app.entries (id int PRIMARY KEY)']
const LAST = 'SELECT max(id) FROM app.entries'
const IAM_USER = {
  postgres: 'CREATE USER jane IN ROLE rds_iam',
  mysql: "CREATE USER jane IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'",
}

describe('without rules', () => {
  let home: RegionHome
  const run = (...args: string[]) => succeeds(home, ...args)

  before(async () => {
    home = await RegionHome.make(['--no-demo', '--copies', '1'])
    home.environment.BOREALIS_SOURCE_PASSWORD = PASSWORD
    await home.up()
    await run('failure-detection', 'shared')
    const tenant = await Tenant.first(home)
    const ec2 = new Ec2Client(tenant.signing)
    const GroupId = await ec2.defaultGroup('vpc-default')
    const rules = () => ec2.values('securityGroupRuleId', 'DescribeSecurityGroupRules')
    await tenant.changeRule('Revoke', 'Egress', GroupId, '0.0.0.0/0')
    for (const id of await rules())
      await ec2.call('RevokeSecurityGroupIngress', { GroupId, 'SecurityGroupRuleId.1': id })
    assert.deepEqual(await rules(), [])
  })
  afterEach(async () => {
    assert.equal((await home.status()).networkIsolation?.state, 'enforced')
    assert.equal(home.logs().match(/refused a connection.*/g), null)
  })
  after(() => home?.[Symbol.asyncDispose]())

  for (const engine of POOLED_ENGINES)
    describe(`${engine} has`, { skip: engine === 'mysql' && noMysql }, () => {
      let cluster: PooledCluster
      let lastId = 0
      const insert = (): string => `INSERT INTO app.entries VALUES (${++lastId})`
      const on = async (type: string, ...statements: string[]) =>
        cluster.run(await cluster.endpoint(type), {}, ...statements)
      async function replicatesTo(type: string, name?: string): Promise<void> {
        await on('writer', insert())
        await eventually('the row arrives', async () =>
          assert.equal(await cluster.run(await cluster.endpoint(type, name), {}, LAST), `${lastId}`),
        )
      }

      before(async () => {
        cluster = await PooledCluster.in(home, engine, engine)
        const logical = engine === 'postgres' && {
          EngineVersion: '17.12',
          DBClusterParameterGroupName: await createLogicalGroup(cluster.rds, '17'),
        }
        await cluster.create(1, { ...logical, EnableIAMDatabaseAuthentication: true })
        await eventually('it accepts clients', () => on('writer', ...TABLE))
      })
      after(() => run('cluster', 'stop', engine))

      it('readers and failovers', async () => {
        await replicatesTo('reader')
        await run('failover', engine)
        await cluster.untilAvailable()
        await replicatesTo('instance', `${engine}-1`)
        await run('instance', 'delete', `${engine}-1`)
      })

      it('IAM logins and proxies', async () => {
        await on('writer', IAM_USER[engine])
        const writer = await cluster.endpoint('writer')
        const password = await loginToken(cluster.api.credentials, writer.dnsName, 'jane', 'local-1', writer.port)
        const logIn = () => cluster.whoIs(writer, { user: 'jane', password })
        assert.equal(await eventually('the server knows the IAM user', logIn), 'jane')
        await on('writer', 'DROP USER jane')
        assert.equal(await cluster.whoIs(await cluster.createProxy(engine)), 'boss')
      })

      it('imports, whose exception ends with them', async () => {
        const { address, port } = await cluster.endpoint('writer')
        const [copy, source] = [`${engine}-copy`, `${address}:${port}`]
        await run('import', `${engine}://boss@${source}`, copy)
        await on('writer', insert())
        assert.match(await run('network', 'check', copy, source), /source of the cluster's import/)
        await run('import', 'finish', copy)
        const read = engine === 'postgres' ? ['psql', copy, '-Atc'] : ['mysql', copy, '-BNe']
        assert.equal((await run(...read, LAST)).trim(), `${lastId}`)
        assert.match((await home.borealis('network', 'check', copy, source)).output, /^refused/)
        await home.deleteCluster(copy)
      })

      it('blue/green deployments, in both directions', async () => {
        await run('blue-green', 'create', engine)
        for (const step of ['switchover', 'switchback']) {
          await on('writer', insert())
          await run('blue-green', step, engine)
          assert.equal(await on('writer', LAST), `${lastId}`)
        }
        await run('blue-green', 'delete', engine, '--delete-green')
      })
    })

  it('a multi-master cluster replicates', { skip: noMysql }, async () => {
    await run('cluster', 'create', 'orders', '--engine', 'mysql', '--writers', '2')
    const cluster = new MultiMasterCluster(home, 'orders')
    await cluster.untilOnline()
    await cluster.run('orders-1', ...TABLE, 'INSERT INTO app.entries VALUES (7)')
    await eventually('the row arrives', async () => assert.deepEqual(await cluster.read('orders-2', LAST), ['7']))
  })

  it('a DSQL cluster commits', async () => {
    await run('dsql', 'create', 'ledger')
    const statements = [...TABLE, 'INSERT INTO app.entries VALUES (7)', LAST].flatMap((sql) => ['-c', sql])
    assert.match(await run('dsql', 'psql', 'ledger', '-At', ...statements), /^7$/m)
  })
})

// e2e: always
/** What only Debian's builds of PostgreSQL have: logins with tokens of IAM, and activity streams. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import {
  CreateDBClusterCommand,
  CreateDBInstanceCommand,
  DescribeDBClustersCommand,
  ModifyDBInstanceCommand,
  RDSClient,
  waitUntilDBInstanceAvailable,
} from '@aws-sdk/client-rds'
import pg from 'pg'
import { checkActivityStream } from '../../support/api/activity-stream-check.ts'
import { loginToken } from '../../support/api/login-token.ts'
import { installProblem } from '../../support/engines/install-problem.ts'
import { installed } from '../../support/engines/postgres-instance.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { foreignUser } from '../../support/security/foreign-user.ts'
import { socketProblems, unusedSocketRows } from '../../support/security/security-page.ts'

/** From Debian, as the builds from npm have no LDAP. */
const EngineVersion = '17.12'
const PASSWORD = 'correct-horse-battery'

it('a user with rds_iam logs in with a token, and not with a password or a token for another user', async (t) => {
  try {
    await installed(EngineVersion)
  } catch (error) {
    return t.skip(installProblem(error))
  }
  await using home = await RegionHome.make(['--no-demo', '--copies', '1'])
  await home.up()
  const { output } = await home.borealis('credentials', '--format', 'env')
  const value = (name: string): string => new RegExp(`^export ${name}=(.*)$`, 'm').exec(output)?.[1] ?? ''
  const credentials = { accessKeyId: value('AWS_ACCESS_KEY_ID'), secretAccessKey: value('AWS_SECRET_ACCESS_KEY') }
  const client = new RDSClient({
    endpoint: `http://${(await home.status()).api}`,
    region: value('AWS_REGION'),
    credentials,
  })
  try {
    const of = { DBClusterIdentifier: 'shop', Engine: 'aurora-postgresql' }
    const user = { MasterUsername: 'boss', MasterUserPassword: PASSWORD }
    const spec = { ...of, ...user, EngineVersion, EnableIAMDatabaseAuthentication: true }
    await client.send(new CreateDBClusterCommand(spec))
    const instance = { DBInstanceIdentifier: 'shop-1' }
    await client.send(new CreateDBInstanceCommand({ ...of, ...instance, DBInstanceClass: 'db.t4g.micro' }))
    await waitUntilDBInstanceAvailable({ client, maxWaitTime: 60, minDelay: 0.2, maxDelay: 0.5 }, instance)
    const { DBClusters = [] } = await client.send(new DescribeDBClustersCommand({ DBClusterIdentifier: 'shop' }))
    const endpoint = DBClusters[0]?.Endpoint ?? ''

    const { host, port } = await home.writer('shop')
    const ask = async (name: string, password: string, text: string): Promise<unknown> => {
      const ssl = { ca: readFileSync(join(home.root, 'authority.crt'), 'utf8'), servername: endpoint }
      const session = new pg.Client({ host, port, ssl, user: name, password, database: 'postgres' })
      await session.connect()
      try {
        return (await session.query(text)).rows[0]
      } finally {
        await session.end()
      }
    }
    await ask('boss', PASSWORD, `CREATE USER app PASSWORD '${PASSWORD}'`)
    await ask('boss', PASSWORD, 'GRANT rds_iam TO app')
    const token = await loginToken(credentials, endpoint, 'app')
    // The GRANT takes effect after a second.
    const row = await until('the token is accepted', () =>
      ask('app', token, 'SELECT current_user AS name').catch(() => undefined),
    )
    assert.deepEqual(row, { name: 'app' })
    await assert.rejects(ask('app', PASSWORD, 'SELECT 1'), /authentication failed/)
    const other = await loginToken(credentials, endpoint, 'boss')
    await assert.rejects(ask('app', other, 'SELECT 1'), /authentication failed/)

    await t.test('logins, statements and errors are in an activity stream', async () => {
      const events = await checkActivityStream(home, 'shop', async () => {
        await ask('boss', PASSWORD, "CREATE ROLE streamed LOGIN PASSWORD 'not-to-be-streamed'")
        await assert.rejects(ask('boss', PASSWORD, 'SELECT 1 / 0'))
        await ask('boss', PASSWORD, "SELECT 'the end of the check'")
      })
      const lines = events.map(({ command, commandText, exitCode }) => `${command} ${exitCode} ${commandText}`)
      const found = lines.join('\n')
      for (const expected of [
        /^CONNECT null null$/m,
        /^SELECT 22012 SELECT 1 \/ 0$/m,
        /^CREATE ROLE null CREATE ROLE streamed LOGIN PASSWORD \*\*\*$/m,
      ])
        assert.match(found, expected)
      assert.doesNotMatch(found, /not-to-be-streamed/)
    })

    await t.test('docs/reference/sockets-and-files.md lists the sockets of the region, and no others', async () => {
      assert.deepEqual(await socketProblems(home, foreignUser()), [])
      assert.deepEqual(await unusedSocketRows(home), [
        'TCP 127.84.*.*:*',
        'TCP 127.21.0.2:*',
        'TCP 127.0.0.1:2*',
        'TCP --listen',
        'TCP the ports of port set',
        'TCP their --health-port',
        'TCP BOREALIS_PROBES',
        'TCP BOREALIS_EXTERNAL_RANGE',
        'TCP, UDP BOREALIS_EXTERNAL_DNS',
        // Only a region with several hosts or a paired region has these.
        "TCP the host's address, port 7400",
        "TCP the host's address, ports 7401 and 7402",
        'TCP the address and port of region invite or region join',
        ...['manager', 'api', 'logins', 'join', 'link', 'tunnel-*', 'voters'].map((name) => `Unix region/${name}.sock`),
        'Unix region/cross-region-etcd/*/*:0',
        'Unix region/relay.sock',
        'Unix region/sockets/pool.*',
      ])
    })

    await t.test('tokens work in each step of a rotation of the authority', async () => {
      const succeeds = async (...args: string[]): Promise<void> => {
        await home.succeeds('certificate', ...args)
      }
      const CACertificateIdentifier = 'rds-ca-rsa2048-g1'
      for (const step of [
        () =>
          client.send(new ModifyDBInstanceCommand({ ...instance, CACertificateIdentifier, ApplyImmediately: true })),
        () => succeeds('use', CACertificateIdentifier),
        () => succeeds('delete', 'rds-ca-ecc256-g1'),
      ]) {
        await step()
        await until('the engine has read its certificate', () => ask('boss', PASSWORD, 'SELECT').catch(() => undefined))
        // Each step reloads the configuration, which interrupts a login that waits for the region's answer.
        await until('the token is accepted', () => ask('app', token, 'SELECT').catch(() => undefined))
      }
    })

    await t.test('only passwords work while the region does not run', async () => {
      process.kill((await home.status()).pid, 'SIGKILL')
      await assert.rejects(ask('app', token, 'SELECT 1'), /authentication failed/)
      await assert.rejects(ask('app', PASSWORD, 'SELECT 1'), /authentication failed/)
      await ask('boss', PASSWORD, 'SELECT 1')
      await home.up()
      await until('the token is accepted again', () => ask('app', token, 'SELECT 1').catch(() => undefined))
    })
  } finally {
    client.destroy()
  }
})

// e2e: if-time
/** Logins through the DB proxies of a region: secrets and their rotation, the proxy's role, IAM tokens, TLS, logs and metrics. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { CloudWatch } from '@aws-sdk/client-cloudwatch'
import { CloudWatchLogs } from '@aws-sdk/client-cloudwatch-logs'
import { KMS } from '@aws-sdk/client-kms'
import { loginToken } from '../../support/api/login-token.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { until } from '../../support/harness/waiting.ts'
import { eventually } from '../../support/hosts/outside-machine.ts'
import {
  type Destination,
  POOLED_ENGINES,
  PooledCluster,
  policyOf,
  REFUSED,
  trustPolicy,
  WAIT_MS_MAX,
} from '../../support/pool/pooled-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { filesWith, openPlaces } from '../../support/security/secret-leaks.ts'

const SQL = {
  postgres: {
    password: 'PASSWORD',
    tokenUser: (name: string) => `CREATE USER ${name} IN ROLE rds_iam`,
  },
  mysql: {
    password: 'IDENTIFIED BY',
    tokenUser: (name: string) => `CREATE USER ${name} IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'`,
  },
}
/** From Debian, as the builds from npm have no LDAP. */
const VERSIONS = { postgres: '17.12', mysql: undefined }
const APP = { user: 'app', password: 'first-password-of-app' }
const secretOf = ({ user, password }: typeof APP): string => JSON.stringify({ username: user, password })
const noMysql = await mysqlProblem()

for (const engine of POOLED_ENGINES)
  describe(`logins through a DB proxy for ${engine}`, { skip: engine === 'mysql' && noMysql }, () => {
    let home: RegionHome
    let shop: PooledCluster
    let [writer, proxy] = [] as unknown as [Destination, Destination]
    let [RoleArn, SecretArn, clusterId] = ['', '', '']
    let credentials = { accessKeyId: '', secretAccessKey: '' }

    const dbUser = (resource: string, user: string): string => `arn:aws:rds-db:*:*:dbuser:${resource}/${user}`
    const allowClient = (...Resource: string[]) =>
      shop.iam.putUserPolicy({
        UserName: 'client',
        PolicyName: 'connect',
        PolicyDocument: policyOf({ Action: 'rds-db:connect', Resource }),
      })
    const tokenFor = async ({ dnsName, port }: Destination, user: string) => ({
      user,
      password: await loginToken(credentials, dnsName, user, 'local-1', port),
    })
    const hasProblem = (pattern: RegExp) => shop.pool('front', ({ problem }) => pattern.test(problem ?? ''))

    before(async () => {
      home = await RegionHome.make(['--no-demo', '--copies', '1'])
      await home.up()
      shop = await PooledCluster.in(home, 'shop', engine)
      await shop.create(0, { EngineVersion: VERSIONS[engine], EnableIAMDatabaseAuthentication: true })
      clusterId = (await shop.rds.describeDBClusters({})).DBClusters?.[0]?.DbClusterResourceId ?? ''
      writer = await shop.endpoint('writer')
      await shop.run(
        writer,
        {},
        `CREATE USER app ${SQL[engine].password} '${APP.password}'`,
        SQL[engine].tokenUser('robot'),
      )
      const KmsKeyId = (await new KMS(shop.api).createKey({})).KeyMetadata?.Arn
      SecretArn = (await shop.secrets.createSecret({ Name: 'app', KmsKeyId, SecretString: secretOf(APP) })).ARN ?? ''
      RoleArn = await shop.createRole('proxy')
      await shop.iam.createUser({ UserName: 'client' })
      const { AccessKey } = await shop.iam.createAccessKey({ UserName: 'client' })
      credentials = { accessKeyId: AccessKey?.AccessKeyId ?? '', secretAccessKey: AccessKey?.SecretAccessKey ?? '' }
    })
    after(() => home?.[Symbol.asyncDispose]())

    it('needs a role that trusts RDS, and may read and decrypt the secret', async () => {
      const trust = (service: string) =>
        shop.iam.updateAssumeRolePolicy({ RoleName: 'proxy', PolicyDocument: trustPolicy(service) })
      await trust('lambda.amazonaws.com')
      proxy = await shop.createProxy('front', { RoleArn, Auth: [{ SecretArn }] })
      await hasProblem(/trust policy/)
      await trust('rds.amazonaws.com')
      await hasProblem(/not authorized to perform: secretsmanager:GetSecretValue/)
      await shop.allow('proxy', 'secretsmanager:GetSecretValue', SecretArn)
      await hasProblem(/not authorized to perform: kms:Decrypt/)
      await assert.rejects(shop.whoIs(proxy, APP), REFUSED)
      const { Targets = [] } = await shop.rds.describeDBProxyTargets({ DBProxyName: 'front' })
      assert(Targets.some(({ TargetHealth }) => TargetHealth?.Reason === 'AUTH_FAILURE'))
      await shop.allow('proxy', 'kms:Decrypt')
      assert.equal(await eventually('app logs in', () => shop.whoIs(proxy, APP)), 'app')
    })

    it('refuses a wrong password, and users without a secret', async () => {
      await assert.rejects(shop.whoIs(proxy, { ...APP, password: 'wrong' }), REFUSED)
      await assert.rejects(shop.whoIs(proxy), REFUSED)
    })

    it('keeps the password out of files, arguments and logs', () => {
      assert.deepEqual(filesWith(home, [APP.password]), [])
      for (const [place, text] of openPlaces(home)) assert(!text.includes(APP.password), place)
    })

    it('follows RequireTLS', async () => {
      assert.equal(await shop.whoIs(proxy, { ...APP, isPlain: true }), 'app')
      await shop.rds.modifyDBProxy({ DBProxyName: 'front', RequireTLS: true })
      await shop.pool('front')
      await assert.rejects(shop.whoIs(proxy, { ...APP, isPlain: true }), /TLS|SSL|insecure/)
    })

    it('follows a new password, and keeps its clients', async () => {
      await using session = await shop.connect(proxy, APP)
      const next = { ...APP, password: 'second-password-of-app' }
      await shop.run(writer, {}, `ALTER USER app ${SQL[engine].password} '${next.password}'`)
      await shop.secrets.putSecretValue({ SecretId: SecretArn, SecretString: secretOf(next) })
      await eventually('the new password works', () => shop.whoIs(proxy, next))
      await assert.rejects(shop.whoIs(proxy, APP), REFUSED)
      assert.equal(await session.value('SELECT 1'), '1')
    })

    it('exports its log, and counts failed logins', async () => {
      const [logs, metrics] = [new CloudWatchLogs(shop.api), new CloudWatch(shop.api)]
      await until('the log has a refusal', async () => {
        const { events = [] } = await logs.filterLogEvents({ logGroupName: '/aws/rds/proxy/front' })
        return events.some(({ message }) => message?.includes('boss'))
      })
      for (const MetricName of ['ClientConnectionsSetupFailedAuth', 'QueryRequestsTLS', 'QueryResponseLatency']) {
        const Dimensions = [
          { Name: 'ProxyName', Value: 'front' },
          { Name: 'EndpointName', Value: 'default' },
        ]
        const times = { StartTime: new Date(Date.now() - 600_000), EndTime: new Date(Date.now() + 600_000), Period: 60 }
        const read = () =>
          metrics.getMetricStatistics({ Namespace: 'AWS/RDS', MetricName, Dimensions, Statistics: ['Sum'], ...times })
        await until(MetricName, async () => (await read()).Datapoints?.some(({ Sum = 0 }) => Sum > 0), WAIT_MS_MAX)
      }
      const scraped = await (await fetch(`${shop.api.endpoint}/metrics`)).text()
      assert.match(scraped, /^borealis_pool_available\{proxy="front",cluster="shop"\} 1$/m)
    })

    it('with IAMAuth, needs a token for its own name and resource id', async () => {
      await shop.rds.modifyDBProxy({ DBProxyName: 'front', Auth: [{ SecretArn, IAMAuth: 'REQUIRED' }] })
      const { id } = await shop.pool('front')
      await allowClient(dbUser(clusterId, '*'))
      await assert.rejects(shop.whoIs(proxy, await tokenFor(proxy, 'app')), REFUSED)
      await assert.rejects(shop.whoIs(writer, await tokenFor(proxy, 'robot')), REFUSED)
      await allowClient(dbUser(id, '*'))
      assert.equal(await shop.whoIs(proxy, await tokenFor(proxy, 'app')), 'app')
      await assert.rejects(shop.whoIs(proxy, await tokenFor(writer, 'app')), REFUSED)
      await assert.rejects(shop.whoIs(proxy, { ...APP, password: 'second-password-of-app' }), REFUSED)
      await assert.rejects(shop.whoIs(proxy, await tokenFor(proxy, 'robot')), REFUSED)
    })

    it('with IAM_AUTH, connects as the users that its role may use', async () => {
      await shop.rds.modifyDBProxy({ DBProxyName: 'front', DefaultAuthScheme: 'IAM_AUTH' })
      const { id } = await shop.pool('front')
      await shop.allow('proxy', 'rds-db:connect', dbUser(clusterId, 'robot'))
      assert.equal(await shop.whoIs(proxy, await tokenFor(proxy, 'robot')), 'robot')
      // The pool now has an idle connection of that user.
      await shop.allow('proxy', 'rds-db:connect', dbUser(clusterId, 'another'))
      await assert.rejects(shop.whoIs(proxy, await tokenFor(proxy, 'robot')), REFUSED)
      assert.equal(await shop.whoIs(proxy, await tokenFor(proxy, 'app')), 'app')
      await assert.rejects(shop.whoIs(writer, { user: 'robot', password: `pool:${id}:${'0'.repeat(64)}` }), REFUSED)
    })

    it("with the database's logins, checks tokens by the cluster's resource id", async () => {
      const plain = await shop.createProxy('plain')
      assert.equal(await shop.whoIs(plain), 'boss')
      await assert.rejects(shop.whoIs(plain, await tokenFor(plain, 'robot')), REFUSED)
      await allowClient(dbUser(clusterId, '*'))
      assert.equal(await shop.whoIs(plain, await tokenFor(plain, 'robot')), 'robot')
      await assert.rejects(shop.whoIs(plain, await tokenFor(plain, 'boss')), REFUSED)
    })

    it('follows the rotation of a managed master password', async () => {
      const { DBCluster } = await shop.rds.modifyDBCluster({
        DBClusterIdentifier: 'shop',
        ManageMasterUserPassword: true,
        ApplyImmediately: true,
      })
      const SecretId = DBCluster?.MasterUserSecret?.SecretArn
      await shop.allow('proxy', 'secretsmanager:GetSecretValue')
      const managed = await shop.createProxy('managed', { RoleArn, Auth: [{ SecretArn: SecretId }] })
      const logIn = async (): Promise<string> => {
        const { password } = JSON.parse((await shop.secrets.getSecretValue({ SecretId })).SecretString ?? '')
        await shop.whoIs(managed, { password })
        return password
      }
      const password = await eventually('the managed password works', logIn)
      await eventually('it is rotated', () => shop.secrets.rotateSecret({ SecretId }))
      await eventually('the next one works', async () => assert.notEqual(await logIn(), password))
      await eventually('the first one is refused', () => assert.rejects(shop.whoIs(managed, { password }), REFUSED))
    })

    it('drops the login of a deleted secret', async () => {
      await shop.secrets.deleteSecret({ SecretId: SecretArn })
      await hasProblem(/marked for deletion/)
    })
  })

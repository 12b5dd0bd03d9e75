// e2e: release
/** Fixed ports on a single host, with both engines and DSQL (docs/operate/load-balancers.md). */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import pg from 'pg'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { loginToken as dsqlToken } from '../../../src/cli/clusters/dsql-api.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { Ec2Client } from '../../support/api/ec2-client.ts'
import { loginToken } from '../../support/api/login-token.ts'
import type { Signing } from '../../support/api/signed-request.ts'
import { installProblem } from '../../support/engines/install-problem.ts'
import { MysqlClient } from '../../support/engines/mysql-client.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { installed } from '../../support/engines/postgres-instance.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { freePort } from '../../support/storage/process-fleet.ts'

/** From Debian, as the builds from npm have no LDAP. */
const VERSION = '17.12'
const NAME = 'db.example.com'
const skip = await installed(VERSION).then(() => false, installProblem)

describe('fixed ports on a single host', { skip }, () => {
  let home: RegionHome
  let signing: Signing
  let [port, healthPort, password] = [0, 0, '']

  const ca = (): string => readFileSync(join(home.root, 'authority.crt'), 'utf8')
  async function borealis(line: string, expected = 0): Promise<string> {
    const { status, output } = await home.borealis(...line.split(' '))
    assert.equal(status, expected, `${line}: ${output}`)
    return output.trim()
  }
  async function ask(text: string, login: pg.ClientConfig = {}, servername = NAME): Promise<unknown> {
    const target = { host: '127.0.0.1', port, user: 'postgres', password, database: 'postgres' }
    const client = new pg.Client({ ...target, ssl: { ca: ca(), servername }, ...login }).on('error', () => {})
    await client.connect()
    return (await client.query(text).finally(() => client.end())).rows[0]?.value
  }
  const eventually = (...question: Parameters<typeof ask>) =>
    until(question[0], () => ask(...question).catch(() => undefined)).catch(() => ask(...question))
  const health = (of = port) =>
    fetch(`http://127.0.0.1:${healthPort}/ports/${of}`).then(
      async (response) => `${response.status} ${(await response.text()).trim()}`,
      () => 'closed',
    )
  const becomes = (expected: RegExp) => until(`${expected}`, async () => expected.test(await health()))

  before(async () => {
    home = await RegionHome.make(['--no-demo', '--copies', '1', '--memory-mib', '256'])
    await home.up()
    const { id, secret } = await readAccessKey(homeAt(home.root))
    const credentials = { accessKeyId: id, secretAccessKey: secret }
    signing = { endpoint: `http://${(await home.status()).api}`, region: 'local-1', credentials }
    await borealis(`cluster create shop --engine-version ${VERSION} --readers 0`)
    ;[port, healthPort, password] = [await freePort(), await freePort(), await home.passwordOf('shop')]
  })
  afterEach((t) => {
    if (!t.passed) console.log(home.logs().slice(-6000))
  })
  after(() => home?.[Symbol.asyncDispose]())

  it('are refused without a change', async () => {
    const other = createServer().listen(healthPort, '127.0.0.1')
    await once(other, 'listening')
    const taken = await borealis(`port set ${port} shop --health-port ${healthPort}`, 1).finally(() => other.close())
    assert.match(taken, /host-1 cannot listen: .*EADDRINUSE/)
    assert.match(await borealis(`port set ${port} shop --instance shop-9`, 1), /no instance endpoint "shop-9"/)
    assert.match(await borealis('port set 65536 shop', 2), /from 1 to 65535/)
    assert.match(await borealis('port list'), /no fixed ports/)
  })

  it('listen on localhost, with their names in certificates', async () => {
    const output = await borealis(`port set ${port} shop --health-port ${healthPort} --name ${NAME}`)
    assert.match(output, new RegExp(`leads to shop \\(writer\\), at 127\\.0\\.0\\.1:${port}\n`))
    assert.equal(await health(), '200 ok')
    assert.equal(await eventually('SELECT 1 AS value'), 1)
    await assert.rejects(ask('SELECT 1', {}, 'other.example.com'), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' })
  })

  it('fail their health check while the engine is frozen', async () => {
    const { enginePid } = await home.writer('shop')
    process.kill(enginePid!, 'SIGSTOP')
    await becomes(/^503/).finally(() => process.kill(enginePid!, 'SIGCONT'))
    await becomes(/^200/)
  })

  it("leave nothing of their health checks in the engine's log", async () => {
    const folder = join(home.root, 'instances/shop-1/logs')
    const log = () => readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8'))
    const complaints = () =>
      log()
        .join()
        .match(/FATAL|incomplete|could not/g)?.length ?? 0
    const earlier = complaints()
    for (let i = 0; i < 3; i++, await pause(600)) assert.equal(await health(), '200 ok')
    assert.equal(complaints(), earlier)
  })

  it('accept IAM tokens for their names and their port', async () => {
    const change = { EnableIAMDatabaseAuthentication: true, ApplyImmediately: true }
    await home.api((rds) => rds.modifyDBCluster({ DBClusterIdentifier: 'shop', ...change }))
    await eventually('SELECT oid AS value FROM pg_roles WHERE rolname = $$rds_iam$$')
    await ask('CREATE USER app IN ROLE rds_iam')
    const login = async (host: string, at: number) => ({
      user: 'app',
      password: await loginToken(signing.credentials, host, 'app', 'local-1', at),
    })
    for (const host of [NAME, '127.0.0.1'])
      assert.equal(await eventually('SELECT current_user AS value', await login(host, port)), 'app')
    for (const wrong of [await login(NAME, port + 1), await login('other.example.com', port)])
      await assert.rejects(ask('SELECT 1', wrong), /authentication failed/)
  })

  it('obey security groups', async () => {
    const ec2 = new Ec2Client(signing)
    const GroupId = await ec2.createGroup('office')
    await home.api((rds) => rds.modifyDBCluster({ DBClusterIdentifier: 'shop', VpcSecurityGroupIds: [GroupId] }))
    await until('it is refused', () => ask('SELECT 1').then(() => false, Boolean))
    assert.match(home.logs(), new RegExp(`port ${port}: a connection from 127.0.0.1 was refused`))
    const own = `${(await home.writer('shop')).port}`
    const rule = { CidrIp: '127.0.0.1/32', IpProtocol: 'tcp', FromPort: own, ToPort: own }
    await ec2.call('AuthorizeSecurityGroupIngress', { GroupId, ...rule })
    assert.equal(await eventually('SELECT 1 AS value'), 1)
  })

  it('return after a crash of the gateway and a restart of the region, until they are removed', async () => {
    process.kill(home.processes('gateway-main')[0]!, 'SIGKILL')
    await becomes(/^closed/)
    await becomes(/^200/)
    await home.down()
    assert.equal(await health(), 'closed')
    await home.up()
    await becomes(/^200/)
    assert.equal(await ask('SELECT 1 AS value'), 1)
    const open = connect(port, '127.0.0.1').on('error', () => {})
    await once(open.resume(), 'connect')
    assert.equal(await borealis(`port remove ${port}`), `port ${port} is removed`)
    await until('the connection is closed', () => open.destroyed)
    await assert.rejects(ask('SELECT 1'), { code: 'ECONNREFUSED' })
    assert.equal(await health(), 'closed')
    await borealis('cluster delete shop')
  })

  it('lead to a DSQL cluster', async () => {
    await borealis('dsql create')
    const [{ identifier } = assert.fail('no cluster')] = (await home.status()).dsqlClusters ?? []
    await borealis(`port set ${port} ${identifier} --health-port ${healthPort} --name ${NAME}`)
    assert.equal(await health(), '200 ok')
    const token = await dsqlToken(await readAccessKey(homeAt(home.root)), NAME, 'admin', 900)
    assert.equal(await eventually('SELECT 1 AS value', { user: 'admin', password: token }), 1)
    await borealis(`dsql delete ${identifier}`)
    await becomes(/^closed/)
  })

  it('lead to MySQL in another account, whose pause their checks neither prevent nor end', async (t) => {
    const problem = await mysqlProblem()
    if (problem) return t.skip(problem)
    await borealis('account create staging')
    home.environment.BOREALIS_ACCOUNT = 'staging'
    await borealis('cluster create blog --engine mysql --readers 0 --min-capacity 0')
    await borealis(`port set ${port} blog --reader --health-port ${healthPort} --name ${NAME}`)
    const { master: user } = (await home.status()).clusters[0]!
    const login = { host: '127.0.0.1', port, user, password: await home.passwordOf('blog'), ca: ca(), serverName: NAME }
    const checks = setInterval(() => void health(), 300)
    t.after(() => clearInterval(checks))
    assert.equal(await health(), '200 ok')
    await borealis('cluster pause blog')
    await pause(2000)
    assert.equal(await health(), '200 ok')
    assert.match(await borealis('status'), /blog .*paused/)
    const client = await MysqlClient.connect({ ...login, connectMsMax: 60_000, answerMsMax: 10_000 })
    assert.deepEqual(
      (await client.query('SELECT 1 AS id')).map(({ id }) => Number(id)),
      [1],
    )
    client.drop()
    await borealis('cluster stop blog')
    await becomes(/^503/)
  })
})

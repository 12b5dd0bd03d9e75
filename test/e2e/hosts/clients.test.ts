// e2e: if-time, alone
/** Clients, commands and SQL use a cluster from every host, while its writer and the active manager are on different ones. */
import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import { RDS } from '@aws-sdk/client-rds'
import pg from 'pg'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { installDuckDb } from '../../../src/engine/packages/duckdb.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { loginToken } from '../../support/api/login-token.ts'
import { installProblem } from '../../support/engines/install-problem.ts'
import { engineHome, installed } from '../../support/engines/postgres-instance.ts'
import { until } from '../../support/harness/waiting.ts'
import { HostsRegion, type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'

/** From Debian, as the builds from npm have no LDAP. */
const EngineVersion = '17.12'
const PASSWORD = 'correct-horse-battery'
const LISTEN_PORT = 6432
/** More than two parts of a transfer. */
const ROWS = 30_000

const authorityOf = ({ home }: RegionHost): string => readFileSync(join(home.root, 'authority.crt'), 'utf8')

it('every host serves clients', { skip: await hostsProblem() }, async (t) => {
  try {
    await installed(EngineVersion)
  } catch (error) {
    return t.skip(installProblem(error))
  }
  // The hosts cannot reach a registry.
  await installDuckDb(engineHome)
  const folder = mkdtempSync(join(tmpdir(), 'borealis-buckets-'))
  t.after(() => rmSync(folder, { recursive: true }))
  chmodSync(folder, 0o755)
  // The fourth machine is outside of the region.
  await using region = await HostsRegion.create(4)
  const [first, second, third, outside] = [region.host(1), region.host(2), region.host(3), region.host(4)]
  for (const { home } of region.hosts) home.environment.BOREALIS_BUCKETS = folder
  await first.up('--no-demo')
  await region.grow([second, third])
  await third.borealis('down')
  await third.up('--listen', `${third.machine.address}:${LISTEN_PORT}`)

  const { id, secret } = await readAccessKey(homeAt(third.home.root))
  const credentials = { accessKeyId: id, secretAccessKey: secret }
  const endpoint = `http://127.0.0.1:${await third.machine.forward('127.0.0.1', 8200)}`
  const rds = new RDS({ endpoint, region: 'local-1', credentials })
  t.after(() => rds.destroy())
  const cluster = { DBClusterIdentifier: 'demo', Engine: 'aurora-postgresql' }
  const { DBCluster: { Endpoint: writerName = '', ReaderEndpoint: readerName = '' } = {} } = await rds.createDBCluster({
    ...{ ...cluster, EngineVersion, EnableIAMDatabaseAuthentication: true },
    ...{ MasterUsername: 'boss', MasterUserPassword: PASSWORD },
  })
  const instance = { DBInstanceIdentifier: 'demo-1', DBInstanceClass: 'db.t4g.micro', AvailabilityZone: 'local-1b' }
  await rds.createDBInstance({ ...cluster, ...instance })
  const { instances } = await third.statusWhen('it is available', (now) => now.instances[0]?.state === 'available')
  assert.equal(instances[0]?.machine, 'host-2')

  /** Connects from outside of the region through `--listen`, and verifies the address of that host. */
  const port = await outside.machine.forward(third.machine.address, LISTEN_PORT)
  const ask = async (text: string, user = 'boss', password = PASSWORD): Promise<unknown> => {
    const check = (_: string, certificate: PeerCertificate) => checkServerIdentity(third.machine.address, certificate)
    const ssl = { ca: authorityOf(third), checkServerIdentity: check }
    const session = new pg.Client({ host: '127.0.0.1', port, ssl, user, password, database: 'postgres' })
    session.on('error', () => {})
    await session.connect()
    try {
      return Object.values((await session.query(text)).rows?.[0] ?? {})[0]
    } finally {
      await session.end()
    }
  }
  const eventually = (...query: Parameters<typeof ask>) =>
    until(query[0], () => ask(...query).catch(() => undefined), SETTLE_MS_MAX)
  const token = await loginToken(credentials, writerName, 'app')
  const importRows = () =>
    ask(`SELECT aws_s3.table_import_from_s3('lines', '', '', aws_commons.create_s3_uri('data', 'lines'),
      aws_commons.create_aws_credentials('${id}', '${secret}', ''))`)

  await t.test('--listen leads to the writer on another host', async () => {
    assert.equal(await eventually('SELECT 42'), 42)
  })

  await t.test('names resolve on each, and the gateway of each reaches the writer', async () => {
    for (const host of [first, second, third]) {
      const { home, endpoints, names } = await host.statusWhen('names resolve', (now) =>
        now.endpoints.every((each) => each.host === each.dnsName),
      )
      assert.deepEqual([home, names.hostsFile], [host.home.root, '/etc/hosts'])
      assert.match(await host.machine.run(['getent', 'hosts', writerName]), new RegExp(`^${instances[0]?.host} `))
      const balancer = endpoints.find(({ dnsName }) => dnsName === readerName)?.address ?? ''
      const session = new pg.Client({
        ...{ host: '127.0.0.1', port: await host.machine.forward(balancer, 5432), database: 'postgres' },
        ...{ user: 'boss', password: PASSWORD, ssl: { ca: authorityOf(host), servername: readerName } },
      })
      await session.connect()
      await session.end()
    }
  })

  await t.test('IAM tokens are verified for an instance on another host than the manager', async () => {
    await ask('CREATE USER app; GRANT rds_iam TO app')
    assert.equal(await eventually('SELECT current_user', 'app', token), 'app')
    await assert.rejects(
      ask('SELECT 1', 'app', await loginToken(credentials, writerName, 'boss')),
      /authentication failed/,
    )
  })

  await t.test("the cluster's URL is valid on each host, also for IAM tokens", async () => {
    const { hostname } = new URL(await first.borealis('cluster', 'url', 'demo'))
    assert.notEqual(hostname, instances[0]?.host)
    for (const host of [first, second, third])
      assert.equal(await host.borealis('psql', 'demo', '-h', hostname, '-Atc', 'SELECT pg_is_in_recovery()'), 'f')
    assert.equal(await ask('SELECT current_user', 'app', await loginToken(credentials, hostname, 'app')), 'app')
  })

  await t.test('an import from a bucket reaches it', async () => {
    mkdirSync(join(folder, 'data'))
    writeFileSync(join(folder, 'data/lines'), `${'x'.repeat(99)}\n`.repeat(ROWS))
    await ask('CREATE EXTENSION aws_s3 CASCADE; CREATE TABLE lines (line text)')
    await importRows()
    assert.equal(await ask('SELECT count(*)::int FROM lines'), ROWS)
  })

  await t.test('commands work on a host that has neither the writer nor the active manager', async () => {
    assert.equal(await third.borealis('cluster', 'password', 'demo'), PASSWORD)
    assert.equal(await third.borealis('snapshot', 'key'), await first.borealis('snapshot', 'key'))
    const count = ['-Atc', 'SELECT count(*) FROM lines']
    assert.equal(await third.borealis('psql', 'demo', ...count), `${ROWS}`)
    const { clusters } = await third.statusWhen('it has a status', () => true)
    assert.match(await third.borealis('psql', 'demo', '--at', `${clusters[0]?.volume.vdl}`, '-Atc', 'SELECT 7'), /^7$/)
    const node = (await third.home.status()).storageNodes.find(({ machine }) => machine === 'host-2')?.id ?? ''
    await third.borealis('fault', 'slow-disk', node, '--seconds', '600')
    assert.match(await first.borealis('fault', 'list'), new RegExp(`${node} +slow-disk`))
    await third.borealis('fault', 'heal')
    assert.equal(await second.borealis('fault', 'list'), 'no faults are active')
  })

  await t.test("an export into a folder works on the manager's host, and is refused on the others", async () => {
    const command = ['export', 'demo', '--to', folder, '--name', 'out']
    const { machines } = await third.statusWhen('it has a status', () => true)
    const active = region.host(machines.find(({ manager }) => manager === 'active')?.name)
    const refusal = new RegExp(`give the command on ${active.machine.name}`)
    await assert.rejects((active === third ? second : third).borealis(...command), refusal)
    await active.borealis(...command)
    assert.ok(readdirSync(join(folder, 'out'), { recursive: true }).some((name) => `${name}`.endsWith('.parquet')))
  })

  await t.test('a new authority reaches every host', async () => {
    await third.borealis('certificate', 'create')
    for (const host of [first, second, third])
      await until('it has both', () => authorityOf(host).match(/BEGIN CERTIFICATE/g)?.length === 2)
  })

  await t.test('logins, imports and the API continue after the manager has moved', async () => {
    await first.machine.powerOff()
    assert.equal(await eventually('SELECT 42'), 42)
    assert.equal(await eventually('SELECT current_user', 'app', token), 'app')
    await importRows()
    assert.equal(await ask('SELECT count(*)::int FROM lines'), 2 * ROWS)
    assert.equal((await rds.describeDBClusters({})).DBClusters?.[0]?.Endpoint, writerName)
  })
})

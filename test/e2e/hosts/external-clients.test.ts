// e2e: release, alone
/** A machine outside of the region uses all endpoints by their names (docs/operate/external-clients.md). */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { RDS } from '@aws-sdk/client-rds'
import { createPool } from 'mysql2/promise'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import { Ec2Client } from '../../support/api/ec2-client.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { isComplete, type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts, writerOf } from '../../support/hosts/loaded-hosts.ts'
import {
  apiOf,
  askMysql,
  authorityFile,
  eventually,
  mysqlOptions,
  resolveOn,
  useDnsServers,
} from '../../support/hosts/outside-machine.ts'

type Endpoint = RegionStatus['endpoints'][number]

const lacking = ['psql', 'dig', 'ss'].find((program) => spawnSync(program, ['-V']).error !== undefined)
const skip =
  (await hostsProblem()) || (await mysqlProblem()) || (lacking !== undefined && `${lacking} is not installed`)

/** The second host has no range. */
const DNS_SERVERS = ['10.66.1.1', '10.66.3.1'] as const
const CLIENT_ADDRESS = {
  demo: 'SELECT host(inet_client_addr())',
  shop: "SELECT SUBSTRING_INDEX(USER(), '@', -1)",
} as const

describe('a machine outside of the region', { skip }, async () => {
  const region = await suiteHosts(4)
  const [first, second, third, outside] = [region.host(1), region.host(2), region.host(3), region.host(4)]
  let rds: RDS
  let endpoints: readonly Endpoint[] = []
  const logins = new Map<string, { readonly user: string; readonly password: string; readonly authority: string }>()

  const endpointOf = (cluster: string, type: string): Endpoint =>
    endpoints.find((each) => each.cluster === cluster && each.type === type)!

  async function learn(host: RegionHost, status: RegionStatus): Promise<void> {
    endpoints = status.endpoints
    for (const { name, master: user } of status.clusters) {
      if (logins.has(name)) continue
      const password = await eventually(name, () => host.borealis('cluster', 'password', name))
      logins.set(name, { user, password, authority: authorityFile(first) })
    }
  }

  /** `demo` has PostgreSQL, and `shop` MySQL. Both clients verify the name. */
  async function ask({ cluster, dnsName: name }: Endpoint, statement: string, from = outside.machine): Promise<string> {
    const login = logins.get(cluster)!
    if (cluster === 'shop') return askMysql({ ...login, from, name, address: await resolveOn(from, name) }, statement)
    const target = `host=${name} user=${login.user} dbname=postgres connect_timeout=5 sslmode=verify-full sslrootcert=${login.authority}`
    const env = { PATH: process.env.PATH, PGPASSWORD: login.password }
    return (await from.run(['psql', '-XAtqc', statement, target], { env })).trim()
  }

  const answers = (expected: string, ...question: Parameters<typeof ask>) =>
    eventually(question[0].dnsName, async () => assert.equal(await ask(...question), expected))
  const seesClient = (endpoint: Endpoint, from = outside.machine) =>
    answers(from.address, endpoint, CLIENT_ADDRESS[endpoint.cluster as 'demo' | 'shop'], from)
  const writes = async () => {
    for (const cluster of logins.keys())
      await answers('', endpointOf(cluster, 'writer'), 'INSERT INTO app.t VALUES (1)')
  }
  const dig = (server: string, name: string, ...options: string[]) =>
    outside.machine.run(['dig', `@${server}`, name, ...options]).then((text) => text.trim())

  before(async () => {
    first.home.environment.BOREALIS_EXTERNAL_RANGE = '10.66.1.0/24'
    third.home.environment.BOREALIS_EXTERNAL_RANGE = '10.66.3.0/27'
    await useDnsServers(outside, DNS_SERVERS)
  })
  after(() => rds?.destroy())

  it('gets no range that a machine uses', async () => {
    second.home.environment.BOREALIS_EXTERNAL_RANGE = '10.66.0.0/24'
    await assert.rejects(second.up(), /contains 10\.66\.0\.2, which is in use/)
    delete second.home.environment.BOREALIS_EXTERNAL_RANGE
  })

  it('reaches a single machine', async () => {
    await first.up()
    await learn(first, await first.home.status())
    await seesClient(endpointOf('demo', 'writer'))
    assert.match(await first.borealis('status'), /at addresses of 10\.66\.1\.0\/24; DNS server 10\.66\.1\.1:53/)
  })

  it('writes to both engines when the region has grown to three hosts', async () => {
    await region.grow([second, third])
    rds = new RDS(await apiOf(third))
    // A cluster of this name may remain from an attempt whose answer was lost.
    const create = [
      'cluster',
      'create',
      'shop',
      '--engine',
      'mysql',
      '--readers',
      '1',
      '--proxy',
      '--zone',
      'a',
      '--no-wait',
    ]
    await eventually('shop', () => third.borealis(...create).catch(({ message }) => assert.match(message, /exists/)))
    await third.statusWhen('all are available', (now) => isComplete(now) && now.instances.length === 4)
    for (const cluster of ['demo', 'shop']) {
      const custom = { DBClusterEndpointIdentifier: `${cluster}-reports`, EndpointType: 'READER' }
      await eventually(cluster, () => rds.createDBClusterEndpoint({ DBClusterIdentifier: cluster, ...custom }))
    }
    const status = await third.statusWhen('all are available', isComplete)
    await learn(third, status)
    assert.deepEqual([endpoints.length, status.networkProblems], [10, []])
    for (const cluster of logins.keys())
      for (const statement of ['CREATE SCHEMA IF NOT EXISTS app', 'CREATE TABLE IF NOT EXISTS app.t (id int)'])
        await answers('', endpointOf(cluster, 'writer'), statement)
    await writes()
  })

  it('reaches every endpoint, whose instances see its address', async () => {
    const { external } = await third.statusWhen('it answers', () => true)
    for (const endpoint of endpoints) {
      await seesClient(endpoint)
      assert.equal(await dig(DNS_SERVERS[1], endpoint.dnsName, '+short'), external?.addresses[endpoint.dnsName])
    }
    await answers('t', endpointOf('demo', 'reader'), 'SELECT pg_is_in_recovery()')
    await seesClient(endpointOf('demo', 'writer'), third.machine)
  })

  it('finds nothing but the relay and etcd on a host without a range', async () => {
    const sockets = (await second.machine.run(['ss', '-Hlntu']))
      .split('\n')
      .map((line) => line.split(/\s+/)[4] ?? '127.')
    const reachable = sockets.filter((address) => !address.startsWith('127.'))
    assert.deepEqual(reachable.sort(), ['10.66.0.2:7400', '10.66.0.2:7401', '10.66.0.2:7402'])
  })

  it('is admitted to each cluster by its security groups', async () => {
    const ec2 = new Ec2Client(await apiOf(third))
    const GroupId = await ec2.createGroup('office')
    const allow = (CidrIp: string) =>
      ec2.call('AuthorizeSecurityGroupIngress', {
        GroupId,
        CidrIp,
        IpProtocol: 'tcp',
        FromPort: '5432',
        ToPort: '5432',
      })
    // The address of the host that passes the connection on.
    await allow(`${first.machine.address}/32`)
    await eventually('the change', () =>
      rds.modifyDBCluster({ DBClusterIdentifier: 'demo', VpcSecurityGroupIds: [GroupId] }),
    )
    const log = () => readFileSync(join(first.home.root, 'logs/gateway.log'), 'utf8')
    const isRefused = (endpoint: Endpoint) => ask(endpoint, 'SELECT 1').then(() => false, Boolean)
    await until(
      'it is refused',
      async () => (await isRefused(endpointOf('demo', 'writer'))) && /from 10\.66\.0\.4 was refused/.test(log()),
    )
    for (const endpoint of endpoints) if (endpoint.cluster === 'demo') assert.ok(await isRefused(endpoint))
    await seesClient(endpointOf('shop', 'writer'))
    await allow(`${outside.machine.address}/32`)
    await seesClient(endpointOf('demo', 'writer'))
  })

  // With Aurora, such a pool stays with the old writer and fails with error 1290: github.com/sidorares/node-mysql2/issues/2050.
  it('keeps writing through a pool that never resolves the name again, and no cached address leads to a reader', async () => {
    const { dnsName: name } = endpointOf('shop', 'writer')
    const old = writerOf(await third.statusWhen('all are available', isComplete), 'shop').name
    const clients = [outside.machine, third.machine].map(async (from) => {
      const address = await resolveOn(from, name)
      const pool = createPool(mysqlOptions({ ...logins.get('shop')!, from, name, address }))
      const client = { pool, rows: 0, errors: new Set<string>() }
      await eventually('the first row', () => pool.query('INSERT INTO app.t VALUES (2)'))
      return client
    })
    const [external, onHost] = await Promise.all(clients)
    const insert = async () => {
      for (const client of [external!, onHost!])
        await client.pool.query('INSERT INTO app.t VALUES (2)').then(
          () => client.rows++,
          ({ code }) => client.errors.add(code),
        )
    }
    let isWanted = true
    const load = (async () => {
      for (; isWanted; await pause(50)) await insert()
    })()
    try {
      await eventually('the failover', () => rds.failoverDBCluster({ DBClusterIdentifier: 'shop' }))
      await third.statusWhen(
        'the old writer is a reader',
        (now) => isComplete(now) && writerOf(now, 'shop').name !== old,
      )
      const [rows, staleRows] = [external!.rows, onHost!.rows]
      await until('the pool writes again', () => external!.rows > rows + 10, SETTLE_MS_MAX)
      assert.equal(onHost!.rows, staleRows)
    } finally {
      isWanted = false
      await load
      for (const client of [external!, onHost!]) await client.pool.end().catch(() => {})
    }
    for (const { errors } of [external!, onHost!]) assert.doesNotMatch([...errors].join(), /OPTION_PREVENTS|READ_ONLY/)
  })

  it('turns to another host when its first one is cut off from the region, or lost', async () => {
    const { dnsName } = endpointOf('demo', 'writer')
    const [one, others] = [[first.machine], [second.machine, third.machine]]
    await Promise.all([region.network.cutOneWay(one, others), region.network.cutOneWay(others, one)])
    await until('it fails', async () => /REFUSED/.test(await dig(DNS_SERVERS[0], dnsName)), SETTLE_MS_MAX)
    await writes()
    await first.machine.powerOff()
    await writes()
    for (const cluster of logins.keys()) await seesClient(endpointOf(cluster, 'reader'))
  })

  it('leaves no routing behind, and without the right to change it, status says what is missing', async () => {
    const routing = () => third.machine.ip('rule list', 'route list table all')
    await third.machine.ip('rule delete from 127.20.0.0/16 table 7400')
    await until('the rule is back', async () => /from 127\.20\.0\.0\/16 lookup 7400/.test(await routing()))
    await third.borealis('down')
    assert.doesNotMatch(await routing(), /7400|10\.66\.3\./)
    third.home.environment.BOREALIS_ROUTING = 'none'
    await third.up()
    const { networkProblems } = await third.statusWhen('it has problems', (now) => now.networkProblems.length === 3)
    const commands = networkProblems.flatMap((problem) => /As root, run: (.*)/.exec(problem)?.[1]?.split('; ') ?? [])
    await third.machine.ip(...commands.map((command) => command.replace(/^ip /, '')))
    await third.statusWhen('it has none', (now) => now.networkProblems.length === 0)
    await seesClient(endpointOf('demo', 'writer'))
  })
})

// e2e: release, alone
/** VPCs and security groups between two hosts. All targets are servers of the test or of its region. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import { until } from '../../support/harness/waiting.ts'
import { HostsRegion, type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { eventually } from '../../support/hosts/outside-machine.ts'
import { checkOut, historyProblem } from '../../support/released-homes/released-code.ts'
import { CountingServer } from '../../support/security/counting-server.ts'
import { LOGIN, type PlacedCluster, query, Tenant, type Vpc } from '../../support/security/tenant.ts'
import { dblink, REFUSED } from '../security/engine-connections.ts'

type Server = Pick<PlacedCluster, 'host' | 'port'>

/** The last release without network isolation. */
const RELEASE = '747564c3'
// A host returns to that release.
process.env.BOREALIS_RECORD_FORMAT = '1'
const [API_PORT, FIXED_PORT, HEALTH_PORT, LISTEN_PORT] = [8201, 5440, 8008, 5439]
const Engine = 'aurora-postgresql'
const CONNECTED = /^connected$/

const becomes = (from: PlacedCluster, to: Server, outcome: RegExp) =>
  until(`${to.host}:${to.port} is ${outcome}`, async () => outcome.test(await dblink(from, to)), SETTLE_MS_MAX)

async function assertRefused(from: PlacedCluster, ...targets: readonly Server[]): Promise<void> {
  for (const to of targets) assert.match(await dblink(from, to), REFUSED, `${to.host}:${to.port}`)
}

describe('network isolation on two hosts', { skip: await hostsProblem() }, () => {
  let region: HostsRegion
  let visit: Disposable | undefined
  let tenant: Tenant
  let [first, second] = [] as unknown as readonly [RegionHost, RegionHost]
  /** `shop` and `demo` share a VPC, and `legacy` is in the default one. Only `demo` runs on the second host. */
  let [shop, demo, legacy] = [] as unknown as readonly [PlacedCluster, PlacedCluster, PlacedCluster]

  async function addInstance(cluster: string, instance: string, { machine }: RegionHost): Promise<Server> {
    const zone = (await first.home.status()).machines.find(({ name }) => name === machine.name)?.zone
    await tenant.rds.createDBInstance({
      DBClusterIdentifier: cluster,
      DBInstanceIdentifier: instance,
      DBInstanceClass: 'db.t3.micro',
      AvailabilityZone: `local-1${zone}`,
      Engine,
    })
    const find = async () =>
      (await first.home.status()).instances.find(({ name, state }) => name === instance && state === 'available')
    const found = await until(`${instance} is available`, find, SETTLE_MS_MAX)
    assert.equal(found.machine, machine.name)
    return { host: found.host, port: found.port }
  }

  async function create(name: string, host: RegionHost, vpc?: Vpc): Promise<PlacedCluster> {
    const [group, instance] = [await tenant.createEmptyGroup(vpc), `${name}-1`]
    await tenant.rds.createDBCluster({
      DBClusterIdentifier: name,
      MasterUsername: LOGIN.user,
      MasterUserPassword: LOGIN.password,
      DBSubnetGroupName: vpc?.id,
      VpcSecurityGroupIds: [group],
      Engine,
    })
    return { name, instance, group, ...(await addInstance(name, instance, host)) }
  }

  before(async () => {
    region = await HostsRegion.create(2)
    ;[first, second] = [region.host(1), region.host(2)]
    for (const [i, { machine }] of region.hosts.entries())
      await machine.ip(`address add fd66::${i + 1}/64 dev eth0 nodad`)
    Object.assign(second.home.environment, {
      BOREALIS_API: `[::]:${API_PORT}`,
      BOREALIS_EXTERNAL_RANGE: '10.66.2.0/24',
    })
    await first.up('--no-demo', '--copies', '1', '--listen', `0.0.0.0:${LISTEN_PORT}`)
    await first.borealis('failure-detection', 'shared')
    await second.join(await first.borealis('host', 'invite', '--address', first.machine.address))
    visit = first.machine.namespace.visit()
    tenant = await Tenant.first(first.home)
    const vpc = await tenant.createVpc()
    ;[shop, demo, legacy] = await Promise.all([
      create('shop', first, vpc),
      create('demo', second, vpc),
      create('legacy', first),
    ])
    await first.borealis('port', 'set', `${FIXED_PORT}`, 'demo', '--bind', 'all', '--health-port', `${HEALTH_PORT}`)
    await tenant.changeRule('Authorize', 'Egress', legacy.group, '0.0.0.0/0')
    await second.statusWhen('it is enforced', ({ networkIsolation }) => networkIsolation?.state === 'enforced')
  })
  afterEach((t) => {
    if (!t.passed) console.log(region.logs())
  })
  after(async () => {
    visit?.[Symbol.dispose]()
    await region?.[Symbol.asyncDispose]()
  })

  it('admits the members of a group on the other host, in one direction', async (t) => {
    await assertRefused(demo, shop)
    await tenant.changeRule('Authorize', 'Egress', demo.group, shop.group)
    await tenant.changeRule('Authorize', 'Ingress', shop.group, demo.group)
    await becomes(demo, shop, CONNECTED)
    await assertRefused(shop, demo)
    await tenant.changeRule('Revoke', 'Ingress', shop.group, demo.group)
    const startMs = performance.now()
    await becomes(demo, shop, REFUSED)
    t.diagnostic(`the change took ${Math.round(performance.now() - startMs)} ms`)
    await assert.rejects(second.borealis('network', 'check', 'demo', 'shop'), { stdout: /no inbound rule/ })
  })

  it('keeps another VPC out at every address of a cluster', async () => {
    await tenant.changeRule('Authorize', 'Egress', shop.group, demo.group)
    await tenant.changeRule('Authorize', 'Ingress', demo.group, '0.0.0.0/0')
    const { endpoints, external } = await second.home.status()
    const addresses = endpoints
      .filter(({ cluster }) => cluster === 'demo')
      .flatMap(({ dnsName, address }) => [dnsName, `::ffff:${address}`, `${external?.addresses[dnsName]}`])
    const ways = [
      ...addresses.map((host) => ({ host, port: demo.port })),
      ...['127.0.0.1', legacy.host, second.machine.address].map((host) => ({ host, port: FIXED_PORT })),
      { host: first.machine.address, port: LISTEN_PORT },
    ]
    for (const way of ways) await becomes(shop, way, CONNECTED)
    await assertRefused(legacy, ...ways)
    const wrapper = `CREATE EXTENSION postgres_fdw;
      CREATE SERVER demo FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '${demo.host}', dbname 'postgres');
      CREATE USER MAPPING FOR CURRENT_USER SERVER demo OPTIONS (user '${LOGIN.user}', password '${LOGIN.password}');
      IMPORT FOREIGN SCHEMA public FROM SERVER demo INTO public`
    await query(shop, wrapper)
    await assert.rejects(query(legacy, wrapper), REFUSED)
  })

  it("closes the region's ports and sockets on both hosts", async () => {
    const { address } = second.machine
    const internal = region.hosts.flatMap(({ machine }) =>
      [7400, 7401, 7402, HEALTH_PORT].map((port) => ({ host: machine.address, port })),
    )
    const api = [address, `::ffff:${address}`, 'fd66::2', '10.66.2.200'].map((host) => ({ host, port: API_PORT }))
    await assertRefused(legacy, ...internal, ...api, { host: '127.0.0.1', port: 8200 }, { host: '10.66.2.1', port: 53 })
    await assertRefused(demo, { host: demo.host, port: API_PORT })
    const socketOf = ({ home }: RegionHost, { instance, port }: PlacedCluster) => ({
      host: join(home.root, 'instances', instance, 'run'),
      port,
    })
    await assertRefused(legacy, socketOf(first, shop))
    assert.match(await dblink(demo, socketOf(second, demo), 'rdsadmin'), /Peer authentication failed|No such file/)
  })

  it("opens the other host's servers only to the default VPC, and hides their ports from others", async () => {
    await tenant.changeRule('Authorize', 'Egress', shop.group, '0.0.0.0/0')
    await first.borealis('network', 'mode')
    using server = await second.machine.namespace.inside(() => CountingServer.listen({ port: 0 }))
    const { port } = server
    const ways = [second.machine.address, 'fd66::2'].map((host) => ({ host, port }))
    await assertRefused(shop, ...ways, { host: second.machine.address, port: 1 })
    await assertRefused(demo, { host: '127.0.0.1', port }, { host: '::1', port })
    assert.equal(server.connections, 0)
    for (const way of ways) assert.match(await dblink(legacy, way), /server closed the connection/)
  })

  it('needs no rule for a reader or a failover, and applies to the new writer', async () => {
    const reader = { ...shop, ...(await addInstance('shop', 'shop-2', second)) }
    await query(shop, 'CREATE TABLE replicated ()')
    await eventually('the table arrives', () => query(reader, 'TABLE replicated'))
    await first.borealis('failover', 'shop')
    shop = { ...shop, host: (await first.home.writer('shop')).host }
    await becomes(shop, demo, CONNECTED)
    await assertRefused(shop, legacy)
    assert.doesNotMatch(first.home.logs() + second.home.logs(), /from instance shop-\d to (?:cluster shop|127\.20\.)/)
  })

  it('is incomplete with a host of an earlier version', { skip: historyProblem(RELEASE) }, async () => {
    // A host's network has no route to npm's registry.
    visit?.[Symbol.dispose]()
    using released = checkOut(RELEASE)
    visit = first.machine.namespace.visit()
    // That release has neither fixed ports nor presets.
    await first.borealis('port', 'remove', `${FIXED_PORT}`)
    await first.borealis('failure-detection', 'dedicated')
    await second.borealis('down')
    second.checkout = released.path
    await second.up()
    await first.statusWhen('it says so', ({ networkIsolation }) =>
      /host-2: .*upgrade it/.test(`${networkIsolation?.problems}`),
    )
    await becomes(legacy, { host: second.machine.address, port: 7400 }, REFUSED)
    await second.borealis('down')
  })
})

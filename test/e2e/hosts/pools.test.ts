// e2e: release, alone
/** DB proxies and write forwarding on three hosts, for their own clients and for a machine outside of the region. */
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { Ec2Client } from '../../support/api/ec2-client.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { until } from '../../support/harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX, THIS_CHECKOUT } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts } from '../../support/hosts/loaded-hosts.ts'
import { apiOf, eventually, resolveOn, useDnsServers } from '../../support/hosts/outside-machine.ts'
import { type Destination, POOLED_ENGINES, PooledCluster } from '../../support/pool/pooled-cluster.ts'
import { checkOut, historyProblem } from '../../support/released-homes/released-code.ts'

/** The last release without pools. */
const RELEASE = '747564c3'
// A host returns to that release.
process.env.BOREALIS_RECORD_FORMAT = '1'
const CLIENT_ADDRESS = { postgres: 'SELECT host(inet_client_addr())', mysql: "SELECT SUBSTRING_INDEX(USER(), '@', -1)" }
const TABLE = ['CREATE SCHEMA IF NOT EXISTS app', 'CREATE TABLE IF NOT EXISTS app.entries (id int PRIMARY KEY)']
const skip = historyProblem(RELEASE) || (await hostsProblem()) || (await mysqlProblem())

describe('pools on three hosts', { skip }, async () => {
  const region = await suiteHosts(4)
  const [first, second, third, outside] = [region.host(1), region.host(2), region.host(3), region.host(4)]
  const proxies = new Map<PooledCluster, Destination>()
  let lastId = 0

  /** Connects by name, as the programs of that machine do. */
  const runOn = async (
    { machine: from }: RegionHost,
    cluster: PooledCluster,
    to: Destination,
    ...statements: string[]
  ) => cluster.run({ ...to, address: await resolveOn(from, to.dnsName) }, { from }, ...statements)
  const insert = (): string => `INSERT INTO app.entries VALUES (${++lastId})`

  before(async () => {
    first.home.environment.BOREALIS_EXTERNAL_RANGE = '10.66.1.0/24'
    await useDnsServers(outside, ['10.66.1.1'])
    await first.up('--no-demo')
    await region.grow([second, third])
  })

  it('wait for a host with an earlier version, whose readers stay reachable', async () => {
    using released = checkOut(RELEASE)
    const restart = async (checkout: string): Promise<void> => {
      await third.borealis('down')
      third.checkout = checkout
      await third.up()
    }
    await restart(released.path)
    for (const engine of POOLED_ENGINES) {
      const cluster = new PooledCluster(second.home, engine, engine, await apiOf(second))
      await cluster.create(1)
      await eventually('the table exists', async () =>
        runOn(second, cluster, await cluster.endpoint('writer'), ...TABLE),
      )
      proxies.set(cluster, await cluster.createProxy(engine))
      await cluster.setForwarding(true)
      await cluster.pool(
        null,
        ({ problem, processes }) => processes.length === 2 && /^host-3: .*upgrade/.test(`${problem}`),
      )
      await eventually('it reads', async () => runOn(third, cluster, await cluster.endpoint('reader'), 'SELECT 1'))
    }
    await restart(THIS_CHECKOUT)
  })

  it('serve the clients of every host', async () => {
    assert.equal(proxies.size, POOLED_ENGINES.length)
    for (const [cluster, proxy] of proxies) {
      await cluster.untilAvailable()
      for (const name of [cluster.name, null])
        await cluster.pool(name, ({ state, processes }) => state === 'available' && processes.length === 3)
      for (const host of [first, second, third, outside]) {
        await runOn(host, cluster, proxy, insert())
        const statements = [...cluster.forwarding, insert(), 'SELECT max(id) FROM app.entries']
        assert.equal(await runOn(host, cluster, await cluster.endpoint('reader'), ...statements), `${lastId}`)
      }
    }
  })

  it("admit other machines by the proxy's security groups, and show servers their addresses", async () => {
    assert.equal(proxies.size, POOLED_ENGINES.length)
    for (const [cluster, proxy] of proxies) {
      const ec2 = new Ec2Client(cluster.api)
      const GroupId = await ec2.createGroup(cluster.name)
      const ask = () => runOn(outside, cluster, proxy, CLIENT_ADDRESS[cluster.engine])
      await cluster.rds.modifyDBProxy({ DBProxyName: cluster.name, SecurityGroups: [GroupId] })
      await eventually('it is refused', () => assert.rejects(ask()))
      await runOn(outside, cluster, await cluster.endpoint('writer'), 'SELECT 1')
      const ports = { IpProtocol: 'tcp', FromPort: `${proxy.port}`, ToPort: `${proxy.port}` }
      await ec2.call('AuthorizeSecurityGroupIngress', { GroupId, ...ports, CidrIp: `${outside.machine.address}/32` })
      assert.equal(await eventually('it is admitted', ask), outside.machine.address)
    }
  })

  it('keep idle clients when the active manager is lost, whose host later stops the pools that were deleted', async () => {
    assert.equal(proxies.size, POOLED_ENGINES.length)
    await using sessions = new AsyncDisposableStack()
    const connect = async ([cluster, proxy]: [PooledCluster, Destination]) =>
      sessions.use(await cluster.connect(proxy, { from: second.machine }))
    const idle = await Promise.all([...proxies].map(connect))
    const lost = region.host((await second.home.status()).machines.find(({ manager }) => manager === 'active')?.name)
    assert.equal(lost, first)
    lost.machine.freeze()
    // These requests use open connections to the frozen manager, and are retried after the takeover.
    await Promise.all(proxies.keys().map(({ rds }) => rds.describeDBProxies({})))
    await second.statusWhen('the writers are elsewhere', ({ instances }) =>
      instances.every(
        ({ role, state, machine }) => role === 'reader' || (state === 'available' && machine !== 'host-1'),
      ),
    )
    for (const session of idle) await session.value(insert())
    for (const { rds, name } of proxies.keys()) await rds.deleteDBProxy({ DBProxyName: name })
    lost.machine.thaw()
    await until(
      'only the pools of write forwarding run',
      () => lost.home.processes('pool-main.ts').length === 2,
      SETTLE_MS_MAX,
    )
  })
})

// e2e: if-time
/** Rules that name a group, for instances and proxies, and their explanation by commands and the console. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { after, before, describe, it } from 'node:test'
import { homeAt } from '../../../src/host/home/home.ts'
import { chromiumProblem, launchChromium } from '../../support/console/chromium.ts'
import { ConsoleTab } from '../../support/console/console-tab.ts'
import { setLook } from '../../support/console/console-views.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { type PlacedCluster, query, Tenant, type Vpc } from '../../support/security/tenant.ts'
import { conninfo, dblink, REFUSED } from './engine-connections.ts'

const noBrowser = await chromiumProblem()
const WAIT_MS_MAX = 60_000
const [CONNECTED, BLOCKED] = [/^connected$/, /do not let the proxy reach its cluster/]

const becomes = (from: PlacedCluster, to: PlacedCluster, outcome: RegExp) =>
  until(`the outcome is ${outcome}`, async () => outcome.test(await dblink(from, to)), WAIT_MS_MAX)

describe('security groups', () => {
  let home: RegionHome
  let tenant: Tenant
  let vpc: Vpc
  let [shop, reports, proxy] = [] as unknown as readonly [PlacedCluster, PlacedCluster, PlacedCluster]

  async function run(expected: number, ...args: readonly string[]): Promise<string> {
    const { status, output } = await home.borealis(...args)
    assert.equal(status, expected, output)
    return output
  }
  async function connectGroups(from: string, to: string): Promise<void> {
    await tenant.changeRule('Authorize', 'Egress', from, to)
    await tenant.changeRule('Authorize', 'Ingress', to, from)
  }

  before(async () => {
    home = await RegionHome.make(['--no-demo', '--copies', '1'])
    assert.doesNotMatch(await home.up(), /network isolation/)
    tenant = await Tenant.first(home)
    vpc = await tenant.createVpc()
    ;[shop, reports] = await Promise.all([tenant.createCluster('shop', vpc), tenant.createCluster('reports', vpc)])
    await query(reports, 'CREATE EXTENSION dblink')
  })
  after(() => home?.[Symbol.asyncDispose]())

  it('are enforced in a new home', async () => {
    assert.match(await run(0, 'status'), /^network isolation: enforced$/m)
    assert.match((await home.borealis('doctor')).output, /^ok +network isolation: enforced$/m)
  })

  it('admit a cluster while it is a member, also in point-in-time queries', async (t) => {
    const clients = await tenant.createEmptyGroup(vpc)
    const setGroups = (...VpcSecurityGroupIds: string[]) =>
      tenant.rds.modifyDBCluster({ DBClusterIdentifier: 'reports', VpcSecurityGroupIds })
    await connectGroups(clients, shop.group)
    assert.match(
      await run(1, 'network', 'check', 'reports', 'shop'),
      new RegExp(`no inbound rule of ${shop.group} .* from ${reports.group} or 10\\.0\\.`),
    )
    assert.match(await dblink(reports, shop), REFUSED)
    await run(0, 'network', 'check', vpc.subnet, 'shop-1', '--security-group', clients)
    await run(1, 'network', 'check', vpc.subnet, `[::ffff:${shop.host}]:${shop.port}`)
    await setGroups(reports.group, clients)
    await becomes(reports, shop, CONNECTED)
    const at = new Date().toISOString()
    await run(0, 'psql', 'reports', '--at', at, '-c', `SELECT dblink_connect('${conninfo(shop)}')`)
    await setGroups(reports.group)
    const startMs = performance.now()
    await becomes(reports, shop, REFUSED)
    t.diagnostic(`the change took ${Math.round(performance.now() - startMs)} ms`)
  })

  it('apply to a proxy as a target and as a source', async () => {
    assert.match(await run(1, 'proxy', 'create', 'shop'), /works once you add a rule: .*no outbound rule/)
    const group = await tenant.createEmptyGroup(vpc)
    await tenant.rds.modifyDBProxy({ DBProxyName: 'shop', SecurityGroups: [group] })
    const { address, port } = (await home.status()).pools?.[0]?.endpoints[0] ?? assert.fail()
    proxy = { ...shop, host: address, port, group }
    assert.match(await dblink(reports, proxy), REFUSED)
    await connectGroups(reports.group, group)
    await becomes(reports, proxy, BLOCKED)
    const { Targets = [] } = await tenant.rds.describeDBProxyTargets({ DBProxyName: 'shop' })
    assert.equal(Targets.at(-1)?.TargetHealth?.Reason, 'CONNECTION_FAILED')
    await run(1, 'network', 'check', 'proxy:shop', 'shop')
    await connectGroups(group, shop.group)
    await becomes(reports, proxy, CONNECTED)
    assert.match(await dblink(reports, shop), REFUSED)
    await run(1, 'network', 'check', 'reports', 'shop/shop-read-only')
  })

  it('are shown in the console', { skip: noBrowser }, async () => {
    await using browser = await launchChromium()
    const tab = await ConsoleTab.open(browser, /^http\S+/m.exec(await run(0, 'console'))?.[0] ?? '')
    await tab.sees('Create cluster')
    await tab.visit('clusters/shop/network')
    await tab.sees('enforced')
    const peers = tab.page.getByRole('group', { name: 'Clusters and proxies' })
    assert.match(await peers.innerText(), /shop\s*proxy\s+allowed.*reports\s*cluster\s+refused\s+no outbound rule/s)
    for (const width of [375, 1440]) {
      await setLook(tab, width, width < 1000 ? 'dark' : 'light')
      assert.deepEqual(await tab.findings(), [])
    }
    await tab.close()
  })

  it('are kept by copies', async (t) => {
    const networkOf = async (DBClusterIdentifier: string) => {
      const [cluster] = (await tenant.rds.describeDBClusters({ DBClusterIdentifier })).DBClusters ?? []
      return [cluster?.DBSubnetGroup, cluster?.VpcSecurityGroups?.map((each) => each.VpcSecurityGroupId)]
    }
    const keeps = (name: string, copy: () => Promise<unknown>, options = {}) =>
      t.test(name, options, async () => {
        await copy()
        const network = await networkOf(name)
        await home.deleteCluster(name)
        assert.deepEqual(network, [vpc.id, [shop.group]])
      })
    const restoreInConsole = async () => {
      await using browser = await launchChromium()
      const tab = await ConsoleTab.open(browser, /^http\S+/m.exec(await run(0, 'console'))?.[0] ?? '')
      await tab.sees('Create cluster')
      await tab.visit('clusters/shop/backups')
      await tab.button('Restore monday').click()
      await tab.field(/^Name/).fill('clicked')
      await tab.submit()
      await tab.completion('Restore as clicked')
      await tab.close()
    }
    await keeps('clone', () => run(0, 'cluster', 'branch', 'shop', 'clone'))
    await run(0, 'snapshot', 'create', 'shop', 'monday')
    await keeps('restored', () => run(0, 'snapshot', 'restore', 'monday', 'restored'))
    await keeps('clicked', restoreInConsole, { skip: noBrowser })

    await t.test('or replaced by a group without rules, if they were deleted', async () => {
      const gone = { DBClusterIdentifier: 'gone', Engine: 'aurora-postgresql', SnapshotIdentifier: 'monday' }
      const { id: DBSubnetGroupName } = await tenant.createVpc()
      await tenant.rds.restoreDBClusterFromSnapshot({ ...gone, DBSubnetGroupName })
      await run(0, 'instance', 'create', 'gone')
      await run(0, 'cluster', 'delete', 'gone', '--final-snapshot', 'last')
      await tenant.rds.deleteDBSubnetGroup({ DBSubnetGroupName })
      for (const command of [
        ['snapshot', 'restore', 'last', 'gone'],
        ['restore', 'gone', '--from', homeAt(home.root).backups],
      ]) {
        const output = await run(0, ...command)
        assert.match(await run(1, 'network', 'check', 'subnet-local-1a', 'gone'), /no inbound rule/)
        assert.match(output, /warning: the source's network does not exist here/)
        await home.deleteCluster('gone')
      }
    })
  })

  it('reject bad arguments', async () => {
    assert.match(await run(1, 'network', 'check', 'none', 'shop'), /no cluster, instance or proxy "none"/)
    assert.match(await run(2, 'network', 'check', 'shop', '127.0.0.1:65536'), /port/)
    assert.match(await run(2, 'network', 'check', 'shop', 'reports', '--security-group', 'x'), /need a subnet/)
    assert.match(await run(2, 'network', 'mode', 'on'), /enforce or log/)
  })

  it('are only logged in a home without the setting, until the operator enforces them', async () => {
    await tenant.changeRule('Revoke', 'Ingress', shop.group, proxy.group)
    await becomes(reports, proxy, BLOCKED)
    await home.down()
    {
      using database = new DatabaseSync(homeAt(home.root).control)
      database.exec('DROP TABLE network_mode')
    }
    assert.match(await home.up(), /network isolation: violations are only logged/)
    for (const target of [shop, proxy]) await becomes(reports, target, CONNECTED)
    assert.match(home.logs(), /would refuse a connection from instance reports-1 to cluster shop/)
    assert.match(home.logs(), /proxy shop: connections to cluster shop would be refused: no inbound rule/)
    assert.equal(await run(0, 'network', 'mode', 'enforce'), 'network isolation: enforced\n')
    assert.match(await dblink(reports, shop), REFUSED)
    await becomes(reports, proxy, BLOCKED)
  })
})

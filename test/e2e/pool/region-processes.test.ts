// e2e: always
/** The process of a DB proxy: its user, and its life through crashes, an upgrade, a CA rotation and `down`. */
import assert from 'node:assert/strict'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { homeAt } from '../../../src/host/home/home.ts'
import { until } from '../../support/harness/waiting.ts'
import { eventually } from '../../support/hosts/outside-machine.ts'
import { type Destination, PooledCluster } from '../../support/pool/pooled-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { foreignUser } from '../../support/security/foreign-user.ts'
import { socketProblems } from '../../support/security/security-page.ts'

const userOf = (pid: number | null): number =>
  Number(/^Uid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1])

describe('the process of a DB proxy', () => {
  let home: RegionHome
  let shop: PooledCluster
  let proxy: Destination

  const hostsFile = (): string => join(home.root, 'hosts')
  const pools = (): number[] => home.processes('pool-main.ts')
  /** Waits for a process that works. */
  async function poolPid(except?: number, name = 'front'): Promise<number> {
    const { processes } = await shop.pool(name, (now) => now.state === 'available' && now.processes[0]?.pid !== except)
    return processes[0]?.pid ?? assert.fail('no process')
  }
  async function killAgent(): Promise<void> {
    const { agentPid } = await home.status()
    process.kill(agentPid ?? assert.fail('no agent'), 'SIGKILL')
    await until('another agent runs', async () => ![null, agentPid].includes((await home.status()).agentPid))
  }
  async function killRegion(): Promise<void> {
    const { pid } = await home.status()
    process.kill(pid, 'SIGKILL')
    await until('the region has exited', () =>
      home.status().then(
        () => false,
        () => true,
      ),
    )
  }

  before(async () => {
    home = await RegionHome.make(['--no-demo', '--copies', '1'])
    writeFileSync(hostsFile(), '')
    home.environment.BOREALIS_HOSTS_FILE = hostsFile()
    await home.up()
    shop = await (await PooledCluster.in(home, 'shop', 'postgres')).create()
    assert.deepEqual(pools(), [])
    proxy = await shop.createProxy('front')
  })
  after(() => home?.[Symbol.asyncDispose]())

  it('has a name in the hosts file and in DNS, and only documented sockets', async () => {
    assert.match(proxy.dnsName, /^front\.proxy-\w{12}\.local-1\./)
    assert.match(readFileSync(hostsFile(), 'utf8'), new RegExp(`^${proxy.address}\\s+${proxy.dnsName}$`, 'm'))
    const resolver = new Resolver()
    resolver.setServers([(await home.status()).names.dns ?? assert.fail('no DNS server')])
    assert.deepEqual(await resolver.resolve4(proxy.dnsName), [proxy.address])
    assert.equal(await shop.whoIs(proxy), 'boss')
    assert.match(await shop.borealis('status'), /^front +shop +available /m)
    assert.deepEqual(await socketProblems(home, foreignUser()), [])
  })

  it("has a user of its own, lacks the agent's environment, and ends with its proxy", async () => {
    const other = await shop.createProxy('other')
    const pids = [await poolPid(), await poolPid(undefined, 'other'), (await home.writer('shop')).enginePid]
    if (process.getuid?.() === 0) assert.equal(new Set([0, ...pids.map(userOf)]).size, 4)
    assert.doesNotMatch(readFileSync(`/proc/${pids[0]}/environ`, 'utf8'), /BOREALIS_HOME/)
    await shop.rds.deleteDBProxy({ DBProxyName: 'other' })
    await until('it has exited', () => pools().length === 1)
    await until('its name is gone', () => !readFileSync(hostsFile(), 'utf8').includes(other.dnsName))
  })

  for (const signal of ['SIGKILL', 'SIGSTOP'] as const)
    it(`is replaced after ${signal}`, async () => {
      const pid = await poolPid()
      process.kill(pid, signal)
      await poolPid(pid)
      assert.equal(await shop.whoIs(proxy), 'boss')
    })

  it('keeps an open transaction while the agent and the region are replaced', async () => {
    const pid = await poolPid()
    await using session = await shop.connect(proxy)
    await session.value('BEGIN')
    const transaction = await session.value('SELECT txid_current()')
    await killAgent()
    assert.equal(await poolPid(), pid)
    await killRegion()
    assert.equal(await shop.whoIs(proxy), 'boss')
    await home.up()
    assert.equal(await poolPid(), pid)
    assert.equal(await session.value('SELECT txid_current()'), transaction)
  })

  it('is replaced if another version has started it', async () => {
    const pid = await poolPid()
    const { state } = homeAt(home.root)
    const list = JSON.parse(readFileSync(state, 'utf8'))
    for (const each of list.processes) if (each.kind === 'pool') each.version = '0.0.1'
    writeFileSync(state, JSON.stringify(list))
    await killAgent()
    assert.deepEqual([await poolPid(pid)], pools())
  })

  it('follows the rotation of the CA', async () => {
    await shop.borealis('certificate', 'create')
    await shop.borealis('certificate', 'use', 'rds-ca-ecc256-g2')
    await shop.borealis('certificate', 'delete', 'rds-ca-ecc256-g1')
    assert.equal(await eventually('a client verifies it', () => shop.whoIs(proxy)), 'boss')
  })

  it('ends with the region, and moves if its address is taken meanwhile', async () => {
    await home.down()
    assert.deepEqual(pools(), [])
    await using squatter = createServer().listen(proxy.port, proxy.address ?? '')
    await once(squatter, 'listening')
    await home.up()
    const [moved = proxy] = (await shop.pool('front')).endpoints
    assert.notEqual(moved.address, proxy.address)
    assert.equal(await shop.whoIs(moved), 'boss')
  })

  it('is stopped by `down` after a crash of the region', async () => {
    await killRegion()
    await home.down()
    assert.deepEqual(pools(), [])
  })
})

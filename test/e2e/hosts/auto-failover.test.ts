// e2e: release, alone
/** Automatic failover of a primary in a region of three hosts. Its secondary and its witness are two more machines. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { pause, until } from '../../support/harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, LoadedHosts, writerOf } from '../../support/hosts/loaded-hosts.ts'

/** Longer than the default lease. */
const OUTLAST_MS = 25_000

/** The inviting region must have its addresses already. */
async function pair(inviting: RegionHost, joining: RegionHost, ...options: readonly string[]): Promise<void> {
  const token = await inviting.borealis('region', 'invite', ...options)
  await joining.borealis('region', 'join', token, '--address', joining.machine.address, ...options)
}

const untilProtected = (host: RegionHost) =>
  host.statusWhen(
    'automatic failover has no problem',
    ({ globalClusters }) => globalClusters?.[0]?.autoFailover?.problem === null,
  )

describe('a primary on several hosts with automatic failover', { skip: await hostsProblem() }, () => {
  const hosts = new LoadedHosts(5)
  const west = () => hosts.region.host(4)

  it('gets a witness that is paired only as such', async () => {
    const [first, witness] = [hosts.region.host(1), hosts.region.host(5)]
    await hosts.grow(3)
    for (const [i, host] of [west(), witness].entries()) {
      host.home.environment.BOREALIS_REGION = `local-${i + 2}`
      await host.up('--no-demo', '--copies', '1')
    }
    await pair(first, west())
    for (const host of [first, west()]) await pair(host, witness, '--witness')
    await first.borealis('global', 'create', 'world', 'demo')
    await west().borealis('global', 'add', 'world', 'standby')
    await first.borealis('global', 'modify', 'world', '--witness', 'local-3', '--auto-failover')
    await untilProtected(west())
  })

  it('keeps its writer when the host of the active manager is lost', async () => {
    const { machines } = await hosts.complete()
    const lost = hosts.region.host(machines.find(({ manager }) => manager === 'active')?.name)
    if ((await hosts.writerHost()) === lost) await lost.borealis('failover', 'demo')
    const { enginePid, machine } = writerOf(await hosts.complete())
    assert.notEqual(machine, lost.machine.name)
    await lost.machine.powerOff()
    hosts.members = hosts.othersThan(lost)
    await pause(OUTLAST_MS)
    const status = await untilProtected(hosts.members[0]!)
    assert.deepEqual([status.globalClusters?.[0]?.term, writerOf(status).enginePid], [1, enginePid])
    await hosts.ledger.progress(...hosts.members)
    await hosts.ledger.check(hosts.members[0]!)
  })

  it('has stopped writing when the secondary takes over', async () => {
    const writes = (host: RegionHost, cluster: string): Promise<boolean> =>
      host.borealis('psql', cluster, '-c', 'DELETE FROM hosts.ledger WHERE id = 0').then(
        () => true,
        () => false,
      )
    await untilProtected(west())
    await hosts.region.network.cut(...hosts.members.map(({ machine }) => machine))
    await west().statusWhen('it has the next term', ({ globalClusters }) => globalClusters?.[0]?.term === 2)
    assert.equal(writerOf(await hosts.members[0]!.home.status()).enginePid, null)
    await until('the new primary writes', () => writes(west(), 'standby'), SETTLE_MS_MAX)
    // Its supervisor still uses the mount, and would hang in that call if it were killed together with its file server.
    await west().borealis('down')
  })
})

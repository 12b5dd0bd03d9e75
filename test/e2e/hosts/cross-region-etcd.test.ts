// e2e: release, alone
/** The witness of a global cluster grows to three hosts, and loses some. The other two regions are a machine each. */
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { homeAt } from '../../../src/host/home/home.ts'
import { storedMembers } from '../../../src/host/peers/cross-region-folder.ts'
import { figuresOf } from '../../../src/region/cross-region/etcd-status.ts'
import { until } from '../../support/harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts } from '../../support/hosts/loaded-hosts.ts'

const membersOn = ({ home }: RegionHost): string[] => storedMembers(homeAt(home.root))

/** @returns the name of the host with the region's member */
async function untilVoting(asked: RegionHost, count: number, notOn?: RegionHost) {
  const { crossRegionEtcd = [] } = await asked.statusWhen(`${count} members vote`, ({ crossRegionEtcd: all = [] }) =>
    all.some((each) => figuresOf(each).voting === count && each.host !== null && each.host !== notOn?.machine.name),
  )
  return crossRegionEtcd[0]?.host
}

describe('a cross-region etcd with a voter of several hosts', { skip: await hostsProblem() }, async () => {
  const machines = await suiteHosts(5)
  const host = (number: number) => machines.host(number)

  before(async () => {
    const regions = [host(4), host(5), host(1)] as const
    const [east, west, witness] = regions
    for (const [index, { home }] of regions.entries()) home.environment.BOREALIS_REGION = `local-${index + 1}`
    await Promise.all([east.up('--copies', '1'), west.up('--no-demo', '--copies', '1'), witness.up('--no-demo')])
    for (const [index, inviting] of regions.entries())
      for (const joining of regions.slice(index + 1)) {
        const token = await inviting.borealis('region', 'invite', '--address', inviting.machine.address)
        await joining.borealis('region', 'join', token, '--address', joining.machine.address)
      }
    await witness.borealis('failure-detection', 'shared')
    await east.borealis('global', 'create', 'world', 'demo')
    await west.borealis('global', 'add', 'world', 'standby')
    await east.borealis('global', 'modify', 'world', '--witness', 'local-3', '--auto-failover')
  })

  it('keeps its member when the region grows, and reaches it from another manager', async () => {
    const before = membersOn(host(1))
    // Without this region, the quorum needs the very same member.
    await host(5).machine.powerOff()
    await machines.grow([host(2), host(3)])
    await host(1).borealis('down')
    await untilVoting(host(2), 0)
    await host(1).up()
    assert.equal(await untilVoting(host(2), 2), 'host-1')
    assert.deepEqual(membersOn(host(1)), before)
    assert.match(
      await host(2).borealis('region', 'list'),
      /local-2 unreachable.*used by global cluster world\n.*cannot lose/,
    )
    await assert.rejects(host(2).borealis('region', 'replace', 'local-2', 'local-1'), /local-1 is a voter already/)
    await assert.rejects(host(2).borealis('region', 'remove', 'local-2'), /votes in the cross-region etcd/)
    await host(5).machine.powerOn()
    await host(5).up()
    await untilVoting(host(2), 3)
  })

  it('replaces the member of a lost host, which deletes it when it is back', async () => {
    await host(1).machine.powerOff()
    await untilVoting(host(2), 3, host(1))
    await host(1).machine.powerOn()
    await host(1).up()
    await until('the old member is deleted', () => membersOn(host(1)).length === 0, SETTLE_MS_MAX)
  })

  it('moves the member of a host that is drained', async () => {
    const drained = machines.host(await untilVoting(host(1), 3))
    await host(1).borealis('host', 'drain', drained.machine.name)
    await untilVoting(host(1), 3, drained)
  })
})

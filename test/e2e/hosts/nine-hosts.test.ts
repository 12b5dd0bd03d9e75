// e2e: release, alone
/** Nine hosts in three zones lose a zone and one more host under load, as Aurora's paper demands of six copies. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { hostsProblem, LoadedHosts, writerOf } from '../../support/hosts/loaded-hosts.ts'

describe('nine hosts', { skip: await hostsProblem() }, () => {
  const hosts = new LoadedHosts(9, ['--readers', '2'])

  it('have three managers, one in each zone', async () => {
    const { machines } = await hosts.grow(9)
    assert.equal(machines.map(({ zone }) => zone).join(''), 'abcabcabc')
    assert.deepEqual(
      machines.flatMap(({ zone, manager }) => (manager === null ? [] : [zone])),
      ['a', 'b', 'c'],
    )
    await hosts.recovers()
  })

  it('lose the zone of the writer and one more host, and rebuild copies until they can write again', async () => {
    const status = await hosts.complete()
    const { zone } = status.machines.find(({ name }) => name === writerOf(status).machine)!
    // A second manager would cost etcd its quorum.
    const further = status.machines.find((each) => each.zone !== zone && each.manager === null)!
    const lost = [...status.machines.filter((each) => each.zone === zone), further].map(({ name }) =>
      hosts.region.host(name),
    )
    await Promise.all(lost.map(({ machine }) => machine.powerOff()))
    await hosts.survives(...lost)
    await hosts.ledger.check(hosts.othersThan(...lost)[0]!)
    for (const host of lost) {
      await host.machine.powerOn()
      await host.up()
    }
    await hosts.recovers()
    await hosts.region.host(1).borealis('volume', 'check', 'demo')
  })
})

// e2e: if-time, alone
/** A reader that is promoted in place waits for the previous writer's lease, and then holds one itself. */
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { hostsProblem, LoadedHosts, writerOf } from '../../support/hosts/loaded-hosts.ts'

describe('promotion in place on three hosts', { skip: await hostsProblem() }, () => {
  const hosts = new LoadedHosts(3)
  before(async () => {
    const first = hosts.region.host(1)
    await hosts.grow(3)
    await first.statusWhen('the reader has moved', ({ instances }) => instances[1]?.machine === 'host-2')
  })

  for (const writer of ['a writer', 'a promoted writer'])
    it(`replaces ${writer} that is cut off, although its own clients still reach it`, async () => {
      const reader = (await hosts.complete()).instances.find(({ role }) => role === 'reader')
      const lost = await hosts.writerHost()
      await hosts.region.network.cut(lost.machine)
      await hosts.survives(lost)
      await hosts.region.network.heal()
      await hosts.recovers()
      assert.equal(writerOf(await hosts.complete()).enginePid, reader?.enginePid)
    })
})

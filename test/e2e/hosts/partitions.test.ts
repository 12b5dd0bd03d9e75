// e2e: release, alone
/** Hosts that are cut off or suspended never lose a row, and never show an earlier state (docs/operate/several-hosts.md). */
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { pause } from '../../support/harness/waiting.ts'
import { hostsProblem, LoadedHosts } from '../../support/hosts/loaded-hosts.ts'

const FROZEN_MS = 60_000
const AWAKE_MS_MAX = 1000

for (const engine of ['postgres', 'mysql']) {
  const skip = (await hostsProblem()) || (engine === 'mysql' && ((await mysqlProblem()) ?? false))
  describe(`three hosts with ${engine}`, { skip }, () => {
    const hosts = new LoadedHosts(3, ['--engine', engine, '--readers', '1'])
    before(async () => {
      await hosts.grow(3)
      await hosts.region
        .host(1)
        .statusWhen('the reader has moved', ({ instances }) => instances[1]?.machine === 'host-2')
    })

    it('fence a writer that is cut off, although its own clients still reach it', async () => {
      const lost = await hosts.writerHost()
      await hosts.region.network.cut(lost.machine)
      await hosts.survives(lost)
      await hosts.region.network.heal()
      await hosts.recovers()
    })

    for (const direction of ['send', 'receive'])
      it(`fence a writer that can only ${direction}`, async () => {
        const lost = await hosts.writerHost()
        const [one, others] = [[lost.machine], hosts.othersThan(lost).map(({ machine }) => machine)]
        await (direction === 'send'
          ? hosts.region.network.cutOneWay(others, one)
          : hosts.region.network.cutOneWay(one, others))
        await hosts.survives(lost)
        await hosts.region.network.heal()
        await hosts.recovers()
      })

    it('continue when a host is suspended for a minute, whose writer answers for less than a second after waking', async () => {
      const lost = await hosts.writerHost()
      lost.machine.freeze()
      await hosts.region.network.cut(lost.machine)
      await Promise.all([hosts.survives(lost), pause(FROZEN_MS)])
      const wokenMs = Date.now()
      lost.machine.thaw()
      await hosts.region.network.heal()
      await hosts.complete()
      const stale = hosts.ledger.staleReads.splice(0)
      assert.deepEqual(
        stale.filter(({ client, atMs }) => client !== lost.machine.name || atMs - wokenMs > AWAKE_MS_MAX),
        [],
      )
      await hosts.recovers()
    })

    it('keep their writer and reader while etcd has no quorum', async () => {
      const enginesOf = ({ instances }: RegionStatus) => instances.map(({ enginePid }) => enginePid)
      const engines = enginesOf(await hosts.complete())
      const members = [1, 2].map((number) => hosts.region.host(number).home.processes('--initial-cluster-state')[0]!)
      for (const pid of members) process.kill(pid, 'SIGSTOP')
      await pause(5000)
      await assert.rejects(
        hosts.region.host(3).borealis('host', 'list'),
        /unreachable.*no manager of the region responds/s,
      )
      await hosts.ledger.progress(...hosts.members)
      for (const pid of members) process.kill(pid, 'SIGCONT')
      assert.deepEqual(enginesOf(await hosts.complete()), engines)
      await hosts.recovers()
    })
  })
}

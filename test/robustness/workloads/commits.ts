/** Clients on every host lose no commit, and never see an earlier state (docs/operate/several-hosts.md). */
import assert from 'node:assert/strict'
import { type HostsLedger, startLedger } from '../../support/hosts/hosts-ledger.ts'
import { writerOf } from '../../support/hosts/loaded-hosts.ts'
import type { HostsWorkload } from '../topologies/three-hosts.ts'

/** The writer of a host that was suspended can respond for this long after it wakes. */
const AWAKE_MS_MAX = 1000

export const commits: HostsWorkload = (topology, resources) => {
  const { hosts } = topology
  let ledger: HostsLedger
  return {
    async start() {
      ledger = resources.use(await startLedger(hosts[0]))
    },
    grown: () => ledger.runOn(...hosts.slice(1)).progress(...hosts),
    async across(inject, test) {
      ledger.longestGapMs = 0
      const { lost, wakes, heal } = await inject()
      await ledger.progress(...topology.othersThan(lost))
      await heal()
      await ledger.progress(...hosts)
      test.diagnostic(`longest time without a commit: ${ledger.longestGapMs} ms`)
      if (wakes !== undefined) {
        const fencedMs = (await wakes) + AWAKE_MS_MAX
        const stale = ledger.staleReads.splice(0).filter(({ client, atMs }) => client !== `${lost}` || atMs > fencedMs)
        assert.deepEqual(stale, [])
      }
      await ledger.check(hosts[2])
    },
    finish: () => hosts[2].borealis('volume', 'check', 'demo'),
    history: () => ledger,
  }
}

/** A PostgreSQL reader takes over from a lost writer without a restart. If no host is lost, no engine restarts. */
export const promotionInPlace: HostsWorkload = (topology) => ({
  async across(inject) {
    const before = (await topology.recovered()).instances
    const { lost, heal } = await inject()
    await heal()
    const after = await topology.recovered()
    const enginesOf = (instances: typeof before) => instances.map(({ enginePid }) => enginePid)
    if (lost === undefined) assert.deepEqual(enginesOf(after.instances), enginesOf(before))
    else if (topology.engine === 'postgres')
      assert.equal(writerOf(after).enginePid, before.find(({ role }) => role === 'reader')?.enginePid)
  },
})

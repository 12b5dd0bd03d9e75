// e2e: release, alone
/** Three regions of a release that replicated DSQL's journal with its own Raft are upgraded one by one, while clients write in both peers. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { otherPeer, PATIENCE_MS, PEERS, PeeredDsql, WITNESS } from '../../support/dsql/peered-dsql.ts'
import { type RegionName, ThreeRegions } from '../../support/global/three-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { checkOut, historyProblem } from '../../support/released-homes/released-code.ts'

const RELEASE = '747564c3'
const ROUND_TRIP_MS = 20
const skip = historyProblem(RELEASE)

/** After `kill`, the instances of the release keep running. */
const UPGRADES = [
  { order: ['leader', 'follower', 'witness'], stop: 'kill' },
  { order: ['follower', 'witness', 'leader'], stop: 'down' },
  { order: ['witness', 'leader', 'follower'], stop: 'down' },
] as const

/** The instances that the release has left must keep running. */
async function assertRefusedWithoutEtcd(home: RegionHome): Promise<void> {
  const before = home.processes('instance-main.')
  const { status, output } = await home.borealisThrough(['env', 'BOREALIS_ETCD=/missing'], 'up', '--detach')
  assert.equal(status, 1)
  assert.match(output, /cannot be upgraded, as its multi-region DSQL clusters need etcd/)
  assert.deepEqual(home.processes('instance-main.'), before)
}

for (const { order, stop } of UPGRADES)
  it(`a DSQL cluster of ${RELEASE} keeps its commits when upgraded in the order ${order.join(', ')}`, {
    skip,
  }, async (test) => {
    using released = checkOut(RELEASE)
    await using regions = await ThreeRegions.start(['--no-demo', '--copies', '1'], ROUND_TRIP_MS, () => ({
      TEST_CHECKOUT: released.path,
    }))
    const upgrade = async (name: RegionName): Promise<void> => {
      if (stop === 'kill') regions.kill(name)
      else await regions.home(name).down()
      regions.home(name).environment.TEST_CHECKOUT = undefined
      await assertRefusedWithoutEtcd(regions.home(name))
      await regions.up(name)
    }
    const witnessedCopies = async () => (await regions.home(WITNESS).status()).dsqlWitnesses?.length ?? 0

    await regions.explaining(async () => {
      const dsql = await PeeredDsql.start(regions)
      const leader = await dsql.leader()
      const names = { leader, follower: otherPeer(leader), witness: WITNESS } as const
      assert.equal(await witnessedCopies(), 1)
      await dsql.underLoad(async () => {
        const [first, ...others] = order
        await upgrade(names[first])
        // The copy of the first region lacks these commits.
        await dsql.load.progress(
          10,
          PATIENCE_MS,
          PEERS.filter((peer) => peer !== names[first]),
        )
        for (const role of others) await upgrade(names[role])
        test.diagnostic(`both peers committed ${await dsql.secondsUntilCommit(PEERS)} s after the last upgrade`)
      })
      assert.match(PEERS.map((peer) => regions.home(peer).logs()).join(), /importing [1-9]\d* entries/)
      await until('the witness has deleted its readable copy', async () => (await witnessedCopies()) === 0, PATIENCE_MS)
      await dsql.underLoad(async () => {
        const lost = await dsql.leader()
        regions.kill(lost)
        test.diagnostic(
          `the other peer committed ${await dsql.secondsUntilCommit([otherPeer(lost)])} s after the leader's loss`,
        )
        await regions.up(lost)
      })
    })
  })

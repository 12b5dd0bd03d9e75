import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Lsn, lsn } from '../../../src/protocol/lsn.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { hasCode, openNew, put, writeDurably } from '../../support/storage/blocks.ts'
import { LocalFleet } from '../../support/storage/local-fleet.ts'

/** Writes until all nodes but `keeper` have deleted the log behind `at`. The keeper is a tail, and is killed before. */
async function loseLogBehind(fleet: LocalFleet, writer: VolumeWriter, at: Lsn, keeper: string): Promise<void> {
  fleet.node(keeper).kill()
  const others = [...fleet.nodes.values()].filter(({ name }) => name !== keeper)
  let value = 0
  await fleet.until('the log is deleted', async () => {
    for (let i = 0; i < 10; i++) await writeDurably(writer, put(1, ++value % 256), put(2, value % 256))
    return others.every(({ node }) => node.table.of(writer.volume.volume).every(({ log }) => log.from > at))
  })
}

describe('log that the reachable members have deleted', () => {
  const start = async () => {
    const fleet = await LocalFleet.start({
      node: { logFileBytes: 32_768, logRetainBytes: 1, logReplayBytes: 32_768, flushBytes: 8_192, gossipMs: 50 },
    })
    const writer = await openNew(fleet)
    // The second write tells the nodes durably that the first one is durable.
    await writeDurably(writer, put(1, 1))
    const at = await writeDurably(writer, put(1, 2))
    await fleet.announced()
    const [group] = writer.replication.groups.values()
    const keeper = group?.config.members.find(({ kind }) => kind === 'tail')?.address ?? ''
    await loseLogBehind(fleet, writer, at, keeper)
    return { fleet, keeper, log: fleet.client().volumes.log(writer.volume.volume, lsn(0)) }
  }

  it('is read from a member that returns soon', async () => {
    const { fleet, keeper, log } = await start()
    using _ = fleet
    await assert.rejects(log.read(), hasCode('TimedOut'))
    await fleet.pass(5_000)
    await assert.rejects(log.read(), hasCode('TimedOut'))
    // It would delete the log too, as soon as it hears from its peers.
    fleet.drop = ({ from, to }) => from === keeper && fleet.nodes.has(to)
    fleet.node(keeper).start()
    assert.ok((await log.read()).length > 0)
  })

  it('counts as lost when the other members stay away, so that a backup can begin again', async () => {
    const { fleet, log } = await start()
    using _ = fleet
    await assert.rejects(log.read(), hasCode('TimedOut'))
    await fleet.pass(10_000)
    await assert.rejects(log.read(), hasCode('LogCollected'))
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { blockNumber, type Lsn } from '../../../src/protocol/lsn.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { openNew, put, valueIn, writeDurably } from '../../support/storage/blocks.ts'
import { LocalFleet, SMALL, SMALL_NODE } from '../../support/storage/local-fleet.ts'

const leaveFree = (fleet: LocalFleet, bytes: number): void => {
  for (const { disk } of fleet.nodes.values()) disk.capacityBytes += bytes - disk.freeBytes()
}

/** Writes about 250 bytes of log for each block. */
async function writeMuch(writer: VolumeWriter, blocks: number): Promise<Lsn> {
  for (let value = 1; value <= blocks; value++) {
    const bytes = new Uint8Array(SMALL.blockBytes).map((_, i) => value + i * value)
    await writer.write([{ block: blockNumber(value % 64), bytes }])
    if (value % 50 === 0) await writer.sync()
  }
  return writer.sync()
}

describe('a disk that is almost full', () => {
  it('has a space level, which each node reports', async () => {
    using fleet = await LocalFleet.start()
    const { dependencies: context } = fleet.client()
    const [{ name } = { name: '' }] = [...fleet.nodes.values()]
    const level = async (): Promise<string> => (await context.client.call(name, 'space', {})).value.level
    const { lowBytes, scarceBytes, growthReserveBytes, reserveBytes } = SMALL_NODE
    assert.equal(await level(), 'ample')
    for (const [bytes, expected] of [
      [lowBytes, 'low'],
      [scarceBytes, 'scarce'],
      [growthReserveBytes, 'no-growth'],
      [reserveBytes, 'full'],
    ] as const) {
      leaveFree(fleet, bytes - 1)
      await fleet.pass(200)
      assert.equal(await level(), expected)
    }
    leaveFree(fleet, 2 * lowBytes)
    await fleet.pass(200)
    assert.equal(await level(), 'ample')
  })

  it('regains the log that was kept for peers that may fall behind', async () => {
    using fleet = await LocalFleet.start({ node: { logFileBytes: 64 * 1024, logReplayBytes: 64 * 1024 } })
    const writer = await openNew(fleet, fleet.client())
    await writeMuch(writer, 10_000)
    await fleet.flushed()
    const logBytes = (): number[] => [...fleet.nodes.values()].map(({ node }) => node.logBytes)
    assert.ok(Math.min(...logBytes()) >= SMALL_NODE.logRetainBytes, `${logBytes()}`)
    await fleet.until('the log is short', () => {
      // A node stops as soon as it has regained enough space.
      leaveFree(fleet, SMALL_NODE.scarceBytes - 1)
      return Math.max(...logBytes()) <= 3 * 64 * 1024
    })
    await writeDurably(writer, put(1, 1))
    assert.equal(await valueIn(writer, 1), 1)
  })

  it('keeps a reserve, with which a volume can be opened and recovered', async () => {
    using fleet = await LocalFleet.start()
    const first = await openNew(fleet, fleet.client())
    await writeDurably(first, put(1, 1))
    await fleet.announced()
    leaveFree(fleet, SMALL_NODE.reserveBytes - 1)
    await fleet.pass(500)
    // The part of the reserve that the writer may use is soon exhausted.
    void writeMuch(first, 1_000).catch(() => {})
    await fleet.pass(5_000)
    assert.ok(first.unackedBytes > 0, 'writes wait')
    const second = await fleet.client().volumes.open(first.volume.volume)
    await writeDurably(second, put(3, 3))
    assert.equal(await valueIn(second, 3), 3)
  })
})

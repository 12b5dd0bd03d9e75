import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { LocalFleet, SMALL } from '../../../test/support/storage/local-fleet.ts'
import { blockNumber } from '../../protocol/lsn.ts'
import { MergingDevice } from './merging-device.ts'

const change = (block: number, value: number) => ({
  block: blockNumber(block),
  bytes: new Uint8Array(SMALL.blockBytes).fill(value),
})
const firstByte = (bytes: Uint8Array) => bytes[0]

/** A new writer, whose first two blocks are stored but not cached. `endPause` lets the device's time pass. */
async function start(fleet: LocalFleet) {
  const { volumes } = fleet.client()
  const volume = await volumes.create(SMALL)
  const first = await volumes.open(volume)
  await first.write([change(0, 1), change(1, 1)])
  await first.sync()
  first.close()
  const writer = await volumes.open(volume)
  const paused = Promise.withResolvers<void>()
  const endPause = () => {
    paused.resolve()
    return nextTurn()
  }
  return { volume, writer, endPause, device: new MergingDevice(writer, () => paused.promise) }
}

describe('held blocks', () => {
  it('are read, also by a read that began before', async () => {
    using fleet = await LocalFleet.start()
    const { device } = await start(fleet)
    const earlier = device.readInPlace(blockNumber(0), firstByte)
    assert.ok(earlier instanceof Promise)
    device.appendMergeable([change(0, 2)])
    const run: unknown[] = []
    await device.readRun(blockNumber(0), 2, (bytes, i) => {
      run[i] = bytes[0]
    })
    assert.deepEqual([await earlier, device.readInPlace(blockNumber(0), firstByte), run], [2, 2, [2, 1]])
  })

  it('reach the writer after a pause, without a sync', async () => {
    using fleet = await LocalFleet.start()
    const { device, writer, endPause } = await start(fleet)
    for (const value of [2, 3]) device.appendMergeable([change(0, value)])
    assert.equal(await writer.readInPlace(blockNumber(0), firstByte), 1)
    await endPause()
    assert.equal(await writer.readInPlace(blockNumber(0), firstByte), 3)
  })

  it('are durable after a sync, however many they are', async () => {
    using fleet = await LocalFleet.start()
    const { device, volume } = await start(fleet)
    for (let block = 0; block < 50; block++) await device.appendMergeable([change(block, 10 + block)])
    await device.sync()
    const next = await fleet.client().volumes.open(volume)
    for (let block = 0; block < 50; block++)
      assert.equal(await next.readInPlace(blockNumber(block), firstByte), 10 + block)
  })

  it('let a sync fail when the writer has ended meanwhile', async () => {
    using fleet = await LocalFleet.start()
    const { device, writer, endPause } = await start(fleet)
    device.appendMergeable([change(0, 2)])
    writer.close()
    await endPause()
    await assert.rejects(device.sync(), { code: 'Closed' })
  })
})

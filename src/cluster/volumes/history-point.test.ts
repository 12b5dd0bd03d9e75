import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { openNew, put, valueIn, writeDurably } from '../../../test/support/storage/blocks.ts'
import { LocalFleet } from '../../../test/support/storage/local-fleet.ts'
import { MessageType } from '../../protocol/message.ts'
import { openHistoryView } from './history-point.ts'

describe('the current state of a cluster', () => {
  it('contains all acknowledged changes, although the nodes learn of the last ones late', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const writer = await openNew(fleet)
    await writeDurably(writer, put(1, 1))
    await fleet.announced()
    let lost = 0
    fleet.drop = ({ type }) => type === MessageType.VDL && lost++ < 40
    await writeDurably(writer, put(1, 2))
    const view = await openHistoryView(volumes, { name: 'demo', volume: writer.volume.volume }, undefined)
    assert.equal(await valueIn(view, 1), 2)
  })

  it('is what the nodes know when there is no writer', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const writer = await openNew(fleet)
    await writeDurably(writer, put(1, 1))
    await fleet.announced()
    fleet.drop = ({ type }) => type === MessageType.VDL
    await writeDurably(writer, put(1, 2))
    writer.close()
    const view = await openHistoryView(volumes, { name: 'demo', volume: writer.volume.volume }, undefined)
    assert.equal(await valueIn(view, 1), 1)
  })
})

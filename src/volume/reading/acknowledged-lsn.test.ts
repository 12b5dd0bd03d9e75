import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { hasCode, openNew, put, writeDurably } from '../../../test/support/storage/blocks.ts'
import { LocalFleet } from '../../../test/support/storage/local-fleet.ts'
import { MessageType } from '../../protocol/message.ts'

describe('the acknowledged head of a volume', () => {
  it('includes the last acknowledged change in every group, although nodes are down and know an older durable point', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    await writeDurably(writer, put(1, 1), put(70, 1))
    await fleet.announced()
    for (const node of fleet.zone('c')) node.kill()
    for (const block of [1, 70]) {
      let lost = 0
      fleet.drop = ({ type }) => type === MessageType.VDL && lost++ < 40
      const acknowledged = await writeDurably(writer, put(block, 2))
      assert.ok((await client.volumes.acknowledgedHead(writer.volume.volume)) >= acknowledged)
    }
  })

  it('is unknown when the writer has ended before it has told the nodes', async () => {
    using fleet = await LocalFleet.start()
    const client = fleet.client()
    const writer = await openNew(fleet, client)
    fleet.drop = ({ type }) => type === MessageType.VDL
    await writeDurably(writer, put(1, 1))
    writer.close()
    await assert.rejects(client.volumes.acknowledgedHead(writer.volume.volume), hasCode('ReadPointAhead'))
  })
})

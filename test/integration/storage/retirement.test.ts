import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { hasCode, openNew, put, valueIn, writeDurably } from '../../support/storage/blocks.ts'
import { LocalFleet } from '../../support/storage/local-fleet.ts'

describe('a retired volume', () => {
  it('has no writer any more, not even one that opens it later, and can be retired again', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const { volume: id } = writer.volume
    const at = await writeDurably(writer, put(1, 1))
    const { volumes } = fleet.client()
    assert.equal(await volumes.retire(id), at)
    await assert.rejects(writeDurably(writer, put(1, 2)), hasCode('Fenced'))
    await assert.rejects(volumes.open(id), hasCode('Fenced'))
    assert.equal(await volumes.retire(id), at)
    assert.equal((await volumes.get(id)).stage, 'retired')
  })

  it('shows all that was acknowledged, in views and branches, also after all nodes were killed', async () => {
    using fleet = await LocalFleet.start()
    const writer = await openNew(fleet)
    const { volume: id } = writer.volume
    await writeDurably(writer, put(1, 1))
    await writeDurably(writer, put(1, 2))
    await fleet.client().volumes.retire(id)
    for (const name of fleet.nodes.keys()) fleet.node(name).kill()
    for (const name of fleet.nodes.keys()) fleet.node(name).start()
    await fleet.pass(1000)
    const { volumes } = fleet.client()
    assert.equal(await valueIn(await volumes.view(id), 1), 2)
    const branch = await volumes.open(await volumes.branch(id))
    assert.equal(await valueIn(branch, 1), 2)
    await writeDurably(branch, put(1, 3))
    await volumes.detach(branch.volume.volume)
    await volumes.delete(id)
    assert.equal(await valueIn(branch, 1), 3)
  })
})

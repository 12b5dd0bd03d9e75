import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { until } from '../../../test/support/harness/waiting.ts'
import { put, writeDurably } from '../../../test/support/storage/blocks.ts'
import { LocalFleet, SMALL } from '../../../test/support/storage/local-fleet.ts'
import { blockNumber } from '../../protocol/lsn.ts'
import { ReleasedVolumes } from './released-volumes.ts'

/** A volume with a clone, and a zone that has just ended. */
async function setUp(fleet: LocalFleet) {
  const client = fleet.client()
  const { volumes } = client
  const source = await volumes.create(SMALL)
  await writeDurably(await volumes.open(source), put(1, 7))
  await fleet.announced()
  const clone = await volumes.branch(source)
  const zone = [fleet.node('b1'), fleet.node('b2')]
  for (const node of zone) node.kill()
  const reportAway = (): void => {
    client.dependencies.client.isAway = (address) => zone.some((node) => !node.isUp && node.name === address)
  }
  const said: string[] = []
  const open = () => new ReleasedVolumes(client, (line) => said.push(line))
  const deleted = (released: ReleasedVolumes) =>
    until('it is deleted', async () => {
      await released.continueRemovals()
      return (await released.list()).length === 0
    })
  return { volumes, source, clone, zone, reportAway, open, deleted, said }
}

describe('a volume with a clone whose host is away', () => {
  for (const when of ['before', 'during'])
    it(`is released, and deleted when the host is back (silent ${when} the removal)`, async () => {
      using fleet = await LocalFleet.start({ isPaced: true })
      const { volumes, source, clone, zone, reportAway, open, deleted, said } = await setUp(fleet)
      const first = open()
      if (when === 'before') reportAway()
      const removal = first.remove(source)
      if (when === 'during') await until('it copies', async () => (await volumes.get(clone)).groups.size > 0)
      reportAway()
      await removal
      const released = when === 'before' ? open() : first
      await released.continueRemovals()
      assert.deepEqual([await released.list(), (await volumes.get(clone)).parent?.volume], [[source], source])
      for (const node of zone) node.start()
      await deleted(released)
      assert.deepEqual(await volumes.list(), [clone])
      assert.equal((await (await volumes.view(clone)).read(blockNumber(1)))[0], 7)
      assert.match(said.join('\n'), /^volume \S+ is deleted when .*\nvolume \S+ was deleted, .*$/)
    })

  it('is deleted without that host when the clone is deleted too', async () => {
    using fleet = await LocalFleet.start({ isPaced: true })
    const { volumes, source, clone, reportAway, open, deleted } = await setUp(fleet)
    reportAway()
    const released = open()
    for (const id of [source, clone]) await released.remove(id)
    await deleted(released)
    assert.deepEqual(await volumes.list(), [])
  })
})

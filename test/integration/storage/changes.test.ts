/** `VolumeView.changedSince`: which blocks were written between two LSNs. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { groupIndex, type Lsn } from '../../../src/protocol/lsn.ts'
import type { VolumeWriter } from '../../../src/volume/writing/writer.ts'
import { fullNodes, openNew, put, writeDurably } from '../../support/storage/blocks.ts'
import { LocalFleet } from '../../support/storage/local-fleet.ts'

const GROUP = groupIndex(0)

it('the blocks that were written between two points are found before and after compaction, also through a branch', async () => {
  using fleet = await LocalFleet.start()
  const client = fleet.client()
  const { volumes } = client
  const parent = await openNew(fleet, client)
  const written: { readonly block: number; readonly at: Lsn }[] = []
  const write = async (writer: VolumeWriter, blocks: readonly number[], value: number): Promise<void> => {
    for (const block of blocks) written.push({ block, at: await writeDurably(writer, put(block, value)) })
    await fleet.announced()
  }
  await write(parent, [1, 2, 3, 4, 5, 6], 1)
  // Enough garbage for a collection.
  for (let value = 1; value <= 40; value++) await write(parent, [2], value)
  await write(parent, [5], 2)
  const start = parent.vdl
  const branch = await volumes.open(await volumes.branch(parent.volume.volume, start))
  const countBefore = written.length
  // Invisible in the branch.
  for (const block of [7, 8]) await writeDurably(parent, put(block, 1))
  await write(branch, [3, 5], 3)
  await write(branch, [5, 9], 4)
  assert.equal(written.length, countBefore + 4)
  const view = await volumes.view(branch.volume.volume)
  const check = async (): Promise<void> => {
    for (const after of written.map(({ at }) => at)) {
      const expected = new Set(written.flatMap(({ block, at }) => (at > after ? [block] : [])))
      assert.deepEqual(
        await view.changedSince(GROUP, after),
        [...expected].sort((a, b) => a - b),
        `after ${after}`,
      )
    }
  }
  await check()
  await fleet.flushed()
  await check()
  await volumes.collect(parent.volume.volume, start)
  await fleet.until('nodes have collected', () =>
    fullNodes(parent).every((node) => (fleet.node(node).node.counters.collections ?? 0) > 0),
  )
  const latest = written.filter(({ at }) => at > start).map(({ block }) => block)
  assert.deepEqual(
    await view.changedSince(GROUP, start),
    [...new Set(latest)].sort((a, b) => a - b),
  )
})

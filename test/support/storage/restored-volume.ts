/** Uses a volume while it is being restored, and checks that its writers and readers always have the right content. */
import assert from 'node:assert/strict'
import type { Repository } from '../../../src/backup/repository/repository.ts'
import { RestoringView } from '../../../src/backup/snapshots/restoring-view.ts'
import { RestoringVolume } from '../../../src/backup/snapshots/restoring-volume.ts'
import type { VolumeId } from '../../../src/protocol/lsn.ts'
import type { Volumes } from '../../../src/volume/volumes.ts'
import { hasCode, put, trim, valueIn } from './blocks.ts'
import { type LocalClient, SMALL } from './local-fleet.ts'

/** Three protection groups. */
const BLOCKS = SMALL.blocksPerGroup * 3
/** Nodes learn what is durable within this time. */
const ANNOUNCED_MS = 30
/** Each reader checks a part of the blocks, to save time. */
const READER_STEP = 7

/** @param model the value of each block that is not zero */
export async function assertRestored(
  client: LocalClient,
  id: VolumeId,
  { store }: Repository,
  model: ReadonlyMap<number, number>,
): Promise<void> {
  const { volumes, dependencies } = client
  const expected = new Map(model)
  const random = (count: number): number => Math.floor(dependencies.random() * count)
  const check = async (source: Parameters<typeof valueIn>[0], block: number): Promise<void> =>
    assert.equal(await valueIn(source, block), expected.get(block) ?? 0, `block ${block}`)
  const change = async (volume: RestoringVolume): Promise<void> => {
    const [block, value] = [random(BLOCKS), 1 + random(255)]
    await volume.write([put(block, value)])
    expected.set(block, value)
  }

  const readers: { readonly view: RestoringView; readonly model: ReadonlyMap<number, number> }[] = []
  /** @param meanwhile what happens after the reader has its LSN, and before it knows which blocks are missing there */
  const openReader = async (meanwhile: () => Promise<unknown>): Promise<void> => {
    await dependencies.pause(ANNOUNCED_MS)
    const seen = new Map(expected)
    const delayed: Pick<Volumes, 'view' | 'restoreState'> = {
      view: async (...args) => {
        const view = await volumes.view(...args)
        await meanwhile()
        return view
      },
      restoreState: (volume) => volumes.restoreState(volume),
    }
    try {
      const view = await RestoringView.open(delayed, id, async () => store)
      if (view !== undefined) readers.push({ view, model: seen })
    } catch (error) {
      // It was completed meanwhile.
      if (!hasCode('Conflict')(error)) throw error
    }
  }

  // Each writer ends without notice, and the next one continues.
  for (let round = 0; round < 3; round++) {
    const writer = await volumes.open(id)
    const volume = await RestoringVolume.resume(volumes, writer, async () => store)
    assert.ok(volume)
    await assert.rejects(volumes.view(id), { code: 'Conflict' })
    await openReader(() => change(volume))
    for (let step = 0; step < 10; step++) {
      await check(volume, random(BLOCKS))
      if (step % 3 === 0) await change(volume)
      else if (step % 5 === 1) {
        const block = random(BLOCKS)
        const count = Math.min(1 + random(20), BLOCKS - block)
        await volume.write([trim(block, count)])
        for (let n = 0; n < count; n++) expected.delete(block + n)
      }
    }
    await volume.sync()
    if (round === 2) {
      await openReader(() => volume.copyAll())
      for (let block = 0; block < BLOCKS; block++) await check(volume, block)
    }
    writer.close()
  }
  // Readers continue to see what the volume was when they started.
  assert.ok(readers.length >= 3)
  for (const { view, model: seen } of readers) {
    for (let block = random(READER_STEP); block < BLOCKS; block += READER_STEP)
      assert.equal(await valueIn(view, block), seen.get(block) ?? 0, `block ${block} of a reader`)
    await view.close()
  }
  // It is complete without the store.
  const view = await volumes.view(id)
  for (let block = 0; block < BLOCKS; block++) await check(view, block)
  await view.close()
  assert.equal(await volumes.restoreState(id), undefined)
}

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { groupIndex } from '../../../src/protocol/lsn.ts'
import type { Segment } from '../../../src/storage/segment/segment.ts'
import { openNew, put, valuesIn, writeDurably } from '../../support/storage/blocks.ts'
import { LocalFleet } from '../../support/storage/local-fleet.ts'

const BLOCKS = Array.from({ length: 20 }, (_, block) => block)
const VALUES = BLOCKS.map((block) => block + 1)
/** Longer than the pause after a failed job. */
const ATTEMPT_MS = 600

/** A fleet of one node, whose layers have a few blocks each, and a volume with `VALUES`. */
async function withVolume() {
  const fleet = await LocalFleet.start({ zones: ['a'], nodesPerZone: 1, copies: 1, node: { layerBytes: 1024 } })
  const writer = await openNew(fleet)
  await writeDurably(writer, ...BLOCKS.map((block) => put(block, block + 1)))
  await fleet.announced()
  return { fleet, id: writer.volume.volume, local: fleet.node('a1'), [Symbol.dispose]: () => fleet[Symbol.dispose]() }
}

/** Gives each attempt of a job a little more space, until it has installed its layers. */
async function checkAttempts(fleet: LocalFleet, segment: Segment): Promise<void> {
  const { disk, node } = fleet.node('a1')
  disk.capacityBytes -= disk.freeBytes()
  while (segment.layers.refs.length === 0) {
    assert.deepEqual(
      disk.list(segment.folder).filter((name) => name.startsWith('layer-')),
      [],
    )
    disk.capacityBytes += 500
    await fleet.pass(ATTEMPT_MS)
  }
  assert.ok(segment.layers.refs.length > 1 && (node.counters.failedDiskFull ?? 0) > 5)
  disk.capacityBytes = Number.MAX_SAFE_INTEGER
}

describe('a job that runs out of space leaves no layer', () => {
  it('when it flushes', async () => {
    using setting = await withVolume()
    const { fleet, id, local } = setting
    const segment = local.node.table.need(id, groupIndex(0))
    local.node.work.requestFlush(segment)
    await checkAttempts(fleet, segment)
    assert.deepEqual(await valuesIn(await fleet.client().volumes.open(id), BLOCKS), VALUES)
  })

  it('when it copies what a branch has inherited', async () => {
    using setting = await withVolume()
    const { fleet, id, local } = setting
    const { volumes } = fleet.client()
    const branch = await volumes.branch(id)
    await writeDurably(await volumes.open(branch), put(BLOCKS.length, 1))
    const segment = local.node.table.need(branch, groupIndex(0))
    local.node.work.requestMaterialise(segment)
    await checkAttempts(fleet, segment)
    assert.deepEqual(await valuesIn(await volumes.open(branch), BLOCKS), VALUES)
  })
})

import { deepEqual, equal, ok, throws } from 'node:assert/strict'
import { describe, it } from 'node:test'
import { groupIndex, volumeId } from '../../protocol/lsn.ts'
import { LayerCache } from './layer-cache.ts'
import { LAYER_FOOTER_BYTES } from './layer-file.ts'
import { LayerReader } from './layer-reader.ts'
import { LayerWriter } from './layer-writer.ts'
import { MemoryDisk } from './test/memory-disk.ts'
import { Dice, Workload } from './test/workload.ts'

const SEGMENT = { volume: volumeId(1), group: groupIndex(0), blockBytes: 64 }

/** Writes an image for each number; a repeated block gets another group. */
function layerOf(blocks: readonly number[], cache: LayerCache, disk = new MemoryDisk(), id = 1) {
  const writer = new LayerWriter(disk, 'segment', SEGMENT, { id, kind: 'image', level: 0, lo: 0, hi: blocks.length })
  for (const [i, block] of blocks.entries()) writer.appendImage(block, i + 1, 0, new Uint8Array(64).fill(i))
  const ref = Workload.run(writer.finish([], 0, 1 << 30))!
  const path = `segment/${ref.file}`
  return { disk, file: disk.files.get(path)!, reader: new LayerReader(disk, path, SEGMENT, ref, cache) }
}

/** The blocks of the groups, from their own headers. */
function storedBlocks({ index }: LayerReader, { bytes }: { bytes: Uint8Array }): number[] {
  const view = new DataView(bytes.buffer)
  return Array.from({ length: index.groups }, (_, g) => view.getUint32(index.offset.at(g) + 4, true))
}

describe('the index of a layer', () => {
  it('finds the groups of every block, with pieces of any size', () => {
    const dice = new Dice(3)
    for (let round = 0; round < 60; round++) {
      let block = dice.below(3)
      const step = () => (dice.below(1 + (round % 12)) === 0 ? dice.below(4) : 1)
      const blocks = Array.from({ length: dice.below(300) }, () => (block += step()))
      const { reader, file } = layerOf(blocks, new LayerCache({ bytesMax: [0, 4096, 20_000, 1 << 20][round % 4]! }))
      const stored = storedBlocks(reader, file)
      deepEqual(new Set(stored), new Set(blocks))
      for (let wanted = 0; wanted <= block + 1; wanted++) {
        equal(reader.index.lowerBound(wanted), stored.filter((each) => each < wanted).length)
        equal(reader.index.lastGroupOf(wanted), stored.lastIndexOf(wanted))
      }
    }
  })

  for (const [kind, step, readsMax] of [
    ['consecutive', 1, 3],
    ['scattered', 2, 4],
  ] as const)
    it(`is read in small pieces when the cache is far too small: ${kind} blocks`, () => {
      const cache = new LayerCache({ bytesMax: 30_000, filesMax: 2 })
      const disk = new MemoryDisk()
      const blocks = Array.from({ length: 5000 }, (_, i) => i * step)
      const readers = [1, 2, 3, 4].map((id) => layerOf(blocks, cache, disk, id).reader)
      for (const { index } of readers) ok(index.bytes > 3 * 30_000)
      const dice = new Dice(7)
      for (let i = 0; i < 1000; i++) {
        const reader = readers[dice.below(readers.length)]!
        const [reads, bytes] = [disk.reads, disk.readBytes]
        reader.readGroup(reader.index.lastGroupOf(dice.below(5000) * step))
        // The end of the last group of a piece is in the next one.
        ok(disk.reads - reads <= readsMax + 1)
        ok(disk.readBytes - bytes < 500)
      }
      ok(disk.reads < 1000 * readsMax + 100)
    })

  it('detects damage of a piece that happens after the first use', () => {
    const blocks = Array.from({ length: 100 }, (_, i) => i * 2)
    const { reader, file } = layerOf(blocks, new LayerCache({ bytesMax: 0 }))
    const { index } = reader
    const readAll = () => {
      for (const column of [index.firstLsn, index.block, index.offset, index.crc, index.deltas, index.flags])
        for (let g = 0; g < index.groups; g++) column.at(g)
      index.offset.at(index.groups)
    }
    const end = file.length - LAYER_FOOTER_BYTES
    for (let at = end - index.bytes; at < end; at++) {
      file.bytes[at]! ^= 1
      throws(readAll, { code: 'Corrupt', layer: 1, block: undefined }, `byte ${at}`)
      file.bytes[at]! ^= 1
      readAll()
    }
  })
})

describe('layer cache', () => {
  it('limits memory and open files for any reads', () => {
    const cache = new LayerCache({ bytesMax: 30_000, filesMax: 4 })
    const w = new Workload({ layerBytes: 1000, cache })
    const dice = new Dice(5)
    for (let round = 0; round < 8; round++) {
      for (let i = 0; i < 100; i++) w.write(dice)
      w.flush()
    }
    ok(w.layers.refs.length > 20)
    w.checkAll()
    ok(w.disk.openFiles <= 4)
    ok(cache.pieces.weight > 20_000 && cache.pieces.weight <= 30_000)
    w.layers.close()
    equal(w.disk.openFiles, 0)
    equal(cache.pieces.weight, 0)
    w.checkAll()
  })

  it('keeps a piece that is used often while others are used once', () => {
    const blocks = Array.from({ length: 5000 }, (_, i) => i)
    const { reader, disk } = layerOf(blocks, new LayerCache({ bytesMax: 16_384 }))
    const { crc } = reader.index
    let reloads = 0
    for (let g = 0; g < blocks.length; g++) {
      crc.at(g)
      const { reads } = disk
      crc.at(0)
      reloads += disk.reads - reads
    }
    // The first eviction finds all pieces used, and may take any.
    ok(reloads <= 2, `${reloads}`)
  })
})

import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { ROOT_INO } from '../../../src/filesystem/interface/file-operations.ts'
import { DiskImage, IMAGE_NAME } from './disk-image.ts'
import { DiskRecording, SECTOR_BYTES, SectorFile } from './disk-recording.ts'

const UNIT = 4096
const BYTES = 16 * UNIT

/** Records writes of 4 KiB units, each filled with one number, and flushes. */
function record(
  folder: string,
  steps: readonly ('flush' | { at: number; units: number; fill: number })[],
): DiskRecording {
  const recording = new DiskRecording()
  const image = new DiskImage(BYTES, new SectorFile(DiskRecording.dataPath(folder), 'w+'), undefined, {
    written: (sector, sectors, source) => recording.add({ atMs: recording.length, sector, sectors, source }),
    flushed: () => recording.add({ atMs: recording.length, sector: 0, sectors: 0, source: 0 }),
  })
  const { ino } = image.lookup(ROOT_INO, IMAGE_NAME)
  for (const step of steps) {
    if (step === 'flush') image.fsync()
    else if (step.fill === 0) image.fallocate(ino, 'punch-hole', step.at * UNIT, step.units * UNIT)
    else image.write(ino, step.at * UNIT, new Uint8Array(step.units * UNIT).fill(step.fill))
  }
  return recording
}

const folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-recording-'))
after(() => folder.remove())

describe('a power cut', () => {
  const recording = record(folder.path, [
    { at: 0, units: 3, fill: 1 },
    { at: 1, units: 1, fill: 2 },
    'flush',
    { at: 0, units: 8, fill: 3 },
    { at: 9, units: 1, fill: 4 },
    { at: 2, units: 1, fill: 0 },
    'flush',
    { at: 0, units: 1, fill: 5 },
  ])
  const image = new DiskImage(
    BYTES,
    new SectorFile(join(folder.path, 'since'), 'w+'),
    new SectorFile(DiskRecording.dataPath(folder.path), 'r'),
  )
  const { ino } = image.lookup(ROOT_INO, IMAGE_NAME)
  /** The numbers in the first units of the disk. A unit never contains a mixture. */
  const unitsAfter = (index: number, seed: number): string => {
    recording.cut(index, seed, image.map)
    const bytes = new Uint8Array(BYTES)
    assert.equal(image.read(ino, 0, bytes), BYTES)
    const sectorsOf = (unit: number) =>
      Array.from({ length: UNIT / SECTOR_BYTES }, (_, i) => bytes[unit * UNIT + i * SECTOR_BYTES])
    const units = Array.from({ length: BYTES / UNIT }, (_, i) => [...new Set(sectorsOf(i))])
    assert.ok(units.every(({ length }) => length === 1))
    return units.join('').slice(0, 10)
  }
  const states = (index: number) => new Set(Array.from({ length: 500 }, (_, seed) => unitsAfter(index, seed)))

  it('leaves everything that was written before the last flush', () => {
    assert.deepEqual([...states(3)], ['1210000000'])
    assert.deepEqual([...states(7)], ['3303333304'])
  })

  it('loses, keeps or tears each later write', () => {
    const found = states(5)
    for (const state of ['1210000000', '3333333300', '1210000004', '3333333304']) assert.ok(found.has(state), state)
    assert.ok(
      [...found].some((state) => state.startsWith('32') || state.startsWith('13')),
      'a torn write',
    )
    assert.ok([...found].every((state) => /^[13][23][13][03]{5}0[04]$/.test(state)))
  })

  it('leaves the same state with the same seed, regardless of later writes', () => {
    const before = unitsAfter(6, 7)
    image.write(ino, 0, new Uint8Array(UNIT).fill(9))
    const bytes = new Uint8Array(SECTOR_BYTES)
    image.read(ino, 0, bytes)
    assert.equal(bytes[0], 9)
    assert.equal(unitsAfter(6, 7), before)
  })

  it('can be chosen by time, also in a saved recording', () => {
    recording.save(folder.path)
    const saved = DiskRecording.open(folder.path)
    assert.equal(saved.length, 8)
    assert.deepEqual(
      [-1, 0, 2.5, 7, 9].map((atMs) => saved.indexAt(atMs)),
      [0, 0, 3, 7, 8],
    )
    assert.deepEqual(saved.at(4), recording.at(4))
  })
})

import { deepEqual, equal, throws } from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VolumeError } from '../../protocol/errors.ts'
import { groupIndex, lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { decodeRecords, encodeRecord, RecordKind, recordBytes } from '../../protocol/record.ts'
import { Memtable } from './memtable.ts'
import { readBlock, readRun } from './read-block.ts'
import { Dice, Workload } from './test/workload.ts'

const BLOCK = 5
const { layers } = new Workload()
const { blockBytes } = layers.setting

/** A record of a memtable: a whole block, or a change of its first granule. */
function insert(memtable: Memtable, kind: RecordKind, at: number, prevBlock: number, value: number): void {
  const payload =
    kind === RecordKind.FULL
      ? new Uint8Array(blockBytes).fill(value)
      : Uint8Array.of(0, 0, 1, 0, ...new Uint8Array(16).fill(value))
  const bytes = new Uint8Array(recordBytes(payload.length))
  const header = {
    kind,
    flags: 0,
    group: groupIndex(0),
    block: BLOCK,
    volumeEpoch: 1,
    lsn: lsn(at),
    toCpl: 0,
    prevVolume: ZERO_LSN,
    prevGroup: ZERO_LSN,
    prevBlock: lsn(prevBlock),
  }
  encodeRecord(bytes, new DataView(bytes.buffer), 0, header, payload)
  for (const record of decodeRecords(bytes)) memtable.insert(record)
}

const firstByte = (memtable: Memtable, at: number) => readBlock(BLOCK, lsn(at), [memtable], layers).bytes?.[0]

describe('a delta', () => {
  it('is applied to the version that it was made against', () => {
    const memtable = new Memtable()
    insert(memtable, RecordKind.FULL, 1_000, 0, 1)
    insert(memtable, RecordKind.DELTA, 2_000, 1_000, 2)
    insert(memtable, RecordKind.DELTA, 3_000, 2_000, 3)
    equal(firstByte(memtable, 1_999), 1)
    equal(firstByte(memtable, 2_000), 2)
    equal(firstByte(memtable, 3_000), 3)
  })

  it('is not applied to an older or newer version, which means that the copy is damaged', () => {
    for (const made of [500, 1_500, 2_500]) {
      const memtable = new Memtable()
      insert(memtable, RecordKind.FULL, 1_000, 0, 1)
      insert(memtable, RecordKind.DELTA, 2_000, 1_000, 2)
      insert(memtable, RecordKind.DELTA, 3_000, made, 3)
      throws(
        () => firstByte(memtable, 3_000),
        (error) => error instanceof VolumeError && error.code === 'Corrupt',
        `made against ${made}`,
      )
      equal(firstByte(memtable, 2_999), 2)
    }
  })
})

describe('a run of blocks', () => {
  /** The blocks of a run, up to `countMax`, and the error that ended it. */
  function readTogether(w: Workload, first: number, end: number, countMax = Number.POSITIVE_INFINITY) {
    const versions: number[] = []
    let error: unknown
    try {
      readRun({ memtables: w.memtables, layers: w.layers }, first, end, lsn(w.head), (version) => {
        versions.push(version)
        return versions.length < countMax
      })
    } catch (thrown) {
      error = thrown
    }
    return { versions, error }
  }

  it('equals single reads, in memory and in layers', () => {
    const w = new Workload()
    const dice = new Dice(11)
    for (let round = 0; round < 12; round++) {
      for (let i = 0; i < 40; i++) w.write(dice)
      w.checkRun(w.head)
      w.checkRun(w.points[dice.below(w.points.length)]!)
      if (round % 3 === 2) w.flush()
    }
    w.checkRun(w.head)
  })

  it('is read from a layer with one disk read', () => {
    const w = new Workload()
    for (let block = 0; block < 20; block++) w.full(block, block + 1)
    w.flush()
    // Loads the index.
    readTogether(w, 0, 20)
    const before = w.disk.reads
    equal(readTogether(w, 3, 17).versions.length, 14)
    equal(w.disk.reads - before, 1)
  })

  it('ends when the caller has enough', () => {
    const w = new Workload()
    for (let block = 0; block < 20; block++) w.full(block, block + 1)
    equal(readTogether(w, 0, 20, 5).versions.length, 5)
  })

  it('passes on the blocks before a damaged one, also if they are read together', () => {
    const w = new Workload()
    for (let block = 0; block < 20; block++) w.full(block, block + 1)
    w.flush()
    const [ref] = w.layers.refs
    const offset = w.layers.reader(ref!).index.offset.at(7)
    w.disk.files.get(`segment/${ref!.file}`)!.bytes[offset + 20]! ^= 1
    const whole = readTogether(w, 0, 20)
    equal(whole.versions.length, 7)
    equal(whole.error instanceof VolumeError && whole.error.code, 'Corrupt')
    deepEqual(readTogether(w, 8, 20).error, undefined)
  })
})

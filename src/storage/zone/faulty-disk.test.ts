import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../../test/support/storage/memory-disk.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { alignedBuffer } from '../disk/aligned.ts'
import { FaultyDisk } from './faulty-disk.ts'
import { FaultBoard, parseFault } from './node-faults.ts'

const BYTES = Uint8Array.of(1, 2, 3)

function setUp(random: () => number = () => 0) {
  const board = new FaultBoard()
  const slept: number[] = []
  const clock = { ms: 1000 }
  const memory = new MemoryDisk()
  // The thread of a node reads the faults from shared memory.
  const disk = new FaultyDisk(memory, new FaultBoard(board.shared), {
    now: () => clock.ms,
    random,
    sleep: (ms) => slept.push(ms),
  })
  return { board, slept, clock, memory, disk }
}

const fails = (action: () => unknown) =>
  assert.throws(action, (error) => error instanceof VolumeError && error.code === 'Corrupt')

describe('a disk with injected faults', () => {
  it('behaves like the real disk without faults', () => {
    const { disk, slept } = setUp()
    const file = disk.create('f')
    file.write(0, BYTES)
    file.sync()
    assert.deepEqual(disk.open('f').read(0, 3), BYTES)
    assert.deepEqual(slept, [])
  })

  it('fails every operation at 100 %, and none after the end of the fault', () => {
    const { board, clock, disk } = setUp(() => 0.9)
    const file = disk.create('f')
    file.write(0, BYTES)
    board.set({ kind: 'failing-disk', percent: 100, untilMs: 2000 })
    for (const action of [
      () => file.read(0, 3),
      () => file.write(0, BYTES),
      () => disk.create('g'),
      () => disk.open('f'),
      () => disk.list(''),
      () => disk.rename('f', 'h'),
      () => disk.remove('f'),
      () => disk.syncFolder(''),
    ]) {
      fails(action)
    }
    clock.ms = 2000
    assert.deepEqual(disk.list(''), ['f'])
    assert.deepEqual(board.current(clock.ms), [])
  })

  it('delays a read that need not wait, without blocking', () => {
    const { board, clock, disk, slept } = setUp()
    const file = disk.create('f')
    file.write(0, BYTES)
    board.set({ kind: 'slow-disk', percent: 100, msMin: 5, msMax: 5, untilMs: 2000 })
    const attempts = [1000, 1004, 1005].map((ms) => {
      clock.ms = ms
      return file.tryRead?.(0, 3, new Uint8Array(3))
    })
    assert.deepEqual([attempts, slept], [[undefined, undefined, BYTES], []])
  })

  it('refuses to sync a file after a lost write, even after the end of the fault', () => {
    const { board, disk } = setUp()
    const file = disk.create('f')
    file.allocate(4096)
    board.set({ kind: 'failing-disk', percent: 100, untilMs: 2000 })
    fails(() => file.writeDurable(0, alignedBuffer(4096)))
    board.heal()
    fails(() => file.sync())
    fails(() => file.writeDurable(0, alignedBuffer(4096)))
    disk.create('another').sync()
  })

  it('may have executed an operation that it reports as failed', () => {
    for (const [chance, size] of [
      [0, 3],
      [0.9, 0],
    ] as const) {
      const { board, disk } = setUp(() => chance)
      const file = disk.create('f')
      board.set({ kind: 'failing-disk', percent: 100, untilMs: 2000 })
      fails(() => file.write(0, BYTES))
      assert.equal(file.size(), size)
    }
  })

  it('fails a share of its operations', () => {
    let turn = 0
    const { board, disk } = setUp(() => (turn++ % 4) / 4)
    const file = disk.create('f')
    file.write(0, BYTES)
    board.set({ kind: 'failing-disk', percent: 25, untilMs: 2000 })
    const outcomes = Array.from({ length: 8 }, () => {
      try {
        return file.read(0, 3).length
      } catch {
        return 'failed'
      }
    })
    assert.equal(outcomes.filter((each) => each === 'failed').length, 2)
  })

  it('delays operations by a time within the given range', () => {
    let random = 0
    const { board, slept, disk } = setUp(() => random)
    board.set({ kind: 'slow-disk', percent: 100, msMin: 30, msMax: 50, untilMs: 2000 })
    const file = disk.create('f')
    random = 0.5
    file.write(0, BYTES)
    assert.deepEqual(slept, [30, 40])
    assert.deepEqual(file.read(0, 3), BYTES)
  })

  it('has at most one fault of each kind, the latest', () => {
    const { board } = setUp()
    const faults = [
      { kind: 'failing-disk', percent: 3, untilMs: 20 },
      { kind: 'slow-disk', percent: 4, msMin: 1, msMax: 2, untilMs: 30 },
      { kind: 'cut', untilMs: 40 },
    ] as const
    board.set({ kind: 'cut', untilMs: 999 })
    for (const fault of faults) board.set(fault)
    assert.deepEqual(board.current(10), faults)
    assert.deepEqual(board.current(30), [faults[2]])
  })
})

describe('a requested fault', () => {
  for (const [what, problem] of [
    [{}, /failing-disk, slow-disk, cut/],
    [{ kind: 'cut' }, /untilMs/],
    [{ kind: 'failing-disk', percent: 101, untilMs: 1 }, /percent/],
    [{ kind: 'slow-disk', percent: 1, msMin: 3, msMax: 2, untilMs: 1 }, /msMin and msMax/],
  ] as const) {
    it(`is refused if it is invalid: ${JSON.stringify(what)}`, () =>
      assert.throws(() => parseFault(what), { name: 'VolumeError', message: problem }))
  }
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { StorageWatch } from './storage-watch.ts'

describe('the storage counts as waiting', () => {
  it('if opening the volume takes more than a second', () => {
    const watch = new StorageWatch(0)
    assert.deepEqual([watch.check(undefined, 999), watch.check(undefined, 1000)], ['ok', 'waiting'])
    assert.equal(watch.check({ unackedBytes: 0, vdl: 5 }, 1100), 'ok')
  })

  it('if there are pending writes and the durable point has not moved for a second', () => {
    const watch = new StorageWatch(0)
    assert.equal(watch.check({ unackedBytes: 10, vdl: 5 }, 0), 'ok')
    assert.equal(watch.check({ unackedBytes: 10, vdl: 6 }, 900), 'ok')
    assert.equal(watch.check({ unackedBytes: 10, vdl: 6 }, 1899), 'ok')
    assert.equal(watch.check({ unackedBytes: 10, vdl: 6 }, 1900), 'waiting')
    assert.equal(watch.check({ unackedBytes: 4, vdl: 7 }, 2000), 'ok')
  })

  it('a second after the pause between two attempts to open the volume, not during it', () => {
    const watch = new StorageWatch(0)
    watch.noteResponse(500, 1000)
    assert.deepEqual([watch.check(undefined, 2499), watch.check(undefined, 2500)], ['ok', 'waiting'])
  })

  it('but not if there are no pending writes', () => {
    const watch = new StorageWatch(0)
    for (let ms = 0; ms < 10_000; ms += 250) assert.equal(watch.check({ unackedBytes: 0, vdl: 5 }, ms), 'ok')
    assert.equal(watch.check({ unackedBytes: 10, vdl: 5 }, 10_000), 'ok')
  })
})

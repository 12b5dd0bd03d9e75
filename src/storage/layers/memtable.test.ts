import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Memtable } from './memtable.ts'
import { Workload } from './test/workload.ts'

function withRecord(value: number): Memtable {
  const workload = new Workload()
  workload.full(1, value)
  return workload.active
}

describe('a restored memtable', () => {
  it('does not give parts of its file to later memtables, even if the file has the size of a slab', () => {
    const saved = withRecord(1).save()
    const [slab] = saved.slabs
    assert.ok(slab)
    const file = new Uint8Array(slab.buffer.byteLength)
    file.set(slab)
    const before = file.slice()
    Memtable.restore({ ...saved, slabs: [file.subarray(0, slab.length)] }).release()
    withRecord(2)
    assert.ok(Buffer.from(file).equals(before), 'a later memtable has written to the file')
  })
})

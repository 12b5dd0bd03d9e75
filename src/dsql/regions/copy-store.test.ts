import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryJournal } from '../../../test/support/fakes/memory-journal.ts'
import fc from '../../../test/support/harness/properties.ts'
import { CopyStore } from './copy-store.ts'
import { FIRST_HISTORY } from './term-history.ts'

const texts = (entries: readonly Uint8Array[]): string[] => entries.map((each) => Buffer.from(each).toString())

describe('the store of a copy', () => {
  it('is the same as an array after appends, deletions at both ends, and restarts', async () => {
    const steps = fc.array(fc.tuple(fc.constantFrom('append', 'save', 'trim', 'open'), fc.nat(4)), { maxLength: 30 })
    const property = fc.asyncProperty(steps, async (all) => {
      const records = new MemoryJournal()
      let store = await CopyStore.open(records)
      const model: string[] = []
      let [trimmed, term] = [0, 0]
      for (const [number, [kind, count]] of all.entries()) {
        if (kind === 'append') {
          const added = Array.from({ length: count }, (_, i) => `${number}.${i}`)
          model.push(...added)
          await store.append(added.map((each) => Buffer.from(each)))
        } else if (kind === 'save') {
          model.length = Math.max(trimmed, model.length - count)
          await store.save({ term: ++term, votedFor: null, history: FIRST_HISTORY }, model.length)
        } else if (kind === 'trim') {
          trimmed = Math.min(model.length, trimmed + count)
          await store.trim(trimmed)
        } else store = await CopyStore.open(records)
        assert.deepEqual([store.trimmed, store.end, store.terms.term], [trimmed, model.length, term])
        const read: string[] = []
        while (trimmed + read.length < store.end) read.push(...texts(await store.read(trimmed + read.length, 500)))
        assert.deepEqual(read, model.slice(trimmed))
        assert.deepEqual(texts(await store.readLast(1e6)), read)
        const last = texts(await store.readLast(60 * count))
        assert.deepEqual(last, read.slice(read.length - last.length))
      }
      await store.trim(store.end)
      assert.equal(records.end - records.trimmed, 1)
    })
    await fc.assert(property)
  })
})

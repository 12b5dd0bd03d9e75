import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Entry } from '../interface/entry.ts'
import { SkippedEntries } from './skipped-entries.ts'

const entry = (fields: Partial<Entry>): Entry => ({
  ...{ id: '', writeKeys: [], sharedKeys: [], changesSchema: false, body: new Uint8Array() },
  ...fields,
})

const LATER = {
  'writes the written key': entry({ writeKeys: ['row'] }),
  'shares the written key': entry({ sharedKeys: ['row'] }),
  'writes the shared key': entry({ writeKeys: ['parent'] }),
  'shares the shared key': entry({ sharedKeys: ['parent'] }),
  'writes another key': entry({ writeKeys: ['other'] }),
  'changes the schema': entry({ changesSchema: true }),
}

function replayedAfter(...earlier: readonly Entry[]): string[] {
  const skipped = new SkippedEntries()
  for (const each of earlier) skipped.add(each)
  return Object.entries(LATER).flatMap(([name, later]) => (skipped.precede(later) ? [] : [name]))
}

describe('a replay applies', () => {
  const rows = entry({ writeKeys: ['row'], sharedKeys: ['parent'] })

  it('everything until it has skipped an entry', () => assert.deepEqual(replayedAfter(), Object.keys(LATER)))

  it('only entries that do not conflict with skipped rows', () =>
    assert.deepEqual(replayedAfter(rows), ['shares the shared key', 'writes another key']))

  it('nothing after a skipped change of the schema', () =>
    assert.deepEqual(replayedAfter(entry({ changesSchema: true }), rows), []))
})

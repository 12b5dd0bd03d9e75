import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { KEY_MESSAGE_PREFIX, type KeyMessage, keysOf } from './key-messages.ts'

const keysOfAll = (messages: readonly KeyMessage[]) =>
  keysOf(messages.map((message) => ({ prefix: KEY_MESSAGE_PREFIX, content: JSON.stringify(message) })))

function conflict(first: readonly KeyMessage[], second: readonly KeyMessage[]): boolean {
  const [a, b] = [keysOfAll(first), keysOfAll(second)]
  const meets = (written: readonly string[], other: typeof a): boolean =>
    written.some((key) => other.writeKeys.includes(key) || other.sharedKeys.includes(key))
  return meets(a.writeKeys, b) || meets(b.writeKeys, a)
}

describe('the keys of one row', () => {
  const row = '1r7'
  const keys = ['1k1:7', '1x2:5', null]
  const uses = {
    keyShare: [['keysh', 'v', row, keys]],
    share: [['sh', 'v', row, keys]],
    noKeyLock: [['fornokeyupd', 'v', row, keys]],
    update: [['change', 'v', row, keys, keys]],
    expressionUpdate: [['change', 'v', row, keys, ['1k1:7', '1x2:6', null]]],
    lock: [['forupd', 'v', row, keys]],
    lockThenUpdate: [
      ['change', 'v', row, keys, keys],
      ['forupd', 'v', null, null],
    ],
    keyUpdate: [['change', 'v', row, keys, ['1k1:8', '1x2:5', null]]],
    delete: [['change', 'v', row, keys, null]],
  } satisfies Record<string, KeyMessage[]>

  it("conflict as PostgreSQL's row locks do", () => {
    // The strength of the lock that each use takes: two conflict if they add up to more than 2.
    const strengths = { keyShare: 0, share: 1, noKeyLock: 2, update: 2, expressionUpdate: 2 }
    const strengthOf = (name: string): number => strengths[name as keyof typeof strengths] ?? 3
    for (const [one, first] of Object.entries(uses))
      for (const [other, second] of Object.entries(uses))
        assert.equal(conflict(first, second), strengthOf(one) + strengthOf(other) > 2, `${one} and ${other}`)
  })

  it('protect a row without a unique key by its row key', () => {
    assert.ok(conflict([['keysh', 'v', row, []]], [['change', 'v', row, [], null]]))
  })

  it('come only from messages with the prefix', () => {
    assert.deepEqual(keysOf([{ prefix: 'other', content: '' }]), { writeKeys: [], sharedKeys: [] })
  })
})

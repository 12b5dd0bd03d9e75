import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ledgerProblems, type Write } from './ledger.ts'

const OUTCOMES: Readonly<Record<string, Write['outcome']>> = {
  c: 'committed',
  f: 'failed',
  u: 'unknown',
  a: 'abandoned',
}

/** @param outcomes a letter for each write. Write N lasts from 10 N to 10 N + 5 ms */
function check(outcomes: string, ids: readonly number[], completeUntilMs = Number.POSITIVE_INFINITY): string {
  const writes = [...outcomes].map((each, id) => ({
    id,
    outcome: OUTCOMES[each]!,
    sentMs: 10 * id,
    settledMs: 10 * id + 5,
  }))
  return ledgerProblems({ writes, nextId: writes.length }, ids, { completeUntilMs }).join('; ')
}

describe('a ledger', () => {
  it('may have or lack the writes whose outcome is unknown', () => {
    assert.equal(check('cfcu', [0, 2, 3]), '')
    assert.equal(check('cufc', [0, 3]), '')
  })

  it('has each acknowledged write once, and none that failed or was never sent', () => {
    assert.equal(check('cc', [0]), 'lost: entry 1 was acknowledged')
    assert.equal(check('cu', [0, 1, 1]), 'duplicate: entry 1 exists 2 times')
    assert.equal(check('cf', [0, 1]), 'phantom: entry 1 had failed')
    assert.equal(check('c', [0, 1]), 'phantom: entry 1 was never sent')
  })

  it('may lack only its last writes, after the time that a recovery has announced', () => {
    assert.equal(check('ccc', [0], 10), '')
    assert.equal(check('ccc', [0], 20), 'lost: entry 1 was acknowledged')
    assert.equal(check('ca', [0, 1]), 'phantom: entry 1 was lost, and has returned')
    assert.equal(check('ccu', [0, 2], 10), 'gap: entry 1 is lost, but the later 2 exists')
  })
})

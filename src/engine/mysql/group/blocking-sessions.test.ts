import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { blockingSessions, type MetadataLock } from './blocking-sessions.ts'

const APPLIER = 0

/** @param line `SESSION idle|runs|waits OBJECT TYPE` */
function lockOf(line: string): MetadataLock {
  const [session, state, object = '', type = ''] = line.split(' ')
  return {
    ...{ session: Number(session), isClient: Number(session) !== APPLIER, isIdle: state === 'idle' },
    ...{ scope: object === 'GLOBAL' ? object : 'TABLE', object, type, isGranted: state !== 'waits' },
  }
}

const blocking = (lines: readonly string[], { isPausing = false, isFlushing = false } = {}): number[] => [
  ...blockingSessions({ locks: lines.map(lockOf), isFlushing }, isPausing),
]

describe('the sessions that block a schema change', () => {
  it('are all holders of its table, but not those that queue behind it or hold other tables', () => {
    const holders = ['1 idle t SHARED_READ_ONLY', '2 runs t SHARED_READ']
    const others = ['3 waits t SHARED_READ', '4 idle u SHARED_READ_ONLY']
    for (const session of [APPLIER, 9])
      assert.deepEqual(blocking([`${session} waits t EXCLUSIVE`, ...holders, ...others]), [1, 2])
  })

  it('are only those with conflicting locks if the applier changes rows', () => {
    const locks = ['1 idle t SHARED_READ_ONLY', '2 idle t SHARED_READ', '3 waits t SHARED_NO_READ_WRITE']
    assert.deepEqual(blocking(['0 waits t SHARED_WRITE', ...locks]), [1, 3])
    assert.deepEqual(blocking(['0 waits GLOBAL INTENTION_EXCLUSIVE', '1 idle GLOBAL SHARED']), [1])
  })

  it('exclude those that only keep the DML of clients waiting', () => {
    assert.deepEqual(blocking(['1 idle t SHARED_READ_ONLY', '2 waits t SHARED_WRITE']), [])
  })

  it('exclude running DDL, which other DDL waits for', () => {
    assert.deepEqual(blocking(['1 runs t SHARED_NO_WRITE', '2 waits t SHARED_UPGRADABLE']), [])
  })

  it('include idle write locks during a pause, but not running writes', () => {
    const locks = ['0 waits GLOBAL SHARED', '1 idle GLOBAL INTENTION_EXCLUSIVE', '2 runs GLOBAL INTENTION_EXCLUSIVE']
    assert.deepEqual(blocking(locks, { isPausing: true }), [1])
    assert.deepEqual(blocking(locks.slice(1)), [])
  })

  it('include holders of any table while the applier flushes tables', () => {
    assert.deepEqual(blocking(['1 idle u SHARED_READ_ONLY'], { isFlushing: true }), [1])
  })
})

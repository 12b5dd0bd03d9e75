import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ArchiveRecord } from '../snapshots/archive-records.ts'
import { reliableSince, restorableUntilMs, withChainState } from './restorable-time.ts'

const point = (timeMs: number) => ({ id: `p${timeMs}`, lsn: timeMs, timeMs })
const EMPTY = { point: null, base: null, wantedBase: null, earliestMs: null, latestMs: null } as ArchiveRecord
const FIRST_BASE = { point: point(10), base: point(10), earliestMs: 10, latestMs: 10 }

/** @returns the restorable time after each change */
function timesAfter(...changes: readonly Partial<ArchiveRecord>[]): (number | null)[] {
  let record = EMPTY
  return changes.map((change) => {
    record = withChainState(record, { ...record, ...change })
    return restorableUntilMs(record)
  })
}

describe('the restorable time', () => {
  it('does not exist while only log is stored', () => {
    const begun = { point: point(10), wantedBase: point(10) }
    const stored = { base: point(10), wantedBase: null, earliestMs: 10 }
    assert.deepEqual(timesAfter(begun, { latestMs: 20 }, stored), [null, null, 20])
  })

  it('begins with the archive of a former volume, or where corruption was found within the retention period', () => {
    const archive = (times: Partial<ArchiveRecord>) =>
      ({
        ...EMPTY,
        state: { is: 'active' },
        cluster: { settings: { backupRetentionDays: 1 } },
        ...times,
      }) as ArchiveRecord
    const present = archive({ earliestMs: 50 })
    assert.deepEqual(reliableSince([archive({}), archive({ earliestMs: 10 }), present], 100), { sinceMs: 10 })
    const damaged = [archive({ earliestMs: 10, damagedMs: 30 }), present]
    assert.deepEqual(reliableSince(damaged, 100), { sinceMs: 30, damagedMs: 30 })
    assert.deepEqual(reliableSince(damaged, 31 + 86_400_000), { sinceMs: 10 })
    const ended = archive({ earliestMs: 10, damagedMs: 90, state: { is: 'ended', atMs: 49, isDeleted: false } })
    assert.deepEqual(reliableSince([ended, present], 100), { sinceMs: 49, damagedMs: 90 })
  })

  it('advances while a further base backup is uploaded', () =>
    assert.deepEqual(timesAfter(FIRST_BASE, { wantedBase: point(20) }, { latestMs: 30 }), [10, 10, 30]))

  it('stays before a gap until the next base backup is stored, also through another gap', () => {
    const again = (timeMs: number) => ({ point: point(timeMs), wantedBase: point(timeMs) })
    const gaps = [{ point: null }, again(30), { latestMs: 40 }, { point: null }, again(50), { latestMs: 60 }]
    const repaired = [
      { base: point(50), wantedBase: null },
      { wantedBase: point(70), latestMs: 80 },
    ]
    assert.deepEqual(timesAfter(FIRST_BASE, ...gaps, ...repaired), [10, 10, 10, 10, 10, 10, 10, 60, 80])
  })
})

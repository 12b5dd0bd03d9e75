import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { lsn, maxLsn } from '../../protocol/lsn.ts'
import { Completeness } from './completeness.ts'

describe('the LSN up to which a segment is complete', () => {
  it('is the announced durable point if the segment has the last record of its group', () => {
    const complete = new Completeness(lsn(0), lsn(0))
    complete.announce(lsn(1_000), lsn(300), lsn(200))
    assert.equal(complete.to, 0)
    complete.updateTo(lsn(299))
    assert.equal(complete.to, 0)
    complete.updateTo(lsn(300))
    assert.equal(complete.to, 1_000)
    complete.announceUnchanged(lsn(1_000), lsn(5_000), lsn(300))
    assert.equal(complete.to, 5_000)
  })

  it('does not change while records are missing, or for an older announcement', () => {
    const complete = new Completeness(lsn(0), lsn(0))
    complete.announce(lsn(1_000), lsn(300), lsn(300))
    complete.announce(lsn(2_000), lsn(1_500), lsn(300))
    assert.deepEqual([complete.to, complete.point], [1_000, 1_500])
    complete.announce(lsn(1_200), lsn(300), lsn(300))
    complete.announceUnchanged(lsn(2_000), lsn(2_500), lsn(300))
    assert.deepEqual([complete.to, complete.point], [1_000, 1_500])
    complete.updateTo(lsn(1_500))
    assert.equal(complete.to, 2_500)
  })

  it('does not follow an unchanged group after it has missed or forgotten the announcement before', () => {
    const complete = new Completeness(lsn(1_000), lsn(300))
    complete.announceUnchanged(lsn(2_000), lsn(2_500), lsn(300))
    assert.equal(complete.to, 1_000)
    complete.markComplete(lsn(2_500))
    complete.announceUnchanged(lsn(2_500), lsn(3_000), lsn(1_500))
    assert.equal(complete.to, 3_000)
  })

  it('never exceeds the existing records, for any order of announcements', () => {
    for (let seed = 0; seed < 500; seed++) {
      const random = new Random(seed)
      // The group's records, and durable points of the volume with the group's last record.
      const records = Array.from({ length: 10 }, (_, i) => lsn((i + 1) * 100 - random.below(90)))
      const points = Array.from({ length: 12 }, () => lsn(random.between(0, 1_200)))
        .sort((a, b) => a - b)
        .map((vdl) => ({ vdl, last: records.findLast((at) => at <= vdl) ?? lsn(0) }))
      const complete = new Completeness(lsn(0), lsn(0))
      let scl = lsn(0)
      let before = complete.to
      for (let step = 0; step < 40; step++) {
        const { vdl, last } = random.pick(points)
        if (random.chance(0.5)) complete.announce(vdl, last, scl)
        else {
          scl = maxLsn(scl, random.pick(records))
          complete.updateTo(scl)
        }
        assert.ok(complete.to >= before)
        before = complete.to
        for (const at of records) assert.ok(at > complete.to || at <= scl, `complete to ${complete.to} without ${at}`)
      }
      const newest = points.at(-1)
      complete.announce(newest?.vdl ?? lsn(0), newest?.last ?? lsn(0), lsn(5_000))
      assert.equal(complete.to, newest?.vdl)
    }
  })

  it('can be determined by peers without an announcement', () => {
    const complete = new Completeness(lsn(100), lsn(100))
    complete.markComplete(lsn(700))
    complete.markComplete(lsn(500))
    assert.equal(complete.to, 700)
  })

  it('is 0 for a suspect segment, and loses only announcements when the epoch changes', () => {
    const complete = new Completeness(lsn(0), lsn(0))
    complete.announce(lsn(1_000), lsn(300), lsn(300))
    complete.announce(lsn(2_000), lsn(1_500), lsn(300))
    complete.forgetPoint()
    complete.updateTo(lsn(1_500))
    assert.deepEqual([complete.to, complete.point], [1_000, 0])
    complete.announce(lsn(3_000), lsn(2_900), lsn(300))
    complete.reset()
    complete.updateTo(lsn(9_000))
    assert.deepEqual([complete.to, complete.point], [0, 0])
  })
})

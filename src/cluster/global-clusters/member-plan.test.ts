import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type GlobalRecord, type MemberFacts, memberIn, membersOf } from '../../records/global/global-records.ts'
import {
  addMember,
  beginSwitchover,
  deleteGlobal,
  failOver,
  handoverOf,
  newGlobal,
  removeMember,
  withDefinition,
} from './changes.ts'
import {
  CATCH_UP_MS_MAX,
  type ClusterData,
  canTakeOver,
  DRAIN_MS_MAX,
  planMember,
  type SecondaryProgress,
} from './member-plan.ts'
import { mergeGlobal } from './merge.ts'

const DEFINITION = {
  ...{ author: 'a', name: 'shop', engine: 'aurora-postgresql', engineVersion: '17.10', databaseName: null },
  ...{ isEncrypted: false, deletionProtection: false, lifecycleSupport: '', tags: [] },
}

const factsOf = (cluster: string): MemberFacts => ({
  cluster,
  engineVersion: '17.10',
  isReady: true,
  hasInstances: true,
})

/** A region whose cluster has the region's name as its id, and carries out actions at once. */
class TestRegion {
  data: ClusterData = { is: 'writable' }
  secondaries = new Map<string, SecondaryProgress>()
  readonly name: string
  record: GlobalRecord

  constructor(name: string, known: GlobalRecord) {
    this.name = name
    this.record = addMember(known, { id: name, region: name, account: '1', facts: factsOf(name) })
    this.run()
  }

  run(nowMs = 0): this {
    for (;;) {
      const { name: region, data, secondaries } = this
      const step = planMember(this.record, { region, nowMs, data, secondaries, facts: factsOf(region) })
      if (step.do === 'wait') return this
      if (step.do === 'record') this.record = step.record
      else if (step.do === 'open') this.data = { is: 'writable' }
      else if (step.do === 'follow') this.data = { is: 'following', term: step.term, hasData: true }
      else this.data = { is: 'stopped', end: `${region}-end`, applied: data.is === 'following' ? 'applied' : null }
    }
  }

  hear(other: TestRegion): this {
    this.record = mergeGlobal(this.record, other.record, this.name)
    return this.run()
  }

  get role() {
    return memberIn(this.record, this.name)?.role
  }
}

function threeRegions(kind: GlobalRecord['kind'] = 'global') {
  const a = new TestRegion('a', newGlobal('id', kind, DEFINITION))
  const [b, c] = [new TestRegion('b', a.record), new TestRegion('c', a.record)]
  const meet = (): void => {
    for (const one of [a, b, c, a, b, c]) for (const other of [a, b, c]) one.hear(other)
  }
  meet()
  return { a, b, c, meet, states: () => [a, b, c].map(({ data }) => data.is) }
}

describe('a switchover', () => {
  const begin = () => {
    const regions = threeRegions()
    regions.a.record = beginSwitchover(regions.a.record, 'a', 'b', 0)
    return regions
  }

  it('records the next term only after the target has everything', () => {
    const { a, b, meet, states } = begin()
    a.secondaries.set('b', { lagMs: 9000, hasEverything: false })
    assert.equal(a.run().data.is, 'writable')
    a.secondaries.set('b', { lagMs: 10, hasEverything: false })
    meet()
    assert.deepEqual(states(), ['stopped', 'following', 'following'])
    assert.equal(b.record.term?.number, 1)
    a.secondaries.set('b', { lagMs: 0, hasEverything: true })
    meet()
    assert.deepEqual(states(), ['following', 'writable', 'following'])
    const term = { number: 2, primary: 'b' }
    assert.deepEqual(a.role, { is: 'secondary', term, continuation: { from: 'applied', to: 'b-end' } })
  })

  it('is cancelled when the target does not catch up, or does not confirm the end', () => {
    assert.equal(handoverOf(begin().a.run(CATCH_UP_MS_MAX + 1).record), undefined)
    const { a } = begin()
    a.secondaries.set('b', { lagMs: 0, hasEverything: false })
    assert.equal(a.run().data.is, 'stopped')
    assert.equal(a.run(DRAIN_MS_MAX + 1).data.is, 'writable')
    assert.equal(a.record.term?.number, 1)
  })

  it('is refused during another one, and for the primary', () => {
    assert.throws(() => beginSwitchover(begin().a.record, 'a', 'c', 0), /is changing its primary/)
    assert.throws(() => beginSwitchover(threeRegions().a.record, 'a', 'a', 0), /is the primary cluster already/)
  })

  it('can be undone by a failover when the target is lost before it writes', () => {
    const { a } = begin()
    a.secondaries.set('b', { lagMs: 0, hasEverything: true })
    a.record = failOver(a.run().record, 'a', true)
    assert.equal(a.run().data.is, 'writable')
    assert.equal(a.record.term?.number, 3)
  })
})

describe('a failover', () => {
  it('lets the old primary write until it learns of a higher term', () => {
    const { b, meet, states } = threeRegions()
    b.record = failOver(b.record, 'b', true)
    b.run()
    assert.deepEqual(states(), ['writable', 'writable', 'following'])
    meet()
    assert.deepEqual(states(), ['following', 'writable', 'following'])
  })

  it('has one winner when two regions fail over at once, and the loser needs a complete copy', () => {
    const { b, c, meet, states } = threeRegions()
    for (const each of [b, c]) each.record = failOver(each.record, each.name, true)
    b.run()
    c.run()
    meet()
    assert.deepEqual(states(), ['following', 'following', 'writable'])
    assert.deepEqual(b.role, { is: 'secondary', term: { number: 2, primary: 'c' }, continuation: null })
  })

  it('is refused without a complete copy', () => {
    assert.throws(() => failOver(threeRegions().b.record, 'b', false), /base backup/)
  })
})

describe('removal', () => {
  it('makes a secondary writable, also if another region has removed it', () => {
    const { a, b, meet, states } = threeRegions()
    a.record = removeMember(a.record, 'b', 'a')
    meet()
    assert.deepEqual(states(), ['writable', 'writable', 'following'])
    assert.equal(b.role, undefined)
  })

  it('is refused for a primary with secondaries, as is the deletion of a global cluster with members', () => {
    const { a } = threeRegions()
    assert.throws(() => removeMember(a.record, 'a', 'a'), /Remove the secondary clusters first/)
    assert.throws(() => deleteGlobal(a.record), /is not empty/)
  })

  it('promotes the replicas of a deleted source', () => {
    const { a, meet, states } = threeRegions('replicas')
    a.data = { is: 'absent' }
    meet()
    assert.deepEqual(states(), ['absent', 'writable', 'writable'])
  })
})

describe('copies of the record', () => {
  it('give the same result in any order', () => {
    const { a, b, c } = threeRegions()
    a.record = withDefinition(removeMember(a.record, 'c', 'a'), 'a', { name: 'one' })
    b.record = withDefinition(failOver(b.record, 'b', true), 'b', { name: 'two' })
    c.record = failOver(c.record, 'c', true)
    const [x, y, z] = [a.run().record, b.run().record, c.run().record]
    const [first, ...others] = [
      [x, y, z],
      [x, z, y, x],
      [y, x, z],
      [z, z, y, x],
    ].map((copies) => copies.reduce<GlobalRecord | undefined>((mine, each) => mergeGlobal(mine, each, 'd'), undefined))
    for (const other of others) assert.deepEqual(other, first)
    assert.deepEqual(first && membersOf(first).map(({ id }) => id), ['a', 'b'])
  })
})

describe('a stopped cluster', () => {
  it('can take over, unless it has recorded that it follows another primary', () => {
    const { record } = threeRegions().a
    const stopped: ClusterData = { is: 'stopped', end: 'end', applied: null }
    assert.deepEqual(
      membersOf(record).map((each) => canTakeOver(each, stopped)),
      [true, false, false],
    )
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Entry } from '../interface/entry.ts'
import { type ApplyEvent, type ApplyOptions, newApplyOrder, orderApply } from './apply-order.ts'

const entries = (after: number, ...ids: string[]): ApplyEvent<null> => ({
  type: 'entries',
  after,
  entries: ids.map((id): Entry<null> => ({ id, writeKeys: [], sharedKeys: [], changesSchema: false, body: null })),
})
const prepared = (id: string): ApplyEvent<null> => ({ type: 'prepared', id })
const release = (id: string): ApplyEvent<null> => ({ type: 'release', id })
const DONE: ApplyEvent<null> = { type: 'done' }

/** Returns the effects other than `applied`, and the position at the end. */
function run(events: readonly ApplyEvent<null>[], options: ApplyOptions<null> = {}): (string | number)[] {
  const state = newApplyOrder(0, options)
  const effects = events.flatMap((event) => orderApply(state, event)).filter(({ type }) => type !== 'applied')
  const texts = effects.map(
    (effect) => `${effect.type} ${'id' in effect ? effect.id : effect.entries.map(({ id }) => id)}`,
  )
  return [...texts, state.applied]
}

describe('the order of applying', () => {
  it('lets an own commit wait for the earlier entries of others', () => {
    assert.deepEqual(run([prepared('c'), prepared('d'), entries(0, 'a', 'b', 'c', 'd', 'e'), DONE, DONE]), [
      'apply a,b',
      'commit-prepared c,d',
      'apply e',
      4,
    ])
  })

  it('applies the rows of a transaction that was rolled back and accepted', () => {
    assert.deepEqual(run([prepared('b'), entries(0, 'a', 'b'), release('b'), release('b'), DONE, DONE]), [
      'apply a',
      'rollback-prepared b',
      'apply b',
      2,
    ])
  })

  it('does not roll back a transaction that is being committed', () => {
    assert.deepEqual(run([prepared('a'), entries(0, 'a'), release('a'), DONE]), ['commit-prepared a', 1])
  })

  it('skips repeated entries, and stops at a gap', () => {
    assert.deepEqual(run([entries(0, 'a'), entries(0, 'a', 'b'), DONE, DONE]), ['apply a', 'apply b', 2])
    assert.throws(() => run([entries(1, 'b')]), /missing/)
  })

  it('applies an entry alone that fills a batch', () => {
    const shareOf = ({ id }: Entry<null>): number => (id === 'ddl' ? Number.POSITIVE_INFINITY : 0.1)
    assert.deepEqual(run([entries(0, 'a', 'ddl', 'b', 'c'), DONE, DONE], { shareOf }), [
      'apply a',
      'apply ddl',
      'apply b,c',
      2,
    ])
  })

  it('commits out of turn only when a test asks for it', () => {
    assert.deepEqual(run([prepared('b'), entries(0, 'a', 'b'), DONE], { skipsApplyOrder: true }), [
      'commit-prepared b',
      'apply a',
      0,
    ])
  })
})

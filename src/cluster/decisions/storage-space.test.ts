import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { SpaceLevel } from '../../protocol/calls.ts'
import { sizeText } from '../../system/text/size-text.ts'
import { INITIAL_REPORTED_SPACE, nextReportedSpace, spaceAdvice, storageSpace } from './storage-space.ts'

const levelOf = (...levels: readonly SpaceLevel[]): SpaceLevel | undefined =>
  storageSpace(
    levels.map((level, i) => ({ node: `n${i}`, level, freeBytes: 100 + i })),
    levels.length,
  )?.level

describe('the storage of a region', () => {
  it('has the level of a write quorum of its nodes', () => {
    assert.equal(levelOf('ample', 'ample', 'ample', 'ample', 'ample', 'ample'), 'ample')
    assert.equal(levelOf('full', 'full', 'full', 'ample', 'ample', 'ample'), 'full')
    assert.equal(levelOf('no-growth', 'full', 'no-growth', 'no-growth', 'ample', 'ample'), 'no-growth')
    assert.equal(levelOf('full', 'ample', 'ample'), 'low')
    assert.equal(levelOf('full', 'full', 'ample'), 'full')
    assert.equal(levelOf('full'), 'full')
    assert.equal(storageSpace([], 6), null)
  })

  it('is low as soon as one node is', () => {
    assert.equal(levelOf('full', 'full', 'ample', 'ample', 'ample', 'ample'), 'low')
    assert.equal(levelOf('low', 'ample', 'ample', 'ample', 'ample', 'ample'), 'low')
  })

  it('comes with advice', () => {
    for (const level of ['low', 'scarce', 'no-growth', 'full'] as const)
      assert.match(
        spaceAdvice({ level, freeBytes: 3 << 20, nodes: [] }) ?? '',
        /3 MiB are free.*storage\.md#disk-space/,
      )
    assert.equal(spaceAdvice({ level: 'ample', freeBytes: 1, nodes: [] }), null)
    assert.equal(sizeText(1.55 * 2 ** 30), '1.5 GiB')
  })
})

describe('users are reported', () => {
  it('of less space at once, and of more space when it lasts', () => {
    let reported = nextReportedSpace(INITIAL_REPORTED_SPACE, 'no-growth', 0)
    assert.equal(reported.level, 'no-growth')
    for (const atMs of [1000, 20_000]) reported = nextReportedSpace(reported, 'low', atMs)
    assert.equal(reported.level, 'no-growth')
    reported = nextReportedSpace(reported, 'no-growth', 21_000)
    reported = nextReportedSpace(reported, 'low', 40_000)
    assert.equal(reported.level, 'no-growth')
    reported = nextReportedSpace(reported, 'ample', 70_000)
    assert.equal(reported.level, 'ample')
    assert.equal(nextReportedSpace(reported, 'full', 70_001).level, 'full')
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { crossRegionProblem, isCurrent, memberProblem, upgradeProblem, weaknessOf } from './etcd-versions.ts'

describe('releases of etcd', () => {
  it('are installed from 3.5.26 up to the last 3.7', () => {
    const versions = ['3.4.40', '3.5.9', '3.5.25', '3.5.26', '3.5.100', '3.6.0', '3.7.0', '3.8.0', '3.10.0', '4.0.0']
    assert.deepEqual(versions.filter(isCurrent), ['3.5.26', '3.5.100', '3.6.0', '3.7.0'])
  })

  it('have a warning until then', () => {
    assert.match(weaknessOf('3.4.23') ?? '', /out of support/)
    assert.match(weaknessOf('3.5.2') ?? '', /corrupt/)
    assert.match(weaknessOf('3.5.3') ?? '', /upgraded to 3\.6/)
    assert.deepEqual(['3.5.26', '3.7.1'].map(weaknessOf), [undefined, undefined])
  })

  it('skip no minor version, and reach 3.6 only through a late 3.5', () => {
    for (const [from, to] of [
      ['3.4.23', '3.5.30'],
      ['3.5.16', '3.5.30'],
      ['3.5.26', '3.6.5'],
      ['3.6.5', '3.6.5'],
    ] as const)
      assert.equal(upgradeProblem(from, to), undefined)
    for (const from of ['3.4.23', '3.5.19', '3.5.25'])
      assert.match(upgradeProblem(from, '3.6.5') ?? '', /3\.5\.26 or a later 3\.5 before 3\.6\.5/)
    assert.match(upgradeProblem('3.5.30', '3.7.0') ?? '', /to 3\.6 before/)
  })

  it('join a cluster whose oldest member has their minor version, or the one before', () => {
    const mixed = ['3.5.30', '3.4.23']
    for (const version of mixed) assert.equal(memberProblem(version, mixed), undefined)
    assert.equal(memberProblem('3.5.16', ['3.5.30']), undefined)
    assert.equal(memberProblem('3.6.5', ['3.5.30']), undefined)
    assert.match(memberProblem('3.6.5', mixed) ?? '', /the region's etcd 3\.4\.23 must be upgraded/)
    assert.match(memberProblem('3.6.5', ['3.5.30', '3.5.9']) ?? '', /3\.5\.9 must be upgraded/)
    assert.match(memberProblem('3.4.23', ['3.5.30']) ?? '', /older than the region's 3\.5\.30/)
    assert.match(memberProblem('3.5.1', ['3.5.1']) ?? '', /corrupt/)
  })
})

it('a cross-region etcd takes current releases that are not older than its minor version', () => {
  for (const version of ['3.4.23', '3.5.16', '3.8.0'])
    assert.match(`${crossRegionProblem(version, [])}`, /needs a release/)
  assert.equal(crossRegionProblem('3.6.4', ['3.5.30']), undefined)
  assert.equal(crossRegionProblem('3.5.26', ['3.6.4', '3.5.30']), undefined)
  assert.match(`${crossRegionProblem('3.5.30', ['3.6.4'])}`, /cannot join/)
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { POSTGRES } from '../../../engine/postgres/engine-kind.ts'
import { ApiError } from '../../errors/api-error.ts'
import { parseUpgrade } from './engine-versions.ts'

describe('the version in a request to change a cluster', () => {
  const [first, last] = POSTGRES.versions.available().filter(({ major }) => major === '17')
  assert(first !== undefined && last !== undefined)
  const upgrade = (from: string, wanted?: string) => parseUpgrade(POSTGRES, from, wanted)

  it('can be a later release of the same major version, or the present one', () => {
    assert.equal(upgrade(first.name, last.name), last.name)
    assert.equal(upgrade(first.name, first.name), first.name)
    assert.equal(upgrade(first.name), undefined)
    // A release that is no longer offered.
    assert.equal(upgrade('17.2', '17.2'), '17.2')
    assert.equal(upgrade('17.2', first.name), first.name)
  })

  it('can be the major version, which never means an earlier release', () => {
    assert.equal(upgrade(last.name, '17'), last.name)
  })

  it('is refused with the possible ones when it is earlier, of another major version or unknown', () => {
    const refusals = [
      [last.name, first.name, /Cannot upgrade aurora-postgresql from 17\.\d+ to 17\.\d+\. Valid targets: 18\.\d+\.$/],
      [first.name, '14', new RegExp(`from ${first.name} to 14\\.\\d+\\. Valid targets: ${last.name}, 18\\.\\d+\\.$`)],
      [first.name, '17.99', /^Cannot find version 17\.99 for aurora-postgresql\. Available here: .*17\./],
    ] as const
    for (const [from, wanted, message] of refusals)
      assert.throws(
        () => upgrade(from, wanted),
        (error) =>
          error instanceof ApiError && error.code === 'InvalidParameterCombination' && message.test(error.message),
        `${from} to ${wanted}`,
      )
  })
})

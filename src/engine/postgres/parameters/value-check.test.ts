import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { refusalReason } from '../parameter-trials/trial-start.ts'
import { findRefusedValue } from './value-check.ts'

const AT = '2026-12-20 02:59:08.210 GMT [25906]'

describe("PostgreSQL's error message about a parameter", () => {
  it('contains the name of the invalid one in any case, and sometimes a detail', () => {
    const parameters = { work_mem: '64', timezone: 'Nowhere', max_stack_depth: '20000000' }
    const zone = `${AT} FATAL:  invalid value for parameter "TimeZone": "Nowhere"\n`
    assert.deepEqual(findRefusedValue(zone, parameters), {
      name: 'timezone',
      reason: 'invalid value for parameter "TimeZone": "Nowhere"',
    })
    const detail = '"max_stack_depth" must not exceed 7680kB.'
    const stack = `${AT} FATAL:  invalid value for parameter "max_stack_depth": 20000000\n${AT} DETAIL:  ${detail}\n`
    assert.deepEqual(findRefusedValue(stack, parameters), { name: 'max_stack_depth', reason: detail })
  })

  it('is not confused with other messages', () => {
    const line = `${AT} LOG:  skipping missing configuration file "/postgresql.auto.conf"\n`
    assert.equal(findRefusedValue(line, { work_mem: '64' }), undefined)
  })

  it('is extracted from the error of a start', () => {
    const message = 'could not access file "nosuch": No such file or directory'
    assert.equal(refusalReason(`PostgreSQL did not start: ${message} (it exited with status 1)`), message)
    assert.equal(refusalReason(`PostgreSQL refused a session: ${message}`), message)
  })
})

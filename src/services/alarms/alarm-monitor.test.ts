import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FakeRegion } from '../../../test/support/fakes/fake-region.ts'
import { ServiceSchedule } from '../../control/accounts/service-schedule.ts'
import { nextSlice } from '../../system/time/time-slices.ts'
import { MINUTE_MS } from '../metrics/metric-history.ts'
import { type AlarmDefinition, defineAlarm, findAlarm } from './alarm-records.ts'

const SERIES = { metric: 'Deadlocks', unit: 'Count', dimensions: {} } as const
const ALARM: AlarmDefinition = {
  ...{ ...SERIES, name: 'any', namespace: 'AWS/RDS', actionsEnabled: true, statistic: 'Sum', periodSeconds: 60 },
  ...{ evaluationPeriods: 1, comparison: 'GreaterThanThreshold', threshold: 0 },
}

describe('the monitor of alarms', () => {
  it('evaluates the alarms of each account with its own metrics, every minute until it is stopped', async (context) => {
    await using fake = await FakeRegion.start()
    const region = fake.control
    context.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: 100 * MINUTE_MS + 5000 })
    region.accounts.create('member', Date.now())
    const accounts = [...region.accounts.all()]
    const schedule = new ServiceSchedule(region.accounts, assert.fail)
    schedule.start()
    for (const { plane } of accounts) defineAlarm(plane.database, ALARM, Date.now())
    const afterMinute = async (...values: number[]) => {
      for (const [i, value] of values.entries()) accounts[i]?.metrics.record(Date.now(), SERIES, value)
      context.mock.timers.tick(MINUTE_MS)
      // Slices are resumed in the order of their calls, and the work for each account may need two.
      for (let i = 0; i <= 2 * accounts.length; i++) await nextSlice()
      return accounts.map(({ plane }) => findAlarm(plane.database, ALARM.name)?.status.state)
    }
    assert.deepEqual(await afterMinute(1), ['ALARM', 'INSUFFICIENT_DATA'])
    assert.deepEqual(await afterMinute(0, 1), ['OK', 'ALARM'])
    await schedule.stop()
    assert.deepEqual(await afterMinute(1, 0), ['OK', 'ALARM'])
    context.mock.timers.reset()
  })
})

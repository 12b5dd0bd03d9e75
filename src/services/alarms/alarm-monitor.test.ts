import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FakeRegion } from '../../../test/fake-region.ts'
import { MINUTE_MS } from '../metrics/metric-history.ts'
import { startAlarmMonitor } from './alarm-monitor.ts'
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
    const stop = startAlarmMonitor(region.accounts, assert.fail)
    for (const { plane } of accounts) defineAlarm(plane.database, ALARM, Date.now())
    const afterMinute = (...values: number[]) => {
      for (const [i, value] of values.entries()) accounts[i]?.metrics.record(Date.now(), SERIES, value)
      context.mock.timers.tick(MINUTE_MS)
      return accounts.map(({ plane }) => findAlarm(plane.database, ALARM.name)?.status.state)
    }
    assert.deepEqual(afterMinute(1), ['ALARM', 'INSUFFICIENT_DATA'])
    assert.deepEqual(afterMinute(0, 1), ['OK', 'ALARM'])
    stop()
    assert.deepEqual(afterMinute(1, 0), ['OK', 'ALARM'])
    context.mock.timers.reset()
  })
})

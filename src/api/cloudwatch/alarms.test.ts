import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { AlarmHistoryItem, MetricAlarm, PutMetricAlarmInput } from '@aws-sdk/client-cloudwatch'
import { AccountClients, userWithPolicy } from '../../../test/support/api/account-fixture.ts'
import { suiteApi } from '../../../test/support/api/api-server.ts'
import { type Signing, send } from '../../../test/support/api/signed-request.ts'
import { evaluateAlarms } from '../../services/alarms/alarm-monitor.ts'
import { MetricHistory, MINUTE_MS } from '../../services/metrics/metric-history.ts'

const SERIES = { metric: 'DatabaseConnections', unit: 'Count', dimensions: { DBClusterIdentifier: 'shop' } } as const
const METRIC = {
  Namespace: 'AWS/RDS',
  MetricName: SERIES.metric,
  Dimensions: [{ Name: 'DBClusterIdentifier', Value: 'shop' }],
}
const ALARM = {
  ...METRIC,
  ...({
    Statistic: 'Maximum',
    Period: 60,
    EvaluationPeriods: 2,
    ComparisonOperator: 'GreaterThanThreshold',
    Threshold: 10.5,
  } as const),
}

describe('an alarm', () => {
  const api = suiteApi()

  async function call(operation: string, input: object = {}, signing: Signing = api) {
    using clients = new AccountClients(signing)
    return await clients.call('monitoring', operation, { ...input })
  }
  const put = (AlarmName: string, more: Partial<PutMetricAlarmInput> = {}, signing?: Signing) =>
    call('PutMetricAlarm', { ...ALARM, AlarmName, ...more }, signing)
  const list = async (input: object, operation = 'DescribeAlarms') =>
    (await call(operation, input)).MetricAlarms as MetricAlarm[]
  const find = async (name: string) => (await list({ AlarmNames: [name] }))[0]

  /** Simulates a region that starts now. @returns a function that measures a value for a minute, and returns the state after it */
  function startRegion(name: string, startedMs = 0) {
    const metrics = new MetricHistory()
    let nowMs = Math.max(startedMs, Date.now())
    return async (value?: number) => {
      if (value !== undefined) metrics.record(nowMs, SERIES, value)
      nowMs += MINUTE_MS
      await evaluateAlarms({ plane: api.plane.accounts.of(undefined).plane, metrics }, { nowMs, startedMs })
      return (await find(name))?.StateValue
    }
  }

  it('follows its metric, and has a history that outlives it', async () => {
    await put('busy')
    assert.equal((await find('busy'))?.StateValue, 'INSUFFICIENT_DATA')
    const minute = startRegion('busy')
    assert.deepEqual([await minute(3), await minute(20), await minute(30)], ['OK', 'OK', 'ALARM'])
    assert.match(
      (await find('busy'))?.StateReason ?? '',
      /2 out of the last 2 datapoints \[20, 30\] were greater than the threshold \(10\.5\)/,
    )
    await put('busy', { AlarmDescription: 'keeps its state' })
    assert.equal((await find('busy'))?.StateValue, 'ALARM')
    assert.deepEqual([await minute(3), await minute(), await minute(), await minute()], ['OK', 'OK', 'OK', 'OK'])
    assert.equal(await minute(), 'INSUFFICIENT_DATA')
    await call('DeleteAlarms', { AlarmNames: ['unknown', 'busy'] })
    assert.equal(await find('busy'), undefined)
    const query = { AlarmName: 'busy', HistoryItemType: 'StateUpdate', MaxRecords: 3 }
    const first = await call('DescribeAlarmHistory', query)
    const second = await call('DescribeAlarmHistory', { ...query, NextToken: first.NextToken })
    const items = [first, second].flatMap((page) => page.AlarmHistoryItems as AlarmHistoryItem[])
    const states = items.map(({ HistoryData = '' }) => JSON.parse(HistoryData).newState.stateValue)
    assert.deepEqual([states, second.NextToken], [['INSUFFICIENT_DATA', 'OK', 'ALARM', 'OK'], undefined])
  })

  it('has periods that slide by the minute', async () => {
    await put('sum', { Statistic: 'Sum', Period: 180, EvaluationPeriods: 1 })
    const minute = startRegion('sum')
    const states = []
    for (const value of [4, 4, 4, 0, 7, 0]) states.push(await minute(value))
    assert.deepEqual(states, ['OK', 'OK', 'ALARM', 'OK', 'ALARM', 'OK'])
  })

  it('gets no data of another namespace, unit or dimension', async () => {
    await put('other 1', { Namespace: 'AWS/EC2' })
    await put('other 2', { Unit: 'Bytes' })
    await put('other 3', { Dimensions: [] })
    await startRegion('other 1')(1)
    assert.equal((await list({ AlarmNamePrefix: 'other', StateValue: 'INSUFFICIENT_DATA' })).length, 3)
  })

  it('keeps its state over the gap in the metrics before a restart', async () => {
    await put('quiet', { TreatMissingData: 'breaching' })
    assert.equal(await startRegion('quiet')(1), 'OK')
    const minute = startRegion('quiet', Date.now() + 10 * MINUTE_MS)
    assert.deepEqual([await minute(), await minute(20), await minute(20)], ['OK', 'OK', 'ALARM'])
  })

  it('has a state that was set until it is evaluated', async () => {
    await put('tried')
    const state = { AlarmName: 'tried', StateValue: 'ALARM', StateReason: 'a test' }
    await assert.rejects(call('SetAlarmState', { ...state, StateReasonData: '{' }), /must be JSON/)
    await assert.rejects(call('SetAlarmState', { ...state, AlarmName: 'unknown' }), { name: 'ResourceNotFound' })
    await call('SetAlarmState', state)
    assert.equal((await find('tried'))?.StateReason, 'a test')
    assert.equal(await startRegion('tried')(1), 'OK')
  })

  it('is described as it was defined, in all protocols', async () => {
    const more = {
      AlarmDescription: 'a <b>',
      DatapointsToAlarm: 1,
      TreatMissingData: 'ignore',
      Unit: 'Count',
      AlarmActions: [],
    } as const
    await put('Shop: größer', { ...more, AlarmActions: [] })
    await call('DisableAlarmActions', { AlarmNames: ['Shop: größer'] })
    const [found] = await list({ ...METRIC, Unit: 'Count' }, 'DescribeAlarmsForMetric')
    assert.partialDeepStrictEqual(found, { ...ALARM, ...more, AlarmName: 'Shop: größer', ActionsEnabled: false })
    const { text } = await send(api, 'Action=DescribeAlarms&AlarmNamePrefix=Shop', { service: 'monitoring' })
    assert.match(text, /<AlarmDescription>a &lt;b&gt;<.*<Threshold>10.5</)
  })

  it('is refused with actions that are not topics, and with what cannot be evaluated', async () => {
    const topic = 'arn:aws:sns:local-1:111122223333:team'
    const cases: readonly [Partial<PutMetricAlarmInput>, RegExp][] = [
      [{ AlarmActions: ['arn:aws:automate:local-1:ec2:stop'] }, /AlarmActions must be ARNs of SNS topics/],
      [{ OKActions: [topic.replace('local-1', 'local-2')] }, /OKActions must be ARNs of SNS topics in local-1/],
      [{ InsufficientDataActions: Array(6).fill(topic) }, /at most 5 actions/],
      [{ ExtendedStatistic: 'p99' }, /percentiles/],
      [{ Metrics: [{ Id: 'a', Expression: 'b' }] }, /one metric/],
      [{ ComparisonOperator: 'LessThanLowerThreshold' }, /ComparisonOperator must be/],
      [{ Period: 30 }, /multiple of 60/],
      [{ Period: 86_400 }, /kept for a day/],
      [{ EvaluationPeriods: 0 }, /EvaluationPeriods must be/],
      [{ DatapointsToAlarm: 3 }, /between 1 and 2/],
      [{ Threshold: undefined }, /Threshold must be/],
      [{ TreatMissingData: 'bad' }, /TreatMissingData must be/],
      [{ AlarmName: 'a\nb' }, /control characters/],
      [{ Dimensions: [...METRIC.Dimensions, ...METRIC.Dimensions] }, /each with another name/],
    ]
    for (const [more, message] of cases)
      await assert.rejects(put('refused', more), { name: 'ValidationException', message })
    assert.equal(await find('refused'), undefined)
  })

  it('has tags, which are deleted with it', async () => {
    const tag = (Key: string) => ({ Key, Value: 'v' })
    await put('tagged', { Tags: [tag('a'), tag('b')] })
    await put('tagged', { Tags: [tag('ignored')] })
    const ResourceARN = (await find('tagged'))?.AlarmArn
    await call('TagResource', { ResourceARN, Tags: [tag('c')] })
    await call('UntagResource', { ResourceARN, TagKeys: ['a'] })
    assert.deepEqual(await call('ListTagsForResource', { ResourceARN }), { Tags: [tag('b'), tag('c')] })
    await call('DeleteAlarms', { AlarmNames: ['tagged'] })
    await assert.rejects(call('ListTagsForResource', { ResourceARN }), { name: 'ResourceNotFoundException' })
  })

  it('needs the right to its ARN', async () => {
    const user = await userWithPolicy(api, 'team', [
      { Effect: 'Allow', Action: 'cloudwatch:*', Resource: 'arn:aws:cloudwatch:*:*:alarm:team-*' },
    ])
    await put('team-a', {}, user)
    await put('private')
    const request = {
      ...{
        ...ALARM,
        AlarmName: 'private',
        AlarmNames: ['team-a', 'private'],
        ResourceARN: (await find('private'))?.AlarmArn,
      },
      ...{ StateValue: 'OK', StateReason: 'x', Tags: [], TagKeys: [] },
    }
    for (const operation of [
      ...[
        'PutMetricAlarm',
        'DeleteAlarms',
        'DescribeAlarms',
        'DescribeAlarmsForMetric',
        'DescribeAlarmHistory',
        'SetAlarmState',
      ],
      ...['EnableAlarmActions', 'DisableAlarmActions', 'ListTagsForResource', 'TagResource', 'UntagResource'],
    ])
      await assert.rejects(call(operation, request, user), { name: 'AccessDenied' }, operation)
    await assert.rejects(call('DescribeAlarms', {}, user), { name: 'AccessDenied' })
    assert.equal((await find('team-a'))?.AlarmName, 'team-a')
  })
})

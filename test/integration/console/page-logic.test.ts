/** The pure modules of the console's page. They are tested here, because the page's own folder has no types of Node. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { consoleAddress } from '../../../src/cli/accounts/console-address.ts'
import { awsCommand, borealisStep, withoutPassword } from '../../../src/console/page/actions/aws-command.ts'
import { encodeForm } from '../../../src/console/page/api/query-input.ts'
import { peakRange, periodSeconds } from '../../../src/console/page/load/time-range.ts'
import { firingRanges, periodsOf, valuesIn } from '../../../src/console/page/metrics/metric-series.ts'

describe('the equivalent command', () => {
  const command = (input: Parameters<typeof encodeForm>[0]) =>
    awsCommand({ operation: 'ModifyDBCluster', input })
      .replaceAll(' \\\n ', '')
      .replace('aws rds modify-db-cluster ', '')

  it("has the names of AWS's command line", () => {
    assert.equal(
      command({
        EnableIAMDatabaseAuthentication: false,
        Port: undefined,
        ServerlessV2ScalingConfiguration: { MinCapacity: 0 },
      }),
      `--no-enable-iam-database-authentication --serverless-v2-scaling-configuration '{"MinCapacity":0}'`,
    )
  })

  it('quotes values for the shell, and shows no password', () => {
    assert.equal(command({ Name: "it's $(x)" }), `--name 'it'\\''s $(x)'`)
    assert.equal(command({ Name: '-1', MasterUserPassword: 'secret' }), '--name=-1 --master-user-password "$PASSWORD"')
  })
})

describe("the command for one of Borealis's own operations", () => {
  it('quotes its arguments', () => {
    const step = borealisStep('RetryImport', { ImportId: 'a' }, ['import', false, '$(x)'])
    assert.equal(awsCommand(step), "borealis import '$(x)'")
  })

  it('has no password in the URL of a source', () => {
    assert.equal(withoutPassword('mysql://me:a@b:c@db:3306/app'), 'mysql://me@db:3306/app')
    assert.equal(withoutPassword('mysql://db:3306?password=a@b&user=me'), 'mysql://db:3306?user=me')
    assert.equal(withoutPassword('mysql://me@db:3306?sslmode=require&Password=a'), 'mysql://me@db:3306?sslmode=require')
  })
})

describe('a form of the query protocol', () => {
  it('numbers the items of lists, and omits what is undefined', () => {
    const form = encodeForm({ A: undefined, Filters: [{ Name: 'a b', Values: ['&'] }] })
    assert.equal(form, 'Filters.member.1.Name=a+b&Filters.member.1.Values.member.1=%26')
  })
})

describe('charts of metrics', () => {
  const MINUTE = 60_000

  it('use whole periods, for at least three minutes and at most a day', () => {
    const shape = (fromMinute: number, toMinute: number) => {
      const { fromMs, toMs, periodMs, startsMs } = periodsOf({ fromMs: fromMinute * MINUTE, toMs: toMinute * MINUTE })
      return [fromMs / MINUTE, toMs / MINUTE, periodMs / MINUTE, startsMs.length]
    }
    assert.deepEqual(shape(40.5, 100.5), [40, 101, 1, 61])
    assert.deepEqual(shape(99.9, 100), [97, 100, 1, 3])
    assert.deepEqual(shape(0, 1_000_002), [998_560, 1_000_005, 5, 289])
  })

  it('tell a gap from a zero', () => {
    const periods = periodsOf({ fromMs: 0, toMs: 4 * MINUTE })
    const points = new Map([0, 1, 3].map((minute) => [minute * MINUTE, minute === 1 ? 0 : 7]))
    assert.deepEqual(valuesIn(periods, points), [7, 0, null, 7])
  })

  it('find when an alarm has fired, also before and after the known changes', () => {
    const changes = [
      { atMs: 1, from: 'ALARM', to: 'OK' },
      { atMs: 2, from: 'OK', to: 'ALARM' },
    ]
    assert.deepEqual(firingRanges(changes, 'ALARM'), [
      { fromMs: -Infinity, toMs: 1 },
      { fromMs: 2, toMs: Infinity },
    ])
    assert.deepEqual(firingRanges([], 'ALARM'), [{ fromMs: -Infinity, toMs: Infinity }])
    assert.deepEqual(firingRanges([], 'OK'), [])
  })
})

describe('the load chart', () => {
  it('uses the shortest period that fits, and that is still kept', () => {
    const [HOUR, NOW] = [3_600_000, 2e12]
    const period = (agoMs: number, lengthMs: number) =>
      periodSeconds({ fromMs: NOW - agoMs, toMs: NOW - agoMs + lengthMs }, NOW)
    assert.deepEqual([period(HOUR, HOUR / 4), period(HOUR, HOUR), period(24 * HOUR, 24 * HOUR)], [1, 60, 300])
    assert.deepEqual([period(200 * HOUR, HOUR / 4), period(2000 * HOUR, HOUR)], [60, 3600])
  })

  it('finds the whole peak', () => {
    const ends = [1, 2, 3, 4, 5].map((minute) => minute * 60_000)
    assert.deepEqual(peakRange(ends, [1, 6, 9, null, 8], 60_000), { fromMs: 60_000, toMs: 180_000 })
    assert.equal(peakRange(ends, [0, 0, null, 0, 0], 60_000), undefined)
  })
})

describe('the address in a link', () => {
  it('has HTTPS unless it is of this machine', () => {
    const given = [
      '127.0.0.1:8200',
      '0.0.0.0:8200',
      '[::1]:1',
      '10.0.0.5:8200',
      'http://db:8200/console',
      'ftp://db',
      'a b',
    ]
    assert.deepEqual(
      given.map((text) => consoleAddress(text)?.origin),
      [
        'http://127.0.0.1:8200',
        'http://127.0.0.1:8200',
        'http://[::1]:1',
        'https://10.0.0.5:8200',
        'https://db:8200',
        undefined,
        undefined,
      ],
    )
  })
})

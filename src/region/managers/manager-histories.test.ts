import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { until } from '../../../test/support/harness/waiting.ts'
import { historyOperations, ownHistories } from '../../host/history-files.ts'
import { createHome, type Home, homeAt } from '../../host/home/home.ts'
import type { PeerAgent } from '../../host/insights/history-copies.ts'
import { SINGLE_MACHINE } from '../../host/peers/machine.ts'
import { DAY_MS, MINUTE_MS } from '../../services/metrics/metric-history.ts'
import { HistoryCopier } from './history-copier.ts'
import { StandbyHistories } from './manager-histories.ts'

const MEMBER = '123456789012'
const LAG = { metric: 'Lag', unit: 'Milliseconds', dimensions: { DBInstanceIdentifier: 'demo-1' } } as const
const QUEUE = { namespace: 'Shop', metric: 'Queue', unit: 'Count', dimensions: {} } as const

/** The agent's operations on a home, without the connection. */
function agentOf(home: Home): PeerAgent {
  const operations = historyOperations(home)
  const request = (operation: keyof typeof operations, argument: object) =>
    operations[operation](JSON.parse(JSON.stringify(argument)))
  return { request: request as PeerAgent['request'], close: () => {} }
}

describe('the CloudWatch logs and metrics of managers', () => {
  const nowMs = Date.now()
  let folder: string
  let hosts: { readonly home: Home; readonly agent: PeerAgent; readonly histories: StandbyHistories }[]
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-histories-'))
    hosts = ['a', 'b', 'c'].map((name) => {
      const home = homeAt(join(folder, name))
      createHome(home)
      return { home, agent: agentOf(home), histories: new StandbyHistories(home, assert.fail) }
    })
  })
  afterEach(() => {
    for (const { histories } of hosts) histories.close()
    rmSync(folder, { recursive: true })
  })
  const of = (host: number, member?: string) => hosts[host]!.histories.of(member)
  const copy = (from: number, to: number) => hosts[to]!.histories.copier.copyFrom(hosts[from]!.agent)
  function measure(host: number, value: number, atMs = nowMs, member?: string): void {
    of(host, member).metrics.record(atMs, LAG, value)
    of(host, member).metrics.store()
  }
  const sums = (host: number) =>
    of(host)
      .metrics.statistics(LAG, 0, nowMs + DAY_MS, MINUTE_MS)
      .map(({ count, sum }) => [count, sum])

  it('add up the values of a minute with a takeover, also those that arrive late or by another host', async () => {
    measure(0, 1)
    of(0).metrics.publish(nowMs, QUEUE, { count: 2, sum: 7, least: 3, most: 4 })
    measure(0, 2)
    await copy(0, 1)
    measure(0, 4)
    await copy(0, 2)
    measure(1, 8)
    assert.deepEqual(sums(1), [[3, 11]])
    for (const [from, to] of [
      [2, 1],
      [0, 1],
      [1, 0],
      [1, 2],
      [0, 2],
    ] as const)
      await copy(from, to)
    assert.deepEqual([sums(0), sums(1), sums(2)], Array(3).fill([[4, 15]]))
    assert.deepEqual(of(1).metrics.find(QUEUE), QUEUE)
    assert.equal(of(1).metrics.statistics(QUEUE, 0, nowMs + 1, MINUTE_MS)[0]?.sum, 7)
  })

  it('expire on a standby, as do values of a clock that was far ahead', async () => {
    for (const atMs of [nowMs - DAY_MS - MINUTE_MS, nowMs, nowMs + 9 * DAY_MS]) measure(0, 1, atMs)
    await copy(0, 1)
    await hosts[1]!.histories.expire(nowMs)
    await copy(1, 2)
    assert.deepEqual([sums(1), sums(2)], [[[1, 1]], [[1, 1]]])
  })

  it('stay apart by account, and are deleted with it on all hosts', async () => {
    measure(0, 1, nowMs, MEMBER)
    await of(0, MEMBER).logGroups.append('app', 'demo-1', [{ timeMs: 1, message: 'text' }], 1)
    for (const to of [1, 2]) await copy(0, to)
    assert.deepEqual([of(1).logGroups.groups(), sums(1), of(1, MEMBER).logGroups.groups().length], [[], [], 1])
    hosts[0]!.histories.close()
    const options = { peers: () => [], connect: () => assert.fail(), say: assert.fail }
    await new HistoryCopier({ ...options, home: hosts[0]!.home, historiesOf: () => undefined }).copyFrom(
      hosts[1]!.agent,
    )
    for (const [from, to] of [
      [0, 1],
      [2, 1],
      [1, 2],
    ] as const)
      await copy(from, to)
    assert.deepEqual(
      hosts.flatMap(({ home }) => ownHistories(home)),
      [],
    )
  })

  it('are copied from one host while another has an earlier version, which is reported', async (t) => {
    measure(0, 5)
    const earlier: PeerAgent = { request: () => Promise.reject(new Error('upgrade it')), close: () => {} }
    const said: string[] = []
    const standby = new StandbyHistories(hosts[1]!.home, (line) => said.push(line), {
      peers: () => ['host-1', 'host-3'].map((name) => ({ ...SINGLE_MACHINE, name })),
      connect: ({ name }) => (name === 'host-1' ? hosts[0]!.agent : earlier),
    })
    t.after(() => standby.close())
    standby.start()
    await until('it has caught up', () => standby.copier.hasCaughtUp && said.length > 0)
    standby.close()
    assert.deepEqual(said, ['the CloudWatch logs and metrics of host-3 are not copied: upgrade it'])
    assert.deepEqual(sums(1), [[1, 5]])
  })

  it('are the only files that an agent serves this way', async () => {
    const { agent } = hosts[0]!
    const from = { after: 0, seen: {} }
    await assert.rejects(agent.request('readHistory', { ...from, kind: 'control' as 'metrics' }), /kind/)
    await assert.rejects(agent.request('readHistory', { ...from, kind: 'metrics', member: '/../control' }), /member/)
  })
})

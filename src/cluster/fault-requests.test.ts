import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { FaultRequest, RequestedFault } from '../engine/interface/fault-request.ts'
import type { InstanceReport } from '../instance/messages/instance-report.ts'
import type { NodeFault } from '../storage/zone/node-faults.ts'
import type { Observation } from './decisions/availability.ts'
import { FaultRequests } from './fault-requests.ts'

const CLUSTER = { names: ['one', 'two', 'three'], writer: 'one' }

function setUp() {
  const told: [string, object][] = []
  const injected: [string, NodeFault][] = []
  const requests = new FaultRequests({
    tell: (instance, command) => told.push([instance, command]),
    nodes: () => ['a1', 'a2', 'b1'],
    inject: async (node, fault) => {
      if (node === 'b1') throw new Error('zone b does not answer')
      injected.push([node, fault])
    },
  })
  /** The report of an instance, which contains the request until it is answered. */
  const ask = async (fault: RequestedFault, id = 'x') => {
    const request: FaultRequest = { id, untilMs: Date.now() + 1000, fault }
    const report = { requests: [request] } as unknown as InstanceReport
    await requests.handleRequests([CLUSTER], new Map([['one', { report }]]) as unknown as Observation['seen'])
  }
  return { told, injected, ask }
}

describe('a fault that SQL requests', () => {
  it('is injected once, however often the request is reported', async () => {
    const { told, injected, ask } = setUp()
    for (let i = 0; i < 3; i++) await ask({ kind: 'disk-failure', percent: 5, index: 1, seconds: 10 })
    assert.deepEqual(told, [['one', { do: 'taken', id: 'x', problem: null }]])
    assert.equal(injected.length, 1)
    const [[node, fault] = []] = injected
    assert.equal(node, 'a2')
    assert.equal(fault?.kind, 'failing-disk')
    assert.ok(Math.abs((fault?.untilMs ?? 0) - Date.now() - 10_000) < 5000)
  })

  it('of a reader is injected into one reader or all', async () => {
    const { told, ask } = setUp()
    const stall = { do: 'stall', percent: 50, seconds: 9 }
    const taken = (id: string, problem: string | null) => ['one', { do: 'taken', id, problem }]
    const fault = { kind: 'replica-failure', percent: 49.6, seconds: 9 } as const
    await ask({ ...fault, replica: null }, 'all')
    await ask({ ...fault, replica: 'three' }, 'three')
    await ask({ ...fault, replica: 'one' }, 'writer')
    assert.deepEqual(told, [
      ['two', stall],
      ['three', stall],
      taken('all', null),
      ['three', stall],
      taken('three', null),
      taken('writer', 'the cluster has no reader one'),
    ])
  })

  it('that cannot be injected is answered with the reason', async () => {
    const { told, ask } = setUp()
    await ask({ kind: 'disk-congestion', percent: 5, index: 3, seconds: 10, msMin: 1, msMax: 2 }, 'far')
    await ask({ kind: 'disk-congestion', percent: 5, index: 2, seconds: 10, msMin: 1, msMax: 2 }, 'down')
    assert.deepEqual(told, [
      ['one', { do: 'taken', id: 'far', problem: 'index must be between 0 and 2' }],
      ['one', { do: 'taken', id: 'down', problem: 'zone b does not answer' }],
    ])
  })
})

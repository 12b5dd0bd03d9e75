import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { InstanceRequests } from './instance-requests.ts'
import type { StartRequest } from './interface/host-agent.ts'
import type { ObservedInstance } from './interface/observed-instance.ts'

/** Each step takes a turn of the event loop. */
function record(isPromoted = false) {
  const steps: string[] = []
  const seen = new Map<string, ObservedInstance>()
  const step = async (name: string, text: string, now: Partial<ObservedInstance>) => {
    steps.push(text)
    await nextTurn()
    seen.set(name, { ...seen.get(name), ...now } as ObservedInstance)
  }
  const requests = new InstanceRequests({
    seen: () => seen,
    start: ({ name, run }) => step(name, `start ${run}`, { run, phase: 'running' }),
    end: (name, how) => step(name, how, { phase: 'gone' }),
    promote: async ({ name, run }) => {
      await step(name, 'promote', isPromoted ? { run } : {})
      return isPromoted
    },
    remove: async () => {},
  })
  return { steps, seen, requests, start: (run: number) => requests.start({ name: 'demo-1', run } as StartRequest) }
}

describe('the start of an instance', () => {
  it('happens once, if it is repeated during the start or after it', async () => {
    const { steps, start } = record()
    await Promise.all([start(1), start(1)])
    await start(1)
    assert.deepEqual(steps, ['start 1'])
  })

  it('ends another run first', async () => {
    const { steps, start } = record()
    await Promise.all([start(1), start(2)])
    assert.deepEqual(steps, ['start 1', 'hand-over', 'start 2'])
  })

  for (const [isPromoted, expected] of [
    [true, ['promote']],
    [false, ['promote', 'kill', 'start 2']],
  ] as const)
    it(`takes the steps ${expected.join(', ')} for a reader that offers its promotion`, async () => {
      const { steps, seen, requests } = record(isPromoted)
      seen.set('demo-1', { run: 1, phase: 'running', report: { promotion: 'possible' } } as ObservedInstance)
      await requests.start({ name: 'demo-1', run: 2, role: 'writer' } as StartRequest)
      assert.deepEqual(steps, expected)
    })

  it('waits for an end, which a kill does not', async () => {
    const { steps, requests, start } = record()
    await start(1)
    const all = Promise.all([requests.end('demo-1', 'stop'), requests.end('demo-1', 'kill'), start(1)])
    assert.deepEqual(steps, ['start 1', 'stop', 'kill'])
    await all
    assert.deepEqual(steps, ['start 1', 'stop', 'kill', 'start 1'])
  })
})

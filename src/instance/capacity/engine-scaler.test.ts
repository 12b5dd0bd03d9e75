import assert from 'node:assert/strict'
import { it } from 'node:test'
import { EngineScaler } from './engine-scaler.ts'

const MIB = 1 << 20

it('does not take the work of its own resizing for load', async ({ mock }) => {
  mock.timers.enable({ apis: ['setInterval', 'setTimeout', 'Date'] })
  mock.method(performance, 'now', () => Date.now())
  const counters = { processorUs: 0, throttledPeriods: 0, memoryBytes: MIB, reclaimableBytes: 0, refaultedBytes: 0 }
  const capacities: number[] = []
  // Each of PostgreSQL's sessions reads the configuration again.
  const resize = async () => {
    counters.processorUs += 200_000
    return true
  }
  const scaler = new EngineScaler(
    {
      cgroup: { read: () => counters, limitProcessors: () => {}, limitMemory: async () => {} },
      memory: { fixedBytes: 256 * MIB, resize, close: () => {} },
      host: { acu: 64, vcpus: 32 },
      target: () => ({ minAcu: 0.5, maxAcu: 2, writerAcu: 0 }),
      sessions: () => 100,
      onDecision: ({ acu }) => acu !== capacities.at(-1) && capacities.push(acu),
      onError: (_, error) => assert.ifError(error),
    },
    0,
  )
  const run = async (seconds: number, vcpus: number): Promise<void> => {
    for (let i = 0; i < 10 * seconds; i++) {
      counters.processorUs += 100_000 * vcpus
      mock.timers.tick(100)
      await new Promise(setImmediate)
    }
  }
  await run(2, 1)
  capacities.length = 0
  await run(120, 0)
  assert.deepEqual(capacities, [2, 1.5, 1, 0.5])
  await run(1, 1)
  assert.equal(capacities.at(-1), 2)
  await scaler.stop()
})

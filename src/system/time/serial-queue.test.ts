import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { SerialQueue } from './serial-queue.ts'

it('refreshes once for all calls that arrive during a run, and with their state', async () => {
  const [queue, first] = [new SerialQueue(), Promise.withResolvers<void>()]
  const seen: number[] = []
  let state = 0
  const refresh = () => queue.refresh(() => (seen.push(state) === 1 ? first.promise : turn()))
  const calls = [refresh()]
  await turn()
  while (++state < 300) calls.push(refresh())
  first.resolve()
  await Promise.all(calls)
  assert.deepEqual(seen, [0, 300])
})

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { AnswerDeadline } from './answer-deadline.ts'

it('a health check that keeps timing out gets more time, until the engine is fast again', async (context) => {
  let nowMs = 0
  context.mock.method(performance, 'now', () => nowMs)
  const deadline = new AnswerDeadline()
  const succeeded: boolean[] = []
  for (const neededMs of [5000, 5000, 5000, 5000, 10, 5000]) {
    const check = async (deadlineMs: number): Promise<boolean> => {
      nowMs += Math.min(neededMs, deadlineMs)
      return neededMs <= deadlineMs
    }
    succeeded.push(await deadline.run(check))
  }
  assert.deepEqual(succeeded, [false, false, true, true, true, false])
})

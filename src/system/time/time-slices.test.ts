import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { forEachInSlices, nextSlice } from './time-slices.ts'

/** Each unit of work takes 1 ms of a fake clock. @returns the units done in each turn of the event loop */
async function workByTurn(context: TestContext, run: (work: () => void) => Promise<unknown>): Promise<number[]> {
  let nowMs = 0
  context.mock.method(performance, 'now', () => nowMs)
  const turns = [0]
  let isDone = false
  const count = (): void => void (isDone || (turns.push(0) && setImmediate(count)))
  setImmediate(count)
  await run(() => {
    nowMs++
    turns.push((turns.pop() ?? 0) + 1)
  })
  isDone = true
  return turns.filter((units) => units > 0)
}

describe('time slices', () => {
  it('divide a loop whose work never waits for the event loop', async (context) => {
    const turns = await workByTurn(context, (work) => forEachInSlices(Array(60).keys(), async () => work()))
    assert.deepEqual(turns, Array(10).fill(6))
  })

  it('are shared by tasks that are due at once, in order, and include the reactions to their promises', async (context) => {
    const order: number[] = []
    const task = async (number: number, work: () => void): Promise<void> => {
      await nextSlice()
      for (let i = 0; i < 20; i++) await null
      order.push(number)
      work()
    }
    const numbers = [...Array(50).keys()]
    const turns = await workByTurn(context, (work) => Promise.all(numbers.map((number) => task(number, work))))
    assert.deepEqual(turns, Array(10).fill(5))
    assert.deepEqual(order, numbers)
  })
})

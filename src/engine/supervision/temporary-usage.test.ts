import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkUsage, TemporaryFileLimit } from './temporary-usage.ts'

const GIB = 2 ** 30
const RESERVED_BYTES = GIB

describe('temporary files of an instance', () => {
  it('can use half of the unreserved disk space together', () => {
    const of = (freeGib: number, ...usedGib: readonly number[]) =>
      checkUsage(
        { freeBytes: freeGib * GIB, bytes: new Map(usedGib.map((gib, i) => [100 + i, gib * GIB])) },
        RESERVED_BYTES,
      )
    assert.equal(of(20).level, 'fine')
    assert.equal(of(10, 2, 2).level, 'fine')
    assert.equal(of(7, 2, 3).level, 'large')
    const tooLarge = of(5, 2, 3, 1)
    assert.deepEqual([tooLarge.level, tooLarge.largest], ['too-large', { owner: 101, bytes: 3 * GIB }])
    // Small sorts must also work on a full disk.
    assert.equal(of(0, 0.05).level, 'large')
    assert.equal(of(0, 0.07).level, 'too-large')
  })
})

describe('the limit of temporary files', () => {
  it('warns once, cancels the largest statement, and terminates its session if the files stay', async (t) => {
    let [nowMs, usedMib] = [0, 400]
    t.mock.method(performance, 'now', () => nowMs)
    const calls: string[] = []
    const limit = new TemporaryFileLimit(
      {
        name: 'demo-1',
        reservedDiskBytes: 0,
        measure: async () => new Map([[7, usedMib * 2 ** 20]]),
        end: async (owner, how) => calls.push(`${how} ${owner}`),
      },
      { onLimit: (kind, details) => calls.push(`${kind} ${Object.values(details)}`) },
    )
    const check = async (): Promise<string[]> => {
      await limit.check((1000 - usedMib) * 2 ** 20)
      return calls.splice(0)
    }
    await limit.check(1000 * 2 ** 20)
    assert.deepEqual(await check(), ['temporaryFilesLarge demo-1,400 MiB,500 MiB'])
    assert.deepEqual(await check(), [])
    usedMib = 600
    const limited = 'temporaryFilesLimited demo-1,500 MiB,7,600 MiB'
    assert.deepEqual(await check(), ['cancel 7', limited])
    assert.deepEqual(await check(), [])
    nowMs = 5000
    assert.deepEqual(await check(), ['terminate 7', limited])
  })
})

/** Tests of the checks that other tests rely on. */
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import type pg from 'pg'
import { type Lsn, lsn } from '../../../src/protocol/lsn.ts'
import { until } from '../harness/waiting.ts'
import { ClusterLoad } from './cluster-load.ts'
import { FAILED_ON_PURPOSE } from './tpcb.ts'

/** The outcomes of each client: transfers 0, 1 and 3 are acknowledged, 2 is rolled back, 4 is unknown. */
const ANSWERS = ['done', 'done', 'fails', 'done', 'ends'] as const
const CLIENTS = 2

describe('the transfers that exist at an LSN', () => {
  let load: ClusterLoad
  /** All transfers were requested after this LSN, and were durable at `by`. */
  const after = lsn(1000)
  let by: Lsn

  before(async () => {
    let asked = 0
    const connect = async (): Promise<pg.Client> => {
      if (asked >= CLIENTS * ANSWERS.length) throw new Error('nobody listens')
      let answer = 0
      const query = async (): Promise<void> => {
        asked++
        const next = ANSWERS[answer++]
        if (next === 'fails') throw Object.assign(new Error('not this one'), { code: FAILED_ON_PURPOSE })
        if (next === 'ends') throw new Error('Connection terminated unexpectedly')
      }
      return { query, end: async () => {} } as unknown as pg.Client
    }
    // The volume does not move on until all is done.
    const bounds = async () =>
      asked < CLIENTS * ANSWERS.length ? undefined : { durable: lsn(4000), reached: lsn(5000) }
    load = new ClusterLoad({ connect, bounds }, 1, CLIENTS, after)
    load.start()
    await until('all are asked', () => asked === CLIENTS * ANSWERS.length)
    await load.stop()
    by = lsn(5000)
  })

  const present = (...numbers: readonly (readonly number[])[]): Map<number, Set<number>> =>
    new Map(numbers.map((of, client) => [client, new Set(of)]))

  it('are valid with all acknowledged ones, with or without the unknown one', () => {
    assert.equal(load.acknowledged, 6)
    assert.deepEqual(load.problems, [])
    for (const at of [undefined, by, lsn(9000)]) {
      assert.deepEqual(load.judge(present([0, 1, 3], [0, 1, 3, 4]), at), [])
    }
  })

  it('are valid between the bounds if they are a prefix of what each client requested', () => {
    for (const there of [[], [0], [0, 1], [0, 1, 3]]) assert.deepEqual(load.judge(present(there, [0]), lsn(3000)), [])
    const [problem, ...others] = load.judge(present([0, 3], []), lsn(3000))
    assert.equal(problem, 'transfer 3 of client 0 exists, but 1 before it does not')
    assert.deepEqual(others, [])
  })

  it('are reported if an acknowledged one is missing', () => {
    for (const at of [undefined, by]) {
      const problems = load.judge(present([0, 1], [0, 1, 3]), at)
      assert.deepEqual(problems, ['transfer 3 of client 0 was acknowledged, durable at 5000, but does not exist'])
    }
    assert.equal(load.judge(present(), undefined).length, 6)
  })

  it('are reported if one was requested later', () => {
    const problems = load.judge(present([0], []), after)
    assert.deepEqual(problems, ['transfer 0 of client 0 was requested after 1000 but exists'])
    assert.deepEqual(load.judge(present([], []), after), [])
  })

  it('are reported if one was rolled back or never requested', () => {
    assert.deepEqual(load.judge(present([0, 1, 2, 3], [0, 1, 3])), [
      'transfer 2 of client 0 was rolled back but exists',
    ])
    assert.deepEqual(load.judge(present([0, 1, 3, 77], [0, 1, 3])), ['client 0 never requested 77'])
    assert.deepEqual(load.judge(present([0, 1, 3], [0, 1, 3], [0])), ['there is no client 2'])
  })

  it('determine the outcome of unknown ones, once', () => {
    load.settle(present([0, 1, 3], [0, 1, 3, 4]))
    assert.deepEqual(load.judge(present([0, 1, 3, 4], [0, 1, 3])), [
      'transfer 4 of client 0 was rolled back but exists',
      'transfer 4 of client 1 was acknowledged, durable at undefined, but does not exist',
    ])
  })
})

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { session } from '../../../test/support/fakes/sampled-load.ts'
import { DEFAULT_ENGINE } from '../../engine/engines.ts'
import type { SessionSample } from '../../engine/interface/session-sampling.ts'
import { BlockStore } from '../history/block-store.ts'
import { LOAD, SAMPLING_INTERVAL } from '../history/load-block.ts'
import { LoadHistory } from '../history/load-history.ts'
import { answerQuery } from '../queries/history-queries.ts'
import { LoadRecorder } from './load-recorder.ts'

const START = 1_800_000_000
const COMMITS = 'db.Transactions.xact_commit'
const engine = await DEFAULT_ENGINE.sampling()

/** Two calls a second, and a reset after 50 s. */
const totalsAt = (elapsed: number) => ({ calls: 2 * (elapsed % 50), time: 10 * (elapsed % 50), rows: 0 })

/** Runs a recorder from `START` on. @param sampleAt gets the seconds since then */
async function record(seconds: number, sampleAt: (elapsed: number) => SessionSample) {
  const history = new LoadHistory(new BlockStore(':memory:'), null)
  const errors: string[] = []
  let elapsed = 0
  const recorder = new LoadRecorder({
    engine: {
      ...engine,
      openSampler: () => ({
        sample: async () => sampleAt(elapsed),
        readCounters: async () => ({ [COMMITS]: 100 * elapsed }),
        readStatistics: async (digests) => new Map(digests.map((each) => [each, totalsAt(elapsed)])),
        close: () => {},
      }),
    },
    address: { runFolder: '', port: 0 },
    history: () => history,
    readHostCounters: () => ({}),
    onError: (what) => errors.push(what),
  })
  for (; elapsed < seconds; elapsed++) await recorder.tick(() => (START + elapsed) * 1000 + 300)
  const points = async (metric: string) => {
    const queries = [{ metric, statistic: 'avg' }] as const
    return (await answerQuery(history, 'series', { from: START, to: START + seconds, period: 1, queries }))[0]?.[0]
      ?.points
  }
  return { recorder, history, errors, points }
}

describe('the recorder of the load', () => {
  it('adds up the statistics of all digests of a statement, without the interval of a reset', async () => {
    const sessions = [session('SELECT 1', { digest: 'a' }), session('SELECT 2', { digest: 'b' }), session('COMMIT')]
    const { recorder, history } = await record(76, () => ({ sessions, engineMs: 0 }))
    recorder.close()
    const query = { from: START, to: START + 120, groupBy: { fields: ['text'], limit: 2 }, withTotals: true } as const
    const { groups, totalsSeconds } = await answerQuery(history, 'groups', query)
    assert.deepEqual([totalsSeconds, ...groups.map(({ totals }) => totals)], [75, { calls: 240, time: 1200 }, {}])
  })

  it('samples less often while samples are expensive, and still covers every second', async () => {
    const sessions = [session('SELECT 1'), session('SELECT 2')]
    const { recorder, points } = await record(40, (elapsed) => ({ sessions, engineMs: elapsed < 30 ? 500 : 0 }))
    recorder.close()
    assert.deepEqual(await points(LOAD), Array(40).fill(2))
    assert.deepEqual(await points(SAMPLING_INTERVAL), [...Array(10).fill(1), ...Array(30).fill(30)])
  })

  it('leaves a gap where the engine has not answered, and has written all but the last 15 s by itself', async () => {
    const { points, errors } = await record(20, (elapsed) => {
      if (elapsed === 2) throw new Error('the engine has ended')
      return { sessions: [], engineMs: 0 }
    })
    const load = await points(LOAD)
    assert.deepEqual(load?.slice(0, 6), [0, 0, null, null, null, 0])
    assert.equal(load?.[15], 0)
    assert.deepEqual(errors, ['sampling'])
    assert.deepEqual((await points(COMMITS))?.filter(Boolean), [100])
  })

  it('stores no values of statements, and keeps the last ones in memory', async () => {
    const { recorder, history } = await record(3, (elapsed) => ({
      sessions: [session(`SELECT ${elapsed}`, { wait: elapsed === 0 ? 'CPU' : 'Lock:tuple' })],
      engineMs: 0,
    }))
    recorder.close()
    const [statement, ...others] = await answerQuery(history, 'statements', { from: START, to: START + 3, limit: 9 })
    assert.deepEqual([statement?.text, statement?.load, statement?.runningMs, others], ['SELECT $1', 1, 10, []])
    assert.equal(recorder.statements.exampleOf(statement?.id ?? '')?.text, 'SELECT 2')
    assert.deepEqual(recorder.loadAfter(0), { second: START + 2, total: 1, cpu: 1 / 3 })
  })
})

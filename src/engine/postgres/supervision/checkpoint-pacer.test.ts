import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { DISTANCE_BYTES_MAX, DISTANCE_BYTES_MIN } from '../defaults/checkpoint-distance.ts'
import { CheckpointPacer, type LongReplayObstacle } from './checkpoint-pacer.ts'

const MIB = 1 << 20
const BULK = { bytes: 8 * MIB, pagesPerByte: 1 / 10_000, commits: 1, busyShare: 1 }

/** A writer that checkpoints at the distance that it was last given. */
function pacedWriter(t: TestContext) {
  const fixed = { walBytes: 0, bufferBytes: MIB, needsRestart: false, slowdown: 1 }
  const now = { ...fixed, end: 0, redo: 0, pages: 0, pagesPerByte: 0, transactions: 0, atMs: 0, busyMs: 0 }
  const applied = { distanceBytes: DISTANCE_BYTES_MIN, delayUs: 0 }
  const cluster: { obstacle?: LongReplayObstacle } = {}
  const errors: unknown[] = []
  let [isFailing, resume] = [false, () => {}]
  const pacer: CheckpointPacer = new CheckpointPacer(
    {
      space: () => ({ bytesUsed: null, isShort: false, readAheadBytes: 1024 * MIB }),
      walLsn: () => `0/${now.end.toString(16)}`,
      longReplayObstacle: () => cluster.obstacle,
      sample: async () => (isFailing ? assert.fail('no session') : { ...now }),
      checkpoint: async () => void Object.assign(now, { redo: now.end }),
      reconfigure: async () =>
        void Object.assign(applied, { distanceBytes: pacer.distanceBytes, delayUs: pacer.commitDelayUs }),
      onError: (error) => errors.push(error),
    },
    () => new Promise((resolve) => (resume = resolve)),
  )
  t.after(() => pacer.stop())
  async function run(samples: number, { bytes, pagesPerByte, commits, busyShare } = BULK, fails = false) {
    isFailing = fails
    for (let i = 0; i < samples; i++) {
      now.end += bytes
      now.pages += bytes * pagesPerByte
      now.pagesPerByte = pagesPerByte
      now.transactions += commits
      now.atMs += 2000
      now.busyMs += 2000 * busyShare
      if (now.end - now.redo >= applied.distanceBytes) now.redo = now.end
      resume()
      await new Promise(setImmediate)
    }
    return applied
  }
  return { run, errors, cluster, pacer }
}

it('scattered writes shorten the checkpoint distance of a bulk load before its interval ends', async (t) => {
  const { run } = pacedWriter(t)
  assert.equal((await run(20)).distanceBytes, DISTANCE_BYTES_MAX)
  assert((await run(2, { ...BULK, bytes: MIB, pagesPerByte: 1 / 250 })).distanceBytes <= 32 * MIB)
})

it('a minute of light load restores the shortest checkpoint distance', async (t) => {
  const { run } = pacedWriter(t)
  await run(20)
  assert.equal((await run(29, { ...BULK, bytes: 50_000 })).distanceBytes, DISTANCE_BYTES_MAX)
  assert.equal((await run(1, { ...BULK, bytes: 50_000 })).distanceBytes, DISTANCE_BYTES_MIN)
})

it('a writer reports how long it has been busy while only its reader keeps the distance short', async (t) => {
  const { run, cluster, pacer } = pacedWriter(t)
  const reportAfter = (...load: Parameters<typeof run>) => run(...load).then(() => pacer.shortCheckpointsMs)
  cluster.obstacle = 'reader'
  assert.deepEqual([await reportAfter(14), await reportAfter(4), await reportAfter(15)], [undefined, 30_000, 60_000])
  assert.equal(pacer.distanceBytes, DISTANCE_BYTES_MIN)
  assert.equal(await reportAfter(30, { ...BULK, bytes: 0 }), undefined)
  assert.equal(await reportAfter(100, { ...BULK, bytes: 300_000 }), undefined)
  assert.notEqual(await reportAfter(30), undefined)
  cluster.obstacle = 'other'
  assert.equal(await reportAfter(1), undefined)
})

it('commits are only delayed while they saturate the CPUs', async (t) => {
  const { run } = pacedWriter(t)
  assert.equal((await run(8)).delayUs, 0)
  assert.equal((await run(8, { ...BULK, commits: 3000 })).delayUs, 2000)
  assert.equal((await run(8, { ...BULK, commits: 3000, busyShare: 0.5 })).delayUs, 0)
})

it('a lasting failure to sample is logged once', async (t) => {
  const { run, errors } = pacedWriter(t)
  await run(5, BULK, true)
  assert.equal(errors.length, 1)
})

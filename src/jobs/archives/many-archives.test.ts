/** `RegionArchives` with many clusters. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FakeArchives } from '../../../test/support/fakes/fake-archives.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { WorkByTurn } from '../../../test/support/harness/work-by-turn.ts'
import { PIECE_LIMITS } from '../../backup/archive/log-collector.ts'
import { volumeId, volumeName } from '../../protocol/lsn.ts'

/** Delays the requests that store log of volume 1, until the end of the scope. */
function delayFirstVolume({ objects }: FakeArchives) {
  const create = objects.create.bind(objects)
  const { promise, resolve } = Promise.withResolvers<void>()
  const delay = { requests: 0, end: resolve, [Symbol.dispose]: resolve }
  objects.create = async (key, content) => {
    if (key.includes(volumeName(volumeId(1)))) {
      delay.requests++
      await promise
    }
    return create(key, content)
  }
  return delay
}

/** Writes to a volume, and lets time pass until the condition holds. */
async function writeUntil(region: FakeArchives, volume: number, clock: { ms: number }, condition: () => boolean) {
  region.write(volumeId(volume), 100)
  await until(`the log of volume ${volume} is at the store`, async () => {
    clock.ms += 2 * PIECE_LIMITS.untimedMs
    await region.archives.follow(clock.ms)
    return condition()
  })
}

const piecesIn = ({ objects }: FakeArchives): number =>
  [...objects.objects.keys()].filter((key) => key.includes('/log-')).length

describe('the continuous backups of several clusters', () => {
  it('continue while the upload of one hangs', async () => {
    await using region = new FakeArchives(2)
    using delay = delayFirstVolume(region)
    const clock = { ms: Date.now() }
    await writeUntil(region, 1, clock, () => delay.requests === 1)
    for (const pieces of [1, 2]) await writeUntil(region, 2, clock, () => piecesIn(region) === pieces)
    assert.deepEqual(region.errors, [])
  })

  it('are deleted only after their last upload, which would leave an object behind', async () => {
    await using region = new FakeArchives(2)
    using delay = delayFirstVolume(region)
    await writeUntil(region, 1, { ms: Date.now() }, () => delay.requests === 1)
    for (const number of [1, 2]) region.archives.delete(`cluster-${number}`)
    const deletions = () => region.archives.slowJobs().filter(({ key }) => key.includes('backup of'))
    assert.deepEqual(
      deletions().map(({ key }) => key),
      ['deleting the continuous backup of db2'],
    )
    const { changes } = region
    delay.end()
    await until('the jobs are woken', () => region.changes > changes)
    for (const { run } of deletions()) await run()
    assert.deepEqual([piecesIn(region), region.archives.records()], [0, []])
  })

  it('read few of 1,000 records in each turn of the event loop', async (context) => {
    await using region = new FakeArchives(1000)
    const { archives } = region
    const reads = new WorkByTurn()
    const { parse } = JSON
    context.mock.method(JSON, 'parse', (text: string) => {
      reads.add()
      return parse(text)
    })
    // Each record takes 0.1 ms.
    context.mock.method(performance, 'now', () => reads.total / 10)
    const nowMs = Date.now()
    const work = {
      follow: () => archives.follow(nowMs),
      schedule: () => archives.runSchedule(nowMs),
      expiry: () => (archives.slowJobs().find(({ key }) => key.includes('expired')) ?? assert.fail()).run(),
    }
    for (const [name, run] of Object.entries(work)) {
      await reads.during(run)
      assert.ok(reads.total >= 1000 && reads.most < 150, `${name}: ${reads.most} of ${reads.total} in one turn`)
    }
    await reads.during(async () => {
      archives.slowJobs()
      await archives.follow(nowMs + 1000)
    })
    assert.equal(reads.total, 0, 'records of idle clusters')
    assert.deepEqual(region.errors, [])
  })
})

/** `RegionArchives` on a machine whose clock was ahead and is corrected. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { FakeArchives } from '../../../test/support/fakes/fake-archives.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { PIECE_LIMITS } from '../../backup/archive/log-collector.ts'
import { volumeId } from '../../protocol/lsn.ts'

const YEAR_MS = 365 * 86_400_000

/** Ends after the steps that it has begun, unless they store a piece: the fake log answers at once. */
async function follow({ archives }: FakeArchives, nowMs: number): Promise<void> {
  await archives.follow(nowMs)
  await nextTurn()
}

async function followUntilArchived(region: FakeArchives, lsn: number): Promise<void> {
  let nowMs = Date.now()
  await until('the archive has the log', async () => {
    nowMs += PIECE_LIMITS.untimedMs
    await follow(region, nowMs)
    return region.archives.records()[0]?.point?.lsn === lsn
  })
  assert.deepEqual(region.errors, [])
}

describe('a continuous backup after the clock was set back', () => {
  it('reads the log of a volume that was idle', async () => {
    await using region = new FakeArchives(1)
    await follow(region, Date.now() + YEAR_MS)
    region.write(volumeId(1), 100)
    await followUntilArchived(region, 100)
  })

  it('stores the log that it had read before', async () => {
    await using region = new FakeArchives(1)
    region.write(volumeId(1), 100)
    await follow(region, Date.now() + YEAR_MS)
    await followUntilArchived(region, 100)
  })

  it('is checked, and deletes what has expired', async (context) => {
    const nowMs = Date.now()
    const clock = context.mock.method(Date, 'now', () => nowMs + YEAR_MS)
    await using region = new FakeArchives(1)
    const jobs = () => region.archives.slowJobs()
    for (const { run } of jobs()) await run()
    assert.deepEqual(jobs(), [])
    clock.mock.restore()
    assert.deepEqual(
      jobs().map(({ key }) => key),
      ['checking the continuous backup of db1', 'deleting expired continuous backups'],
    )
  })

  it('has the lifecycle rules of its store checked', async () => {
    await using region = new FakeArchives(1)
    assert.equal(await region.stores.checkRules(Date.now() + YEAR_MS), undefined)
    Object.assign(region.objects, { harmfulRules: async () => ['all objects expire'] })
    assert.match((await region.stores.checkRules(Date.now())) ?? '', /all objects expire/)
  })
})

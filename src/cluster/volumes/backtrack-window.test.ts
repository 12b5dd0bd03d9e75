import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clusterRecord } from '../../../test/support/fakes/cluster-records.ts'
import { openNew, put, writeDurably } from '../../../test/support/storage/blocks.ts'
import { LocalFleet } from '../../../test/support/storage/local-fleet.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { backtrackWindowEvent, countChangeRecords, logBytesSince } from './backtrack-window.ts'
import { historyStartMs, withLongerHistory } from './history-retention.ts'

const HOUR_MS = 3_600_000
const NOW_MS = 1000 * HOUR_MS
const DAYS_MS = 24 * HOUR_MS

const cluster = (backtrackHours: number, change: Partial<ClusterRecord> = {}): ClusterRecord => {
  const { settings, ...rest } = clusterRecord(change)
  return { ...rest, settings: { ...settings, backtrackSeconds: backtrackHours * 3600 } }
}

describe('a backtrack window', () => {
  it('keeps more history than the backup retention period when it is longer', () => {
    assert.equal(historyStartMs(cluster(1), NOW_MS), NOW_MS - DAYS_MS)
    assert.equal(historyStartMs(cluster(72), NOW_MS), NOW_MS - 3 * DAYS_MS)
  })

  it('does not bring deleted history back when it becomes longer', () => {
    const longer = withLongerHistory(cluster(0), cluster(72), NOW_MS)
    assert.equal(historyStartMs(longer, NOW_MS + HOUR_MS), NOW_MS - DAYS_MS)
    assert.equal(historyStartMs(longer, NOW_MS + 4 * DAYS_MS), NOW_MS + DAYS_MS)
    assert.equal(withLongerHistory(cluster(72), cluster(0), NOW_MS).pastSinceMs, undefined)
  })

  it('is reported once when it is smaller than requested, and once when it is complete', () => {
    assert.equal(backtrackWindowEvent(cluster(2), NOW_MS), undefined)
    const short = cluster(2, { pastSinceMs: NOW_MS - HOUR_MS })
    assert.equal(backtrackWindowEvent(short, NOW_MS), 'backtrackWindowShort')
    const reported = { ...short, hasShortBacktrackWindow: true }
    assert.equal(backtrackWindowEvent(reported, NOW_MS), undefined)
    assert.equal(backtrackWindowEvent(reported, NOW_MS + HOUR_MS), 'backtrackWindowReached')
    assert.equal(backtrackWindowEvent(cluster(0, { pastSinceMs: NOW_MS }), NOW_MS), undefined)
  })

  it('counts the log of all its volumes, but no LSNs that were skipped', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const writer = await openNew(fleet)
    for (let i = 0; i < 20; i++) await writeDurably(writer, put(i, i))
    const { volume } = writer.volume
    const one = await countChangeRecords(volumes, cluster(1, { volume }), NOW_MS)
    assert(one.stored > 0 && one.stored < 100, `${one.stored}`)
    await volumes.retire(volume)
    const branch = await volumes.branch(volume)
    const both = cluster(1, { volume: branch, formerVolumes: [{ volume, untilMs: NOW_MS }] })
    assert.deepEqual(await countChangeRecords(volumes, both, NOW_MS), one)
  })

  it('counts the log of a volume that was opened twice without a write', async () => {
    using fleet = await LocalFleet.start()
    const { volumes } = fleet.client()
    const source = await openNew(fleet)
    await writeDurably(source, put(1, 1))
    await fleet.announced()
    const volume = await volumes.branch(source.volume.volume)
    ;(await volumes.open(volume)).close()
    const writer = await volumes.open(volume)
    for (let i = 0; i < 20; i++) await writeDurably(writer, put(i, i))
    await fleet.announced()
    const bytes = await logBytesSince(volumes, cluster(1, { volume }), 0)
    assert(bytes > 0 && bytes < 100_000, `${bytes}`)
  })
})

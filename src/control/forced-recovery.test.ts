import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clusterRecord } from '../../test/support/fakes/cluster-records.ts'
import { restorableUntilMs, withChainState } from '../jobs/archives/restorable-time.ts'
import {
  archiveRecords,
  createArchiveTable,
  newArchiveRecord,
  putArchiveRecord,
} from '../jobs/snapshots/archive-records.ts'
import type { SnapshotCluster } from '../jobs/snapshots/snapshot.ts'
import {
  createSnapshotTable,
  putSnapshotRecord,
  type SnapshotState,
  snapshotRecords,
} from '../jobs/snapshots/snapshot-records.ts'
import { lsn, volumeId } from '../protocol/lsn.ts'
import type { ClusterRecord } from '../records/clusters/cluster-records.ts'
import { ControlStore } from '../records/clusters/control-store.ts'
import type { SecondaryState } from '../records/clusters/secondary.ts'
import { createEventTable } from '../records/events/event-log.ts'
import { planClusterRecovery, recordGivenUp, recordRecovered, type VolumeFinding } from './forced-recovery.ts'

const [OWN, OTHER] = [volumeId(1), volumeId(2)]
const TIME_MS = 1_000_000
const LOST: VolumeFinding = { is: 'lost', reason: 'it has no copy' }
const at = (is: 'intact' | 'behind', timeMs = TIME_MS): VolumeFinding => ({ is, end: lsn(500), timeMs, bytes: 1 })
const inPlace = { is: 'recovered', timeMs: TIME_MS, needsBranch: false, needsJournal: false }
const onBranch = { ...inPlace, needsBranch: true }

function plan(change: Partial<ClusterRecord>, own: VolumeFinding, other = at('intact'), isGlobal = false) {
  const findings = new Map([[OWN, own]]).set(OTHER, other)
  return planClusterRecovery(clusterRecord(change), findings, isGlobal)
}

describe('the forced recovery of a cluster', () => {
  const dsql = { journal: OTHER, hasOwnKey: false, policyVersion: 0 }
  const secondary = (state: SecondaryState) => ({
    secondary: { source: { kind: 'region', region: 'west', clusterId: 'id' }, term: 1, state } as const,
  })

  it('keeps its volume unless that is behind, or secondaries may be ahead of it', () => {
    assert.deepEqual(plan({}, at('intact')), inPlace)
    assert.deepEqual(plan({}, at('behind')), onBranch)
    assert.deepEqual(plan({}, at('intact'), undefined, true), onBranch)
    assert.deepEqual(plan(secondary({ is: 'following' }), at('intact'), undefined, true), inPlace)
  })

  it('is impossible without all its volumes, or while a record names the one that must be replaced', () => {
    const upgrading = { upgrade: { is: 'restarting' } } as const
    assert.deepEqual(plan({}, LOST), LOST)
    assert.equal(plan({ formerVolumes: [{ volume: OTHER, untilMs: 0 }] }, at('intact'), at('behind')).is, 'lost')
    assert.deepEqual([plan(upgrading, at('intact')).is, plan(upgrading, at('behind')).is], ['recovered', 'lost'])
    assert.equal(plan(secondary({ is: 'copying', volume: OWN }), at('behind')).is, 'lost')
    assert.equal(plan(secondary({ is: 'stopping', writer: null }), at('intact')).is, 'lost')
  })

  it('keeps a DSQL journal only if that is intact, and still has what the base lacks', () => {
    const later = (ms: number) => at('intact', TIME_MS + ms)
    assert.deepEqual(plan({ dsql }, at('intact'), later(90_000)), { ...inPlace, timeMs: TIME_MS + 90_000 })
    assert.deepEqual(plan({ dsql }, at('behind'), later(5000)), { ...onBranch, timeMs: TIME_MS + 5000 })
    assert.deepEqual(plan({ dsql }, at('behind'), later(90_000)), { ...onBranch, needsJournal: true })
    for (const journal of [at('behind', 0), LOST])
      assert.deepEqual(plan({ dsql }, at('intact'), journal), { ...inPlace, needsJournal: true })
  })

  it('is refused for a copy of a multi-region journal', () => {
    const peer = { region: 'west', identifier: 'other', arn: 'arn' }
    const multiRegion = { witnessRegion: 'north', peer, isPeered: true, isLeaving: false } as const
    assert.equal(plan({ dsql: { ...dsql, multiRegion } }, at('intact')).is, 'lost')
    assert.equal(plan({ witnessOf: { peers: [peer, peer], witnessRegion: 'here' } }, at('intact')).is, 'lost')
  })
})

describe('the backups of a cluster after a forced recovery', () => {
  function setUp() {
    const store = ControlStore.open(':memory:')
    const { database } = store
    for (const create of [createArchiveTable, createSnapshotTable, createEventTable]) create(database)
    const cluster = store.putCluster(clusterRecord())
    const described: SnapshotCluster = { ...cluster, parameterGroup: null, tags: [] }
    const source = { volume: OWN, store: '/store', cluster: described }
    const point = { id: 'late', lsn: 900, timeMs: 2 * TIME_MS }
    putArchiveRecord(database, { ...newArchiveRecord(source), point, wantedBase: point })
    const snapshot = (id: string, createdMs: number, state: SnapshotState) =>
      putSnapshotRecord(database, { ...source, id, name: id, type: 'manual', createdMs, copyOf: null, state })
    snapshot('early', 0, { is: 'available' })
    snapshot('late', 2 * TIME_MS, { is: 'available' })
    snapshot('last', 3 * TIME_MS, { is: 'uploading', lsn: 900 })
    return {
      ...{ cluster, store, region: 'here', account: '111122223333', host: 'host-3', nowMs: 4 * TIME_MS },
      archive: () => archiveRecords(database)[0],
      snapshots: () => snapshotRecords(database).map(({ state, volume }) => `${state.is} ${volume}`),
      [Symbol.dispose]: () => store.close(),
    }
  }

  it('begin a new chain, and no later snapshot is restored from the truncated volume', () => {
    using records = setUp()
    recordRecovered(records, records.cluster, TIME_MS, {})
    const { state, point, wantedBase } = records.archive() ?? assert.fail()
    assert.deepEqual([state.is, point, wantedBase], ['active', null, null])
    assert.deepEqual(records.snapshots(), ['available 1', 'available null', 'uploading 1'])
  })

  it('count as restorable again only when the new chain has its base backup', () => {
    using records = setUp()
    const before = records.archive() ?? assert.fail()
    const stored = { base: before.point, wantedBase: null, earliestMs: 1, latestMs: 2 * TIME_MS }
    putArchiveRecord(records.store.database, { ...before, ...stored })
    recordRecovered(records, records.cluster, TIME_MS, {})
    const recovered = records.archive() ?? assert.fail()
    const point = { id: 'next', lsn: 500, timeMs: 4 * TIME_MS }
    const begun = withChainState(recovered, { ...recovered, point, wantedBase: point, latestMs: 5 * TIME_MS })
    const complete = withChainState(begun, { ...begun, base: point, wantedBase: null })
    assert.deepEqual([begun, complete].map(restorableUntilMs), [2 * TIME_MS, 5 * TIME_MS])
  })

  it('read nothing more from a volume that was replaced', () => {
    using records = setUp()
    recordRecovered(records, records.cluster, TIME_MS, { volume: OTHER })
    const { volume, pastSinceMs } = records.store.cluster('demo') ?? assert.fail()
    assert.deepEqual([volume, pastSinceMs, records.archive()?.state.is], [OTHER, records.nowMs, 'ended'])
    assert.equal(records.snapshots().at(-1), 'failed 1')
  })

  it('begin with the new volume, so that the time before is no gap that stops trimming', () => {
    using records = setUp()
    recordRecovered(records, { ...records.cluster, hasData: true, dataSinceMs: 1 }, TIME_MS, { volume: OTHER })
    assert.equal(records.store.cluster('demo')?.dataSinceMs, records.nowMs)
  })

  it('are retained when the cluster is given up', () => {
    using records = setUp()
    recordGivenUp(records, records.cluster, 'it has no copy')
    assert.equal(records.store.cluster('demo')?.stage, 'deleting')
    assert.deepEqual(records.archive()?.state, { is: 'ended', atMs: records.nowMs, isDeleted: true })
    assert.deepEqual(records.snapshots(), ['available 1', 'available 1', 'failed 1'])
  })
})

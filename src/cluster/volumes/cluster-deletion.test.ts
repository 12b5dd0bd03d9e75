import assert from 'node:assert/strict'
import { it } from 'node:test'
import { clusterRecord } from '../../../test/support/fakes/cluster-records.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { checkDeletable } from './cluster-deletion.ts'

it('a cluster that cannot be decrypted is deleted after its clones, unless these can', () => {
  const store = ControlStore.open(':memory:')
  const keyProblem = { code: 'NotFoundException', reason: 'The key does not exist.', sinceMs: 0 } as const
  const source = store.putCluster(clusterRecord({ keyProblem }))
  const branchOf = { cluster: source.name, volume: source.volume, lsn: 1 }
  const clone = clusterRecord({ name: 'copy', resourceId: 'cluster-TWO', volume: 2 as VolumeId, branchOf })
  store.putCluster(clone)
  checkDeletable(store, source)
  const locked = store.putCluster({ ...clone, keyProblem })
  assert.throws(() => checkDeletable(store, source), { code: 'ClusterState', message: /before its clone copy/ })
  checkDeletable(store, locked)
  store.putCluster({ ...locked, stage: 'deleting' })
  checkDeletable(store, source)
  store.close()
})

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { EtcdCluster } from '../../../test/support/region/etcd-cluster.ts'
import { putCell } from '../../volume/registry/etcd-cells.ts'
import { putState } from '../../volume/registry/real-registry-move.ts'
import { etcdClientUrl } from '../peers/machine.ts'
import { peerFiles } from '../peers/membership.ts'
import { readBackupFile } from './etcd-backup.ts'
import { EtcdMirror, mirrorFile } from './etcd-mirror.ts'
import { checkExternalEtcd } from './external-etcd.ts'

let cluster: EtcdCluster
before(async () => {
  cluster = await EtcdCluster.start()
})
after(() => cluster.close())

const OPEN = putState({ phase: 'open', offset: 0 })
const DELETE_ALL = { deletePrefix: '' }

describe("a manager's backup of etcd", () => {
  it('follows changes and deletions, but neither heartbeats nor the loss of all keys', async () => {
    const [etcd, file] = [cluster.client(), mirrorFile(cluster.home())]
    const mirror = new EtcdMirror(etcd, file)
    const keys = async () => (await readBackupFile(file)).entries.map(({ key }) => key.split('/').at(-1)).sort()
    const steps = [
      [[OPEN, { put: 'control/head', value: '1' }, putCell('a', '1', 'id')], true, 'a,head'],
      [[{ put: 'manager/heartbeat', value: 'host-1' }], false, 'a,head'],
      [[{ put: 'control/head', value: '2' }], true, 'a,head,heartbeat'],
      [[{ delete: 'registry/cell/a' }], true, 'head,heartbeat'],
      [[DELETE_ALL], false, 'head,heartbeat'],
    ] as const
    for (const [apply, isReplaced, expected] of steps) {
      await etcd.txn({ apply })
      assert.deepEqual([await mirror.update(), `${await keys()}`], [isReplaced, expected])
    }
  })
})

describe("the user's own etcd", () => {
  it('must be empty for the first host, and have a registry for the others', async () => {
    const [etcd, files] = [cluster.client(), peerFiles(cluster.home())]
    const settings = {
      BOREALIS_ETCD_URLS: etcdClientUrl(cluster.hosts[0]!.machine),
      BOREALIS_ETCD_CERTIFICATE: files.certificate,
      BOREALIS_ETCD_KEY: files.key,
      BOREALIS_ETCD_AUTHORITY: files.authorityCertificate,
    }
    await etcd.txn({ apply: [DELETE_ALL] })
    await assert.rejects(checkExternalEtcd('joining', settings), /has no records of a region/)
    await etcd.txn({ apply: [OPEN] })
    assert(await checkExternalEtcd('joining', settings))
    await assert.rejects(checkExternalEtcd('founding', settings), /must be empty.*"registry\/state"/)
    assert(!(await checkExternalEtcd('founding', {})))
  })
})

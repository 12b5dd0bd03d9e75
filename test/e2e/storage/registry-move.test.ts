// e2e: always
/** The registry of a region moves to etcd and back, while its instances and zones keep running under load. */

import assert from 'node:assert/strict'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { moveRegistryToEtcd, moveRegistryToFile } from '../../../src/host/etcd/registry-place.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { peerFiles } from '../../../src/host/peers/membership.ts'
import { readEtcdAccessFile } from '../../../src/system/etcd/etcd-access-file.ts'
import type { Ledger } from '../../robustness/ledger.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { createLedger } from '../../support/load/demo-ledger.ts'
import { EtcdCluster } from '../../support/region/etcd-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'

/** Creates a file for each process that loads etcd's client. */
const loadRecorder = (directory: string) =>
  `data:text/javascript,${encodeURIComponent(`
    import { writeFileSync } from 'node:fs'
    import { registerHooks } from 'node:module'
    const record = () => writeFileSync('${directory}/loaded-' + process.pid, '')
    registerHooks({ load: (url, context, next) => (url.endsWith('/etcd-client.ts') && record(), next(url, context)) })`)}`

describe('a region whose registry moves', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  let etcd: EtcdCluster
  let load: Ledger
  before(async () => {
    etcd = await EtcdCluster.start()
    home = await RegionHome.make(['--memory-mib', '128', '--readers', '1'])
    home.environment.NODE_OPTIONS = `--import=${loadRecorder(home.root)}`
    await home.up()
    load = await createLedger(home)
    load.run()
    await load.commits()
  })
  after(async () => {
    await load?.stop()
    await home?.[Symbol.asyncDispose]()
    await etcd?.close()
  })

  /** The new writer opens the volume, which changes its record. */
  async function failOver(): Promise<void> {
    const isAvailable = async () => {
      const { clusters, instances } = await home.status()
      return clusters[0]?.status === 'available' && instances.filter(({ state }) => state === 'available').length === 2
    }
    await until('both instances', isAvailable, 120_000)
    const { name } = await home.writer()
    await home.api((rds) => rds.failoverDBCluster({ DBClusterIdentifier: 'demo' }))
    await until(
      'another writer',
      () =>
        home.writer().then(
          (now) => now.name !== name,
          () => false,
        ),
      120_000,
    )
    await load.commits()
  }

  it("has a writer that loads etcd's client before a lease depends on it", async () => {
    const { serverPid } = await home.writer()
    const hasLoaded = () => existsSync(join(home.root, `loaded-${serverPid}`))
    assert.equal(hasLoaded(), false)
    const region = homeAt(home.root)
    mkdirSync(region.peers)
    writeFileSync(peerFiles(region).etcd, JSON.stringify(readEtcdAccessFile(peerFiles(etcd.home()).etcd)))
    await moveRegistryToEtcd(region)
    await until('the client is loaded', hasLoaded, 30_000)
  })

  it('fails over with the registry in etcd', failOver)

  it('fails over without etcd after the move back', async () => {
    const region = homeAt(home.root)
    await moveRegistryToFile(region)
    await etcd.killMember(0)
    rmSync(region.peers, { recursive: true })
    await failOver()
  })

  it('has all acknowledged rows, and all copies are the same', async () => {
    await load.stop()
    await load.check()
    await home.succeeds('volume', 'check', 'demo')
  })
})

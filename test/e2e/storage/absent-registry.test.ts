// e2e: if-time
/** A writer and a reader with storage leases, whose registry is in an etcd that is away for longer than the lease of a view. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { volumeName } from '../../../src/protocol/lsn.ts'
import { VIEW_LEASE_MS } from '../../../src/volume/records/volume-retention.ts'
import { RegistryFile } from '../../../src/volume/registry/real-registry-file.ts'
import { moveToEtcd } from '../../../src/volume/registry/real-registry-move.ts'
import { type Fleet, openFleet } from '../../../src/volume/tcp-fleet.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { EtcdCluster } from '../../support/region/etcd-cluster.ts'
import { InstanceProcess, newSecrets } from '../../support/region/instance-process.ts'
import { ProcessFleet } from '../../support/storage/process-fleet.ts'

/** Groups of 64 MiB, so that a table soon needs another one. */
const GEOMETRY = { blockBytes: 8192, blocksPerGroup: 8192 }
const GROWTH = `CREATE TABLE ballast AS SELECT repeat('x', 1000) FROM generate_series(1, 100000)`

describe('instances without the registry', { skip: whyNoMount() ?? false }, () => {
  let etcd: EtcdCluster
  let storage: ProcessFleet
  let registry: RegistryFile
  let fleet: Fleet
  const instances: InstanceProcess[] = []

  before(async () => {
    etcd = await EtcdCluster.start()
    storage = await ProcessFleet.start('zones', {})
    // The nodes listen in the default folder, which a registry without a folder of its own uses.
    rmSync(etcd.home().sockets, { recursive: true })
    registry = RegistryFile.open(etcd.home().registry)
    for (const { key, value } of (await storage.registry.changes('', 0)).cells) await registry.cas(key, 0, value)
    await moveToEtcd(etcd.home().registry, etcd.client())
    fleet = openFleet(registry)
  })

  after(async () => {
    for (const instance of instances) await instance.remove()
    fleet?.close()
    registry?.close()
    await storage?.stop()
    await etcd?.close()
  })

  it('keep their sessions, and grow the volume when it is back', async () => {
    const id = await fleet.volumes.create(GEOMETRY)
    const secrets = newSecrets()
    const place = { fleet: storage, volume: volumeName(id), version: '17' }
    const [writer, reader] = [new InstanceProcess(place, 'one', secrets), new InstanceProcess(place, 'two', secrets)]
    instances.push(writer, reader)
    const common = { registry: etcd.home().registry, lease: {} }
    await writer.start(common)
    await writer.available()
    await writer.query('CREATE TABLE t (id int)')
    await fleet.volumes.acknowledgedHead(id)
    await reader.start({ ...common, role: 'reader', primary: writer.address })
    await reader.available()
    const [writing, reading] = [await writer.connect(), await reader.connect()]
    let rows = 0
    const writeAndRead = async (): Promise<void> => {
      await writing.query('INSERT INTO t VALUES ($1)', [++rows])
      await until(
        'the reader shows the row',
        async () => (await reading.query('SELECT FROM t')).rowCount === rows,
        90_000,
      )
    }
    const { groups } = await fleet.volumes.get(id)

    etcd.freezeMember(0)
    for (const endMs = performance.now() + VIEW_LEASE_MS; performance.now() < endMs; await pause(1000))
      await writeAndRead()
    const grown = writing.query(GROWTH)
    // Longer than the time after which a call to etcd fails.
    await Promise.race([grown, pause(20_000)])
    etcd.thawMember(0)

    const collect = async () => fleet.volumes.collect(id, await fleet.volumes.head(id))
    const collected = await until('the history is collected', () => collect().catch(() => undefined))
    await grown
    await until('the lease is renewed', async () =>
      (await fleet.volumes.get(id)).pins.some(
        ({ kind, expiresAtMs = 0 }) => kind === 'point' && expiresAtMs > Date.now(),
      ),
    )
    await writeAndRead()
    assert(collected > (reader.report?.vdl ?? Number.POSITIVE_INFINITY))
    assert((await fleet.volumes.get(id)).groups.size > groups.size)
    assert.equal(reader.report?.rebuild, null)
  })
})

/** Saves a region's records in a directory store, and prepares new homes from them. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { VolumeArchive } from '../../src/backup/archive/volume-archive.ts'
import { FolderStore } from '../../src/backup/stores/folder-store.ts'
import { createHome, type Home, homeAt } from '../../src/host/home/home.ts'
import { archiveRecords } from '../../src/jobs/snapshots/archive-records.ts'
import { BackupStores } from '../../src/jobs/snapshots/backup-stores.ts'
import { formatManifest } from '../../src/jobs/snapshots/snapshot-manifest.ts'
import { putSnapshotRecord, snapshotRecords } from '../../src/jobs/snapshots/snapshot-records.ts'
import { describeSource, sourceOf } from '../../src/jobs/snapshots/snapshot-source.ts'
import { volumeId, volumeName } from '../../src/protocol/lsn.ts'
import { accountId } from '../../src/records/accounts/account.ts'
import type { ClusterRecord } from '../../src/records/clusters/cluster-records.ts'
import { ControlStore } from '../../src/records/clusters/control-store.ts'
import { putFixedPort } from '../../src/records/clusters/fixed-port-records.ts'
import { createMachineTables, machineList, saveMachineList } from '../../src/records/machines/machine-records.ts'
import { writeHeartbeat } from '../../src/region/backup/heartbeat.ts'
import { RecordsBackup } from '../../src/region/backup/records-backup.ts'
import { listRecords } from '../../src/region/backup/stored-records.ts'
import { RegionSecrets } from '../../src/region/region-secrets.ts'
import { checkStillOwner, type HomePreparation, prepareHome } from '../../src/region/restore/prepare-home.ts'
import { checkNotHalfRestored } from '../../src/region/restore/restore-marker.ts'
import { readRootKey } from '../../src/region/restore/restore-settings.ts'
import { Authority } from '../../src/services/certificates/authority.ts'
import { KeyService } from '../../src/services/keys/key-service.ts'
import { clusterRecord, instanceRecord, NAMES } from '../support/fakes/cluster-records.ts'

const HOUR_MS = 3_600_000

describe('the records of a region in its backup store', () => {
  let folder: string
  let store: FolderStore
  let lost: Awaited<ReturnType<typeof openRegion>>
  const opened: ControlStore[] = []

  function newHome(name: string): Home {
    const home = homeAt(join(folder, name))
    createHome(home)
    return home
  }

  async function openRegion(home: Home, names = NAMES) {
    const records = ControlStore.open(home.control)
    opened.push(records)
    const { database } = records
    const secrets = new RegionSecrets({ home, store: records, region: names.region, say: assert.fail })
    await secrets.open(10_000)
    const scope = { region: names.region, account: accountId(database) }
    const keys = new KeyService({ scope, store: records, rootKey: secrets.rootKey })
    const backups = new BackupStores({ home, database, region: names.hash, configured: store.location })
    await backups.openCurrent()
    const options = { home, database, backups, keys, names, hasVolumes: true, hasSeveralHosts: false }
    const backup = new RecordsBackup({ ...options, copies: () => 3, say: () => {} })
    const save = async (): Promise<string[]> => {
      backup.start()
      await backup.stop(true)
      return backup.problems
    }
    return { home, records, scope, backups, save, authority: new Authority(home, database) }
  }

  const described = (cluster: ClusterRecord) =>
    describeSource({ database: lost.records.database, scope: lost.scope }, sourceOf(cluster))
  const contentsOf = ({ volume }: ClusterRecord, lsn: number) => ({
    ...{
      volume: volumeName(volume),
      lsn,
      blockBytes: 8192,
      blocksPerGroup: 8,
      blocksPerChunk: 8,
      blocks: 0,
      groups: [],
    },
  })

  async function archive(cluster: ClusterRecord, lsn = 10): Promise<void> {
    const stored = new VolumeArchive(lost.backups.repositoryIn(store), volumeName(cluster.volume))
    const point = { id: `p${lsn}`, lsn, timeMs: 1000 * lsn }
    for (const { key, bytes } of [
      await stored.sealJson({ kind: 'cluster', point }, { cluster: described(cluster) }),
      await stored.sealJson({ kind: 'base', point }, { contents: contentsOf(cluster, lsn) }),
    ])
      await store.create(key, bytes)
  }

  /** @param meanwhile runs after 20 s of the wait */
  async function prepare(home: Home, change: Partial<HomePreparation> = {}, meanwhile?: () => Promise<unknown>) {
    let nowMs = 0
    const pause = async (ms: number) => {
      nowMs += 5 * ms
      if (nowMs === 20_000) await meanwhile?.()
    }
    const clock = { wallMs: () => HOUR_MS, monotonicMs: () => nowMs, pause }
    const rootKey = await readRootKey(home, lost.home.rootKey)
    const given = { home, store, location: store.location, rootKey, id: undefined, say: () => {}, clock }
    return { ...(await prepareHome({ ...given, ...change })), waitedMs: nowMs }
  }

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-records-'))
    mkdirSync(join(folder, 'store'))
    store = new FolderStore(join(folder, 'store'))
    lost = await openRegion(newHome('lost'))
    lost.records.putCluster(clusterRecord())
    lost.records.putInstance(instanceRecord('demo-1', { machine: 'host-2' }))
    await archive(clusterRecord())
    assert.deepEqual(await lost.save(), [])
  })
  afterEach(() => {
    for (const each of opened.splice(0)) each.close()
    rmSync(folder, { recursive: true, force: true })
  })

  it('give a new home the clusters, secrets and CA, and lock the lost region out', async () => {
    createMachineTables(lost.records.database)
    saveMachineList(lost.records.database, { version: 1, joined: 3, machines: [] })
    await lost.save()
    const home = newHome('new')
    assert.deepEqual((await prepare(home)).clusters, [{ name: 'demo', timeMs: 10_000 }])
    const next = await openRegion(home)
    assert.equal(next.authority.certificate, lost.authority.certificate)
    assert.ok(next.authority.issue(['demo']).certificate)
    const { masterPassword, restoredFrom, volume } = next.records.cluster('demo') ?? assert.fail()
    assert.deepEqual([masterPassword, restoredFrom?.id, volume === 1], ['secret', 'vol-00000001', false])
    assert.equal(machineList(next.records.database), undefined)
    assert.deepEqual(await next.save(), [])
    const copies = await listRecords(store)
    assert.match(`${await lost.save()}`, /another copy of this region/)
    await assert.rejects(openRegion(lost.home), { code: 'Foreign' })
    assert.deepEqual(await listRecords(store), copies)
    await assert.rejects(prepare(home), /has a region already/)
  })

  it('name the fixed ports that a single host cannot offer to other machines', async () => {
    const common = {
      cluster: clusterRecord().resourceId,
      target: { type: 'writer' },
      healthPort: null,
      names: [],
    } as const
    putFixedPort(lost.records, { ...common, port: 5440, bind: 'host' })
    putFixedPort(lost.records, { ...common, port: 5441, bind: 'all' })
    await lost.save()
    assert.match((await prepare(newHome('new'))).notes.join('\n'), /^warning: port 5440 listens only at 127.0.0.1.*$/)
  })

  it('are at most three copies without plaintext, of which a damaged one is skipped with a warning', async () => {
    for (const term of [2, 3, 4, 5]) {
      lost.records.putCluster(clusterRecord({ term }))
      await lost.save()
    }
    const paths = (await listRecords(store)).map(({ name }) => join(store.location, name))
    assert.equal(paths.length, 3)
    for (const path of paths) assert.doesNotMatch(readFileSync(path, 'latin1'), /local-1|SQLite|CERTIFICATE/)
    // An older copy under the newest name.
    writeFileSync(paths[0]!, readFileSync(paths[2]!))
    const home = newHome('new')
    assert.match(`${(await prepare(home)).notes}`, /newer records .* are damaged/)
    assert.equal((await openRegion(home)).records.cluster('demo')?.term, 4)
  })

  it('are corrected by the backups that the store has', async () => {
    const { records, backups, scope } = lost
    const snapshot = (id: string) => ({
      name: id,
      type: 'manual' as const,
      createdMs: 5,
      cluster: described(clusterRecord()),
    })
    const recorded = { volume: volumeId(1), copyOf: null, store: store.location }
    putSnapshotRecord(records.database, { ...snapshot('gone'), ...recorded, id: 'gone', state: { is: 'available' } })
    putSnapshotRecord(records.database, {
      ...snapshot('done'),
      ...recorded,
      id: 'done',
      state: { is: 'uploading', lsn: 5 },
    })
    putSnapshotRecord(records.database, {
      ...snapshot('local'),
      ...recorded,
      id: 'local',
      store: 'home',
      state: { is: 'available' },
    })
    const other = (name: string, volume: number, change: Partial<ClusterRecord> = {}) =>
      clusterRecord({ name, resourceId: `cluster-${name}`, volume: volumeId(volume), writer: null, ...change })
    records.putCluster(other('young', 2))
    records.putCluster(other('ending', 3, { stage: 'deleting' }))
    await lost.save()
    for (const id of ['done', 'late']) {
      const manifest = { details: snapshot(id), contents: contentsOf(clusterRecord(), 5), account: scope.account }
      await backups.repositoryIn(store).writeManifest(id, formatManifest(manifest))
    }
    await archive(other('ending', 3))
    await archive(other('unknown', 4))
    const home = newHome('new')
    const { notes, clusters } = await prepare(home)
    assert.deepEqual(clusters, [{ name: 'demo', timeMs: 10_000 }])
    for (const part of ['lost home', 'snapshot gone', 'cluster unknown', 'cluster ending', 'cluster young'])
      assert.ok(
        notes.some((note) => note.startsWith('not restored') && note.includes(part)),
        `${part}: ${notes}`,
      )
    const { database } = (await openRegion(home)).records
    assert.deepEqual(
      snapshotRecords(database).map(({ name, state }) => `${name} ${state.is}`),
      ['done available', 'late available'],
    )
    const retained = archiveRecords(database).map(({ cluster, state }) => [
      cluster.name,
      state.is === 'ended' && state.isDeleted,
    ])
    assert.deepEqual(retained, [
      ['demo', false],
      ['ending', true],
    ])
  })

  it('are refused while the region writes, whatever the clocks say', async () => {
    const home = newHome('new')
    for (const clockMs of [0, HOUR_MS, 9 * HOUR_MS]) {
      await writeHeartbeat(store, NAMES.hash, clockMs)
      await assert.rejects(
        prepare(home, {}, () => writeHeartbeat(store, NAMES.hash, clockMs)),
        /is still running/,
      )
    }
    await assert.rejects(
      prepare(home, {}, () => archive(clusterRecord(), 20)),
      /is still running/,
    )
    assert.deepEqual([existsSync(home.control), existsSync(home.rootKey), await lost.save()], [false, false, []])
    assert.equal((await Array.fromAsync(store.list('heartbeats/'))).length, 1)
    assert.equal((await prepare(home)).waitedMs, 60_000)
    await writeHeartbeat(store, NAMES.hash, 0)
    assert.equal((await prepare(newHome('later'))).waitedMs, 25_000)
    await assert.rejects(checkStillOwner(home, store, NAMES.hash), /restored elsewhere since/)
  })

  it('need the root key, in any common encoding', async () => {
    const [home, file] = [newHome('new'), join(folder, 'key')]
    const read = (content: string | Buffer) => {
      writeFileSync(file, content)
      return readRootKey(home, file)
    }
    const text = readFileSync(lost.home.rootKey, 'utf8').trim()
    for (const content of [`\uFEFF${text}\r\n\r\n`, Buffer.from(`\uFEFF${text}\r\n`, 'utf16le')])
      assert.equal((await read(content)).toString('base64'), text)
    await assert.rejects(read(lost.backups.keyOf(undefined)), /has a recovery key/)
    for (const content of ['', 'x'.repeat(100_000)]) await assert.rejects(read(content), /is not a root key/)
    await assert.rejects(readRootKey(home, undefined), /use --key-file/)
    await assert.rejects(prepare(home, { rootKey: Buffer.alloc(32) }), /opens no records/)
    writeFileSync(home.rootKey, Buffer.alloc(32).toString('base64'))
    await assert.rejects(read(text), /has another root key/)
  })

  it('are not saved under a root key that has been replaced', async () => {
    const again = await openRegion(lost.home)
    writeFileSync(lost.home.rootKey, Buffer.alloc(32).toString('base64'))
    assert.match(`${await again.save()}`, /root key is not the one/)
  })

  it('need an id if the key opens several regions', async () => {
    const home = newHome('twin')
    writeFileSync(home.rootKey, readFileSync(lost.home.rootKey))
    await (await openRegion(home, { ...NAMES, hash: 'twin00000000' })).save()
    await assert.rejects(prepare(newHome('new')), /--id.*twin00000000 \(local-1.*k3j9x0q2m4zt/)
    assert.deepEqual((await prepare(newHome('new'), { id: 'twin00000000' })).clusters, [])
  })

  it('can be restored again after an interruption, which leaves a home that does not start', async (t) => {
    const home = newHome('new')
    const failing = t.mock.method(store, 'delete', () => Promise.reject(new Error('interrupted after the claim')))
    await assert.rejects(prepare(home), /interrupted after the claim/)
    assert.throws(() => checkNotHalfRestored(home), /run borealis region restore again/)
    failing.mock.restore()
    await prepare(home)
    checkNotHalfRestored(home)
    await checkStillOwner(home, store, NAMES.hash)
  })
})

/** Continuous backups, with real storage nodes in memory and a backup store in a folder. */

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import { clusterRecord, VERSION } from '../../../test/support/fakes/cluster-records.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { openNew, put, valueIn, writeDurably } from '../../../test/support/storage/blocks.ts'
import { type LocalClient, LocalFleet } from '../../../test/support/storage/local-fleet.ts'
import { RestoringVolume } from '../../backup/snapshots/restoring-volume.ts'
import { restorableSinceMs } from '../../cluster/decisions/stored-history.ts'
import { openHistoryView } from '../../cluster/volumes/history-point.ts'
import { HistoryTrimming } from '../../cluster/volumes/history-trimming.ts'
import { volumeName } from '../../protocol/lsn.ts'
import { accountDatabase } from '../../records/accounts/account.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { eventsBetween } from '../../records/events/event-log.ts'
import type { ClusterSettings } from '../../records/settings/cluster-settings.ts'
import type { VolumeWriter } from '../../volume/writing/writer.ts'
import { type ArchiveRecord, putArchiveRecord } from '../snapshots/archive-records.ts'
import { BackupStores } from '../snapshots/backup-stores.ts'
import { RegionSnapshots } from '../snapshots/region-snapshots.ts'
import { RegionArchives } from './region-archives.ts'
import { retainedBackups } from './retained-backups.ts'
import { retainedPartAt } from './retained-part.ts'

const STEP_MS = 1000

class TestHome implements AsyncDisposable {
  readonly root = mkdtempSync(join(tmpdir(), 'borealis-archives-'))
  /** `BOREALIS_BACKUP_STORE` */
  place = join(this.root, 'elsewhere')
  readonly store = ControlStore.open(':memory:')
  readonly errors: string[] = []
  readonly fleet: LocalFleet
  readonly client: LocalClient
  readonly writer: VolumeWriter
  archives!: RegionArchives
  snapshots!: RegionSnapshots

  private constructor(fleet: LocalFleet, client: LocalClient, writer: VolumeWriter) {
    this.fleet = fleet
    this.client = client
    this.writer = writer
    mkdirSync(this.place)
    createControlTables(this.store.database)
    this.store.putCluster(clusterRecord({ volume: writer.volume.volume }))
    this.start()
  }

  static async create(): Promise<TestHome> {
    const fleet = await LocalFleet.start()
    const client = fleet.client()
    return new TestHome(fleet, client, await openNew(fleet, client))
  }

  start(): void {
    const { database } = this.store
    const home = { root: this.root, backups: join(this.root, 'backups') }
    const options = {
      scope: { region: 'local-1', account: '123456789012' },
      store: this.store,
      volumes: this.client.volumes,
      stores: new BackupStores({ home, database, region: 'one', configured: this.place }),
      logError: (what: string, error: unknown) => void this.errors.push(`${what}: ${error}`),
    }
    this.archives = new RegionArchives({ ...options, onChange: () => this.snapshots.wake() })
    this.snapshots = new RegionSnapshots({ ...options, otherJobs: () => this.archives.slowJobs() })
    this.archives.start()
    this.snapshots.start()
  }

  async stop(): Promise<void> {
    await Promise.all([this.archives.stop(), this.snapshots.stop()])
  }

  get record(): ArchiveRecord {
    return this.archives.records()[0] ?? assert.fail('there is no archive')
  }

  get events(): string[] {
    return eventsBetween(accountDatabase(this.store.database, '123456789012'), 0, Date.now()).map(
      ({ message }) => message,
    )
  }

  /** Paths of objects in the store. */
  files(keys: RegExp): string[] {
    const all = readdirSync(this.place, { recursive: true, encoding: 'utf8' })
    return all.filter((key) => keys.test(key)).map((key) => join(this.place, key))
  }

  /** Runs the daily check. */
  async check(): Promise<void> {
    putArchiveRecord(this.store.database, { ...this.record, checkedMs: 0 })
    this.snapshots.wake()
    await until('the archive is checked', () => this.record.checkedMs !== 0)
  }

  /** Does the region's work of each second. */
  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await this.fleet.pass(STEP_MS)
      await this.archives.follow(this.fleet.wallClockMs)
    }
  }

  /** Writes a value, and waits until the archive has it. @returns a time at which the block had the value */
  async archived(value: number): Promise<number> {
    await until('there is a complete copy', async () => {
      await this.pass(5)
      return this.archives.records().some(({ base }) => base !== null)
    })
    await writeDurably(this.writer, put(1, value))
    await this.fleet.pass(2 * STEP_MS)
    const timeMs = Math.floor(this.fleet.wallClockMs)
    await this.fleet.pass(2 * STEP_MS)
    await writeDurably(this.writer, put(2, value))
    await until('the archive has the time', async () => {
      await this.pass(5)
      return (this.record.latestMs ?? 0) >= timeMs && this.record.wantedBase === null
    })
    return timeMs
  }

  /** @returns the value of block 1 in a cluster that is restored */
  async valueAt(timeMs: number | null): Promise<number> {
    const volume = this.client.volumes.newId()
    const { store } = this.record
    const id = volumeName(this.writer.volume.volume)
    const restoredFrom = { snapshot: 'demo', id, store, foreign: null, archive: { timeMs } }
    assert.ok(await this.snapshots.restoreVolume(clusterRecord({ volume, restoredFrom }), () => true))
    const { volumes } = this.client
    return valueIn((await RestoringVolume.resume(volumes, await volumes.open(volume))) ?? assert.fail(), 1)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
    this.fleet.close()
    this.store.close()
    rmSync(this.root, { recursive: true })
  }
}

describe('the continuous backup of a cluster', () => {
  it('restores each time, also across starts of the region', async () => {
    await using home = await TestHome.create()
    const first = await home.archived(1)
    const second = await home.archived(2)
    await home.stop()
    await writeDurably(home.writer, put(1, 3))
    home.start()
    const third = await home.archived(4)
    assert.deepEqual([await home.valueAt(first), await home.valueAt(second), await home.valueAt(third)], [1, 2, 4])
    assert.deepEqual(home.errors, [])
  })

  it('is flushed for a limited time, and only then counts as complete', async () => {
    await using home = await TestHome.create()
    await home.archived(1)
    renameSync(home.place, `${home.place}-away`)
    await writeDurably(home.writer, put(1, 2))
    await home.fleet.pass(2 * STEP_MS)
    assert.match((await home.archives.flush(500)).join(), /may lack its changes after/)
    renameSync(`${home.place}-away`, home.place)
    assert.deepEqual(await home.archives.flush(30_000), [])
    assert.equal(await home.valueAt(null), 2)
  })

  it('continues without a gap when the store was away', async () => {
    await using home = await TestHome.create()
    const before = await home.archived(1)
    const { base } = home.record
    renameSync(home.place, `${home.place}-away`)
    await writeDurably(home.writer, put(1, 2))
    await home.pass(40)
    assert.match(home.archives.problems.join(), /does not exist/)
    renameSync(`${home.place}-away`, home.place)
    const after = await home.archived(3)
    assert.deepEqual([await home.valueAt(before), await home.valueAt(after), await home.valueAt(null)], [1, 3, 3])
    assert.equal(home.record.base?.id, base?.id)
    assert.deepEqual(eventsBetween(accountDatabase(home.store.database, '123456789012'), 0, Date.now()).length, 0)
  })

  it('begins again, and says so, when log has waited for the store on another host', async () => {
    await using home = await TestHome.create()
    const before = await home.archived(1)
    renameSync(home.place, `${home.place}-away`)
    await writeDurably(home.writer, put(1, 2))
    await until('log waits', async () => {
      await home.pass(5)
      return (home.record.point?.timeMs ?? 0) > (home.record.latestMs ?? 0)
    })
    await home.stop()
    rmSync(join(home.root, 'backups'), { recursive: true })
    renameSync(`${home.place}-away`, home.place)
    home.start()
    const after = await home.archived(3)
    assert.deepEqual([await home.valueAt(before), await home.valueAt(after)], [1, 3])
    assert.match(home.events.join(), /Changes since .* are missing in the continuous backup.*is not on this host/)
  })

  it('begins again with a complete copy when log was lost, and says so', async () => {
    await using home = await TestHome.create()
    const before = await home.archived(1)
    const { base } = home.record
    // More than the nodes keep.
    for (let i = 0; i < 200; i++) {
      const changes = Array.from({ length: 60 }, (_, n) => put(n + 3, (i + n) % 256))
      await writeDurably(home.writer, ...changes)
    }
    await home.fleet.pass(5000)
    const after = await home.archived(2)
    assert.notEqual(home.record.base?.id, base?.id)
    assert.deepEqual([await home.valueAt(before), await home.valueAt(after)], [1, 2])
    const events = eventsBetween(accountDatabase(home.store.database, '123456789012'), 0, Date.now()).map(
      ({ message }) => message,
    )
    assert.equal(events.length, 1)
    assert.match(events.join(), /Changes since .* are missing in the continuous backup/)
  })

  it('begins again with a complete copy when a check has found that log is missing', async () => {
    await using home = await TestHome.create()
    await home.archived(1)
    const { base } = home.record
    for (const file of readdirSync(home.place, { recursive: true, encoding: 'utf8' }))
      if (/\/log-/.test(file)) rmSync(join(home.place, file))
    // As after a failed check.
    putArchiveRecord(home.store.database, { ...home.record, point: null, base: null })
    const time = await home.archived(2)
    assert.notEqual(home.record.base?.id, base?.id)
    assert.equal(await home.valueAt(time), 2)
  })

  it('repairs damaged objects with the next complete copy, after a check has found them', async () => {
    await using home = await TestHome.create()
    const isCopied = async (): Promise<boolean> => {
      await home.pass(5)
      return home.archives.records().some(({ base }) => base !== null)
    }
    await writeDurably(home.writer, put(1, 1))
    await until('there is a complete copy', isCopied)
    await until('its first check has ended', () => home.record.checkedMs !== undefined)
    const files = readdirSync(home.place, { recursive: true, encoding: 'utf8' })
      .filter((file) => /^data\/\w+\/\w+$/.test(file))
      .map((file) => join(home.place, file))
    assert.ok(files.length > 1)
    const damage = (): void => {
      for (const file of files) writeFileSync(file, readFileSync(file).fill(7, 30))
    }
    damage()
    // The next check is due.
    putArchiveRecord(home.store.database, { ...home.record, checkedMs: 0 })
    home.snapshots.wake()
    await until('the damage is found', () => home.errors.length > 0)
    assert.match(home.errors.join(), /is damaged, and begins again/)
    assert.equal(typeof home.record.problem, 'string')
    // The new copy has the same content as the old one.
    await until('there is a new complete copy', isCopied)
    assert.equal(home.record.problem, null)
    assert.equal(await home.valueAt(null), 1)
    for (const file of files) assert.notDeepEqual(readFileSync(file).subarray(-8), Buffer.alloc(8, 7))
  })

  const flipByte = (file: string): void => {
    const bytes = readFileSync(file)
    writeFileSync(file, bytes.with(20, (bytes[20] ?? 0) ^ 1))
  }
  for (const [what, keys, damage] of [
    ['one byte of its blocks is changed', /^data\/\w+\/\w+$/, flipByte],
    ['one byte of its log is changed', /\/log-/, flipByte],
    ['one byte of its complete copy’s manifest is changed', /\/base-/, flipByte],
    ['one byte of its cluster’s description is changed', /\/cluster-/, flipByte],
    ['a piece of its log is lost', /\/log-/, rmSync],
  ] as const)
    it(`is reported as damaged and is repaired, when ${what}`, async () => {
      await using home = await TestHome.create()
      await writeDurably(home.writer, put(3, 7), put(4, 7))
      await writeDurably(home.writer, put(4, 0))
      await home.archived(1)
      await home.check()
      assert.deepEqual([home.events, home.errors], [[], []])
      damage(home.files(keys)[0] ?? assert.fail())
      await home.check()
      const time = await home.archived(2)
      await home.check()
      assert.equal(home.events.length, 2)
      assert.match(home.events.join('\n'), /backup is damaged, and begins again.*\n.*backup is repaired/)
      assert.equal(await home.valueAt(time), 2)
    })

  it('continues when its store has moved', async () => {
    await using home = await TestHome.create()
    const before = await home.archived(1)
    const { base } = home.record
    await home.stop()
    renameSync(home.place, `${home.place}-new`)
    home.place += '-new'
    home.start()
    const after = await home.archived(2)
    assert.deepEqual([await home.valueAt(before), await home.valueAt(after)], [1, 2])
    assert.deepEqual(
      home.archives.records().map((each) => [each.store, each.state.is, each.base]),
      [[home.place, 'active', base]],
    )
    assert.deepEqual([home.events, home.errors], [[], []])
  })

  it('continues when the region returns to its store', async () => {
    await using home = await TestHome.create()
    const before = await home.archived(1)
    // As after a start without the store.
    putArchiveRecord(home.store.database, {
      ...home.record,
      state: { is: 'ended', atMs: Date.now(), isDeleted: false },
    })
    const after = await home.archived(2)
    assert.deepEqual([await home.valueAt(before), await home.valueAt(after)], [1, 2])
    assert.match(home.events.join(), /has run without this backup store/)
  })

  for (const isSoon of [false, true])
    it(`keeps the times before an upgrade when the cluster is deleted ${isSoon ? 'at once' : 'later'}`, async () => {
      await using home = await TestHome.create()
      const time = await home.archived(1)
      await writeDurably(home.writer, put(1, 2))
      const { volumes } = home.client
      const old = home.writer.volume.volume
      await volumes.retire(old)
      const volume = await volumes.branch(old)
      const formerVolumes = [{ volume: old, untilMs: home.fleet.wallClockMs, engineVersion: VERSION }]
      home.store.putCluster(clusterRecord({ volume, engineVersion: '18.6', formerVolumes }))
      if (!isSoon) await home.archives.runSchedule(home.fleet.wallClockMs)
      await until('the new volume has a complete copy', async () => {
        await home.pass(5)
        return home.archives.records().some((each) => each.volume === volume && each.base !== null)
      })
      for (const each of [volume, old]) await home.archives.releaseVolume(each)
      home.store.removeCluster('demo')
      await until('all log is stored', async () => (await home.valueAt(null)) === 2)
      const [backup = assert.fail(), ...others] = retainedBackups(home.store.database)
      assert.deepEqual([others, backup.earliestMs < time, backup.cluster.engineVersion], [[], true, '18.6'])
      const { cluster, archive } = retainedPartAt(backup, time)
      assert.deepEqual([cluster.engineVersion, archive.volume], [VERSION, old])
    })

  it('has everything until a backtrack, and continues with the new volume', async () => {
    await using home = await TestHome.create()
    const time = await home.archived(1)
    await writeDurably(home.writer, put(1, 2))
    const { volumes } = home.client
    const old = home.writer.volume.volume
    await volumes.retire(old)
    const volume = await volumes.branch(old)
    home.store.putCluster(clusterRecord({ volume, formerVolumes: [{ volume: old, untilMs: home.fleet.wallClockMs }] }))
    await home.archives.runSchedule(home.fleet.wallClockMs)
    assert.equal(home.record.state.is, 'ended')
    await until('all log is stored', async () => (await home.valueAt(null)) === 2)
    assert.equal(await home.valueAt(time), 1)
    await home.pass(2)
    assert.deepEqual(new Set(home.archives.records().map((each) => each.volume)), new Set([old, volume]))
    assert.deepEqual(retainedBackups(home.store.database), [])
  })

  it('is kept after the cluster was deleted, with everything until its end', async () => {
    await using home = await TestHome.create()
    const time = await home.archived(1)
    await writeDurably(home.writer, put(1, 2))
    home.writer.close()
    await home.stop()
    home.start()
    await home.archives.releaseVolume(home.writer.volume.volume)
    home.store.removeCluster('demo')
    await until(
      'all log is stored',
      () => readdirSync(join(home.root, 'backups/unsent'), { recursive: true }).length < 4,
    )
    assert.deepEqual([await home.valueAt(time), await home.valueAt(null)], [1, 2])
    const [backup] = retainedBackups(home.store.database)
    assert.equal(backup?.cluster.name, 'demo')
    home.archives.delete(backup.cluster.resourceId)
    await until('all is deleted', () => {
      const files = readdirSync(home.place, { recursive: true, withFileTypes: true }).filter((each) => each.isFile())
      return home.archives.records().length === 0 && files.length === 1
    })
    assert.deepEqual(home.errors, [])
  })
})

describe('a history budget', () => {
  /** Backs up the values 1 to 3. `trim` is the first round of a new manager, with a budget that nothing fits. */
  async function prepare(t: TestContext, home: TestHome) {
    t.mock.method(Date, 'now', () => Math.floor(home.fleet.wallClockMs))
    const cluster = () => home.store.cluster('demo') ?? assert.fail()
    home.store.putCluster({ ...cluster(), dataSinceMs: Date.now() })
    const times = [await home.archived(1), await home.archived(2), await home.archived(3)] as const
    await home.pass(10)
    async function trim(settings: Partial<ClusterSettings> = { historyBudget: 1 }) {
      home.store.putCluster({ ...cluster(), settings: { ...clusterRecord().settings, ...settings } })
      const trimming = new HistoryTrimming({
        store: home.store,
        volumes: home.client.volumes,
        backups: () => home.archives.history,
        usage: () => ({ ownBytes: 0, vdl: 0 }),
        disk: () => ({ bytes: 0, roomBytes: null }),
        onShortened: () => assert.fail(),
        say: assert.fail,
      })
      await trimming.run()
      await trimming.settled()
      const isKept = (timeMs: number) =>
        openHistoryView(home.client.volumes, cluster(), { timeMs }).then(
          (view) => view.close().then(() => true),
          () => false,
        )
      return {
        kept: await Promise.all(times.map(isKept)),
        offered: times.map((ms) => ms >= restorableSinceMs(cluster())),
      }
    }
    return { cluster, times, trim }
  }
  const [ALL, NONE] = [
    [true, true, true],
    [false, false, false],
  ]

  it('applies only on request, spares the backtrack window, and leaves all times restorable', async (t) => {
    await using home = await TestHome.create()
    const { cluster, times, trim } = await prepare(t, home)
    assert.deepEqual((await trim({})).kept, ALL)
    const backtrackSeconds = Math.ceil((Date.now() - times[1]) / 1000)
    assert.deepEqual((await trim({ historyBudget: 1, backtrackSeconds })).kept, [false, true, true])
    assert.deepEqual(await trim(), { kept: NONE, offered: ALL })
    assert.equal((await home.archives.history.pointAt(cluster(), times[1]))?.store, home.record.store)
    assert.equal(await home.valueAt(times[1]), 2)

    for (const path of home.files(/\/base-/)) rmSync(path)
    assert.deepEqual((await trim()).offered, NONE)
  })

  it('trims nothing while the store is away, only up to a missing object, and nothing corrupt', async (t) => {
    await using home = await TestHome.create()
    const { times, trim } = await prepare(t, home)
    renameSync(home.place, `${home.place}-away`)
    assert.deepEqual((await trim()).kept, ALL)
    renameSync(`${home.place}-away`, home.place)

    const timeOf = (path: string): number => Number(path.split('-').at(-1))
    const logs = home.files(/\/log-/).sort((a, b) => timeOf(a) - timeOf(b))
    const missing = logs.find((path) => timeOf(path) >= times[1]) ?? assert.fail()
    const content = readFileSync(missing)
    rmSync(missing)
    assert.deepEqual(await trim(), { kept: [false, true, true], offered: ALL })

    writeFileSync(missing, content.fill(0, 50, 60))
    await home.check()
    assert.deepEqual(await trim(), { kept: [false, true, true], offered: [false, true, true] })
  })
})

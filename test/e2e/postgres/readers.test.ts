// e2e: always
/**
 * A writer and two readers on one volume, without a region. Tests what readers show and refuse, and how they recover when
 * processes are killed.
 */
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type pg from 'pg'
import { WAL_FOLDER } from '../../../src/engine/postgres/files/data-directory-names.ts'
import { temporaryFolder } from '../../../src/instance/resources/instance-folder.ts'
import { parseVolumeName, volumeName } from '../../../src/protocol/lsn.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { afterChange, pause, until } from '../../support/harness/waiting.ts'
import { InstanceProcess, newSecrets } from '../../support/region/instance-process.ts'
import { engineProcesses } from '../../support/region/instance-processes.ts'
import { findPlainText, temporaryFilesWith } from '../../support/security/plain-text.ts'
import { ProcessFleet } from '../../support/storage/process-fleet.ts'

const skip = whyNoMount() ?? false

/** Longer than the interval between two health checks on a busy machine, and shorter than their timeout. */
const SILENT_MS = 2500
/** Longer than the time after which a reader searches the volume for missing WAL. */
const STANDING_MS = 5000

async function rowsOf(instance: InstanceProcess): Promise<number> {
  const [row] = await instance.query('SELECT count(*)::int AS rows FROM t')
  return Number(row?.rows)
}

async function asSuperuser(instance: InstanceProcess, statement: string): Promise<void> {
  const client = await instance.superuser()
  await client.query(statement)
  await client.end()
}

/** WAL files that the reader has received. */
function streamed({ settings: { folder } }: InstanceProcess): string[] {
  const wal = join(temporaryFolder(folder), WAL_FOLDER)
  const entries = existsSync(wal) ? readdirSync(wal, { withFileTypes: true }) : []
  return entries.filter((entry) => entry.isFile()).map(({ name }) => name)
}

/** Inserts a row. Rows are numbered from 1, without gaps. */
const insert = (instance: InstanceProcess, id: number): Promise<unknown> =>
  instance.query('INSERT INTO t VALUES ($1)', [id])

/** Inserts rows one after another until it is disposed of or fails. */
class Load implements AsyncDisposable {
  readonly before: number
  readonly ended: Promise<void>
  acknowledged: number
  sent: number
  readonly #client: pg.Client
  #isWanted = true

  private constructor(client: pg.Client, before: number) {
    this.#client = client
    this.before = before
    this.acknowledged = before
    this.sent = before
    this.ended = this.#run().catch(() => {})
  }

  static async start(instance: InstanceProcess): Promise<Load> {
    const before = await rowsOf(instance)
    return new Load(await instance.connect(), before)
  }

  async #run(): Promise<void> {
    while (this.#isWanted) {
      this.sent = this.acknowledged + 1
      await this.#client.query('INSERT INTO t VALUES ($1)', [this.sent])
      this.acknowledged = this.sent
      await afterChange()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isWanted = false
    await this.ended
    await this.#client.end().catch(() => {})
  }
}

describe('a cluster with readers', { skip }, () => {
  let fleet: ProcessFleet
  let writer: InstanceProcess
  let first: InstanceProcess
  let second: InstanceProcess
  let secrets: ReturnType<typeof newSecrets>

  before(async () => {
    fleet = await ProcessFleet.start('zones', {})
    const volume = volumeName(await fleet.client().volumes.create())
    secrets = newSecrets()
    const place = { fleet, volume, version: '17' }
    writer = new InstanceProcess(place, 'one', secrets)
    first = new InstanceProcess(place, 'two', secrets)
    second = new InstanceProcess(place, 'three', secrets)
  })

  after(async () => {
    for (const instance of [writer, first, second]) await instance?.remove()
    await fleet?.stop()
  })

  const instances = (): InstanceProcess[] => [writer, first, second]

  /** Waits until a reader shows at least this many rows. */
  const shows = async (reader: InstanceProcess, rows: number): Promise<void> => {
    await until(`${reader.settings.name} shows ${rows} rows`, async () => (await rowsOf(reader)) >= rows)
  }

  it('starts with a writer, which reports regularly', async () => {
    await writer.start({ role: 'writer' })
    const { position, connections, rebuild } = await writer.until('answering', ({ position }) => position !== null)
    assert.match(position ?? '', /^0\/[0-9A-F]+$/)
    assert.deepEqual([connections, rebuild], [0, null])
    await writer.query('CREATE TABLE t (id int PRIMARY KEY, at timestamptz DEFAULT clock_timestamp())')
    const { reports } = writer
    await until('two more reports have arrived', () => writer.reports > reports + 2)
  })

  it('has readers that show its rows and refuse writes', async () => {
    await Promise.all([first, second].map((reader) => reader.start({ role: 'reader', primary: writer.address })))
    for (const reader of [first, second]) {
      await reader.until('streaming', ({ streaming }) => streaming === true)
      assert.equal(await rowsOf(reader), 0)
      await assert.rejects(reader.query('INSERT INTO t VALUES (0)'), { code: '25006' })
    }
    const { epoch } = await fleet.client().volumes.get(parseVolumeName(writer.settings.volume)!)
    assert.equal(epoch, writer.report?.epoch, 'a reader has opened the volume')
  })

  it('has readers with little replication lag under load', async () => {
    await using load = await Load.start(writer)
    const lags: number[] = []
    for (let i = 0; i < 20; i++) {
      await pause(100)
      lags.push(first.report?.lagMs ?? Number.NaN)
      const shown = await rowsOf(first)
      assert(shown <= load.sent, `a reader shows ${shown} rows of ${load.sent}`)
    }
    assert(
      lags.every((lag) => lag < 2000),
      `lags of ${lags} ms`,
    )
    await shows(first, load.acknowledged)
    await shows(second, load.acknowledged)
  })

  it('has readers that store received WAL on the local disk, not in the volume, and encrypt it with all local files', async () => {
    // The view contains the current WAL file of the writer, and perhaps the next one.
    await until('the reader has a local WAL file', async () => {
      await asSuperuser(writer, 'SELECT pg_switch_wal()')
      const rows = await rowsOf(writer)
      await insert(writer, rows + 1)
      await shows(first, rows + 1)
      return streamed(first).length > 0
    })
    assert.deepEqual(await Promise.all([first, writer].map((each) => each.query('SHOW fsync'))), [
      [{ fsync: 'off' }],
      [{ fsync: 'on' }],
    ])
    const text = `known text ${process.pid}`
    await writer.query('CREATE TABLE texts AS SELECT $1 || n AS t FROM generate_series(1, 20000) n', [text])
    await until('the reader has the text', async () => {
      const [row] = await first.query(`SELECT to_regclass('texts') IS NOT NULL AS exists`)
      return row?.exists === true
    })
    // Replayed pages then reach the overlay.
    await writer.query('CHECKPOINT')
    await first.query('CHECKPOINT')
    const { folder } = first.settings
    assert.notEqual(temporaryFilesWith(text, folder).length, 0)
    assert.deepEqual(findPlainText(text, folder), { searched: 2, found: [] })
  })

  it('keeps all rows when the writer is killed, and its readers continue without a restart', async () => {
    const engines = [first, second].map(({ report }) => report?.enginePid)
    await using load = await Load.start(writer)
    await until('50 more rows are acknowledged', () => load.acknowledged > load.before + 50)
    await writer.kill()
    await load.ended
    // Rows that a reader showed were durable, so they must exist after the writer's recovery.
    const shown = Math.max(await rowsOf(first), await rowsOf(second))
    await writer.start({ role: 'writer' })
    await writer.available()
    const recovered = await rowsOf(writer)
    assert(recovered >= load.acknowledged, `${recovered} rows of ${load.acknowledged} that were acknowledged`)
    assert(recovered >= shown, `${recovered} rows, and a reader had shown ${shown}`)
    await insert(writer, recovered + 1)
    for (const reader of [first, second]) {
      await shows(reader, recovered + 1)
      await reader.until('streaming', ({ streaming }) => streaming === true)
    }
    assert.deepEqual(
      [first, second].map(({ report }) => report?.enginePid),
      engines,
    )
  })

  it('restarts readers after any of their processes was killed', async () => {
    for (const what of ['instance', 'dispatcher', 'node'] as const) {
      const { enginePid } = await first.available()
      const ended = what === 'instance' ? undefined : first.ended()
      first.ask({ do: 'crash', what })
      await ended
      if (!first.isUp) await first.start({ role: 'reader', primary: writer.address })
      await first.until('available again', (now) => now.state === 'available' && now.enginePid !== enginePid)
      await first.until('streaming', ({ streaming }) => streaming === true)
      await shows(first, await rowsOf(writer))
    }
  })

  it('has readers that get missing WAL from the volume', async () => {
    first.ask({ do: 'follow', primary: null })
    await first.until('cut off', ({ streaming, primary }) => streaming === false && primary === null)
    const rows = await rowsOf(writer)
    // Start another WAL file.
    const superuser = await writer.superuser()
    await superuser.query('SELECT pg_switch_wal()')
    await superuser.end()
    await insert(writer, rows + 1)
    await shows(first, rows + 1)
    assert.equal(first.report?.streaming, false)
    first.ask({ do: 'follow', primary: writer.address })
    await first.until('streaming', ({ streaming }) => streaming === true)
    await insert(writer, rows + 2)
    await shows(first, rows + 2)
  })

  it('reports the time since an engine last responded, and that it responds again', async () => {
    const { enginePid, serverPid } = await second.available()
    for (const pid of [enginePid, serverPid]) {
      assert(pid !== null)
      process.kill(pid, 'SIGSTOP')
      try {
        await second.until('silent', ({ answeredMsAgo }) => (answeredMsAgo ?? 0) > SILENT_MS)
      } finally {
        process.kill(pid, 'SIGCONT')
      }
      await second.until('answering', ({ answeredMsAgo }) => (answeredMsAgo ?? SILENT_MS) < SILENT_MS)
    }
    assert.equal(second.report?.enginePid, enginePid)
  })

  it('also reports an engine that hangs during its start', async () => {
    const { enginePid } = await second.available()
    assert(enginePid !== null)
    process.kill(enginePid, 'SIGKILL')
    const isNext = ({ pid }: { readonly pid: number }): boolean => {
      try {
        return pid !== enginePid && readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('postgres\0-D')
      } catch {
        // A process of the killed engine, which has ended meanwhile.
        return false
      }
    }
    const { pid: next } = await until('another engine starts', () => engineProcesses(second.pid).find(isNext))
    process.kill(next, 'SIGSTOP')
    try {
      const { state } = await second.until('silent', ({ answeredMsAgo }) => (answeredMsAgo ?? 0) > SILENT_MS)
      assert.equal(state, 'starting')
    } finally {
      process.kill(next, 'SIGCONT')
    }
    await second.until('available', (now) => now.state === 'available' && now.enginePid === next)
  })

  it('can replace the file server of a reader under its engine', async () => {
    const { enginePid, serverPid } = await second.available()
    second.ask({ do: 'replace' })
    const { replacements } = await second.until('replaced', (now) => now.replacements.count === 1)
    assert.equal(replacements.problem, null)
    assert.notEqual(second.report?.serverPid, serverPid)
    assert.equal(second.report?.enginePid, enginePid)
    const rows = await rowsOf(writer)
    await insert(writer, rows + 1)
    await shows(second, rows + 1)
  })

  it('has readers that request a rebuild when their scratch file is full, which frees its space', async () => {
    await first.stop()
    await first.start({ role: 'reader', primary: writer.address, overlayMib: 24 })
    await first.until('streaming', ({ streaming }) => streaming === true)
    assert.equal(first.report?.rebuild, null)
    await writer.query(`CREATE TABLE large AS SELECT repeat('x', 1000) AS filler FROM generate_series(1, 17000)`)
    await asSuperuser(writer, 'CHECKPOINT')
    // A reader flushes its pages when it has replayed a checkpoint of the writer.
    const rows = await rowsOf(writer)
    await insert(writer, rows + 1)
    await shows(first, rows + 1)
    await asSuperuser(first, 'CHECKPOINT')
    const { rebuild, overlayBytes } = await first.until('full', (now) => now.rebuild !== null)
    assert.match(rebuild ?? '', /nearly used up/)
    assert((overlayBytes ?? 0) <= 24 << 20)
    await first.stop()
    await first.start({ overlayMib: 256 })
    await first.until('streaming', ({ streaming }) => streaming === true)
    assert.equal(first.report?.rebuild, null)
    assert((first.report?.overlayBytes ?? Number.NaN) < 24 << 20)
  })

  it('can start readers without a writer, as soon as the storage responds', async () => {
    await first.stop()
    const rows = await rowsOf(writer)
    await writer.kill()
    for (const nodeProcess of fleet.processes) nodeProcess.freeze()
    try {
      await first.start({ role: 'reader', primary: null })
      const { state } = await first.until('waiting for the storage', ({ storage }) => storage === 'waiting')
      assert.equal(state, 'opening')
    } finally {
      for (const nodeProcess of fleet.processes) nodeProcess.thaw()
    }
    await first.available()
    await shows(first, rows)
    await assert.rejects(first.query('INSERT INTO t VALUES (0)'), { code: '25006' })
    assert.equal(await first.stop(), 0)
  })

  it('continues with another writer, which the other readers follow without a restart', async () => {
    const enginePid = second.report?.enginePid
    const shown = await rowsOf(second)
    await first.start({ role: 'writer' })
    await first.available()
    assert.deepEqual(streamed(first), [])
    const rows = await rowsOf(first)
    assert(rows >= shown)
    await insert(first, rows + 1)
    second.ask({ do: 'follow', primary: first.address })
    await shows(second, rows + 1)
    await second.until(
      'streaming',
      ({ streaming, primary }) => streaming === true && primary?.host === first.address.host,
    )
    assert.equal(second.report?.enginePid, enginePid)
    // The old writer returns as a reader.
    await writer.start({ role: 'reader', primary: first.address })
    await writer.available()
    await shows(writer, rows + 1)
  })

  it('has readers that do not replay the WAL of a diverged writer, and continue with the right one', async () => {
    const { volumes } = fleet.client()
    const branch = volumeName(await volumes.branch(parseVolumeName(first.settings.volume)!))
    const rows = await rowsOf(first)
    await insert(first, rows + 1)
    await shows(second, rows + 1)
    const stranger = new InstanceProcess({ fleet, volume: branch, version: '17' }, 'stranger', secrets)
    try {
      await stranger.start({ role: 'writer' })
      await stranger.until('writing WAL', ({ position }) => position !== null)
      second.ask({ do: 'follow', primary: stranger.address })
      await second.until('cut off', (now) => now.streaming === false)
      // Even if the other WAL is longer, and after the reader has searched the volume and reconnected several times.
      await stranger.query('INSERT INTO t SELECT -id FROM generate_series(1, 1000) AS id')
      for (const endMs = performance.now() + STANDING_MS; performance.now() < endMs; await pause(250))
        assert.equal(await rowsOf(second), rows + 1)
      // Its position may move: the right writer adds WAL by itself now and then, which the reader finds in the volume.
      await insert(first, rows + 2)
      await shows(second, rows + 2)
      assert.deepEqual(await second.query('SELECT id FROM t WHERE id < 0'), [])
    } finally {
      await stranger.remove()
    }
    second.ask({ do: 'follow', primary: first.address })
    await second.until('streaming', ({ streaming }) => streaming === true)
    await insert(first, rows + 3)
    await shows(second, rows + 3)
  })

  it('has readers that request a rebuild when the writer starts with larger limits than theirs', async () => {
    assert.equal(await first.stop(), 0)
    const more = { max_connections: '150', max_locks_per_transaction: '128' }
    await first.start({ role: 'writer', parameters: more })
    await first.available()
    const { rebuild } = await second.until('too small', (now) => now.rebuild !== null)
    assert.match(rebuild ?? '', /started with max_connections = 150, max_locks_per_transaction = 128,/)
    const rows = await rowsOf(first)
    await insert(first, rows + 1)
    await second.stop()
    await second.start({ role: 'reader', primary: first.address })
    // Settings that arrive before the engine runs must take effect as well.
    const { certificate, key } = second.settings
    second.ask({ do: 'configure', certificate, key, parameters: { work_mem: '7777kB' } })
    await second.available()
    await shows(second, rows + 1)
    assert.equal(second.report?.rebuild, null)
    assert.deepEqual(await second.query('SHOW work_mem'), [{ work_mem: '7777kB' }])
  })

  it('stops in order', async () => {
    for (const instance of instances()) {
      assert.equal(await instance.stop(), 0)
      // Its last report may be read after its exit.
      await instance.until('stopped', ({ state }) => state === 'stopped')
    }
  })
})

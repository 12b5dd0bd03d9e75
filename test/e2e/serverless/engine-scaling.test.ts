// e2e: release, alone
/**
 * Scales a PostgreSQL server with its data in a folder. Without a region, that is light enough for the emulated machine of
 * `old-kernel.ts`, in which cgroups of version 2 can be mounted (docs/develop/how-it-is-tested.md#serverless-instances).
 */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type pg from 'pg'
import { PostgresServer } from '../../../src/engine/postgres/process/postgres-server.ts'
import { PostgresMemory } from '../../../src/engine/postgres/supervision/postgres-memory.ts'
import { EngineCgroups, removeCgroup } from '../../../src/host/machine/engine-cgroups.ts'
import { cgroupFiles } from '../../../src/instance/capacity/cgroup-files.ts'
import { InstanceCapacity } from '../../../src/instance/capacity/instance-capacity.ts'
import { type Cgroup, cgroupFolders } from '../../../src/system/sandbox/cgroup.ts'
import { PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { LARGE_STATEMENT, log, MIB, RANGE, untilLimits, WAIT_MS } from './scaling-checks.ts'

const TARGET = { minAcu: RANGE.MinCapacity, maxAcu: RANGE.MaxCapacity, writerAcu: 0 }

interface Scaled {
  capacity: InstanceCapacity
  readonly cgroup: Cgroup
  /** Each capacity that was reported, and the details of each event. */
  readonly steps: number[]
  readonly notices: Readonly<Record<string, string>>[]
  connect(): Promise<pg.Client>
}

function withEngine(cgroupFor: (folder: string) => { cgroup?: Cgroup; cgroupProblem?: string }): Scaled {
  const suite = { steps: [], notices: [] } as unknown as Scaled
  const cleanUp = new AsyncDisposableStack()
  before(async () => {
    const folder = cleanUp.adopt(mkdtempSync(join(tmpdir(), 'borealis-scaling-')), (path) => {
      removeCgroup(path)
      rmSync(path, { recursive: true })
    })
    const settings = { name: 'one', version: '17', dataFolder: folder, capacity: TARGET, ...cgroupFor(folder) }
    writeFileSync(join(folder, 'settings.json'), JSON.stringify(settings))
    const database = cleanUp.adopt(await PostgresInstance.empty('scaling'), (each) => each.remove())
    await database.create()
    const server = new PostgresServer({ ...database.place, cgroup: settings.cgroup })
    const configuration = () => ({ ...database.configuration, memoryBytes: 3072 * MIB, serverless: memory.serverless })
    const memory: PostgresMemory = new PostgresMemory(
      1024 * MIB,
      async () => void (await server.reconfigure(configuration())),
    )
    const onReport = (): void => {
      const { acu } = suite.capacity.report
      if (acu === suite.steps.at(-1)) return
      suite.steps.push(acu)
      log(`${acu} ACUs`)
    }
    const capacity = InstanceCapacity.of(settings, {
      onReport,
      onLimit: (_, details) => void suite.notices.push(details),
      onError: (what, error) => assert.fail(`${what}: ${error}`),
    })
    assert(capacity !== undefined)
    Object.assign(suite, { capacity, cgroup: settings.cgroup ?? '', connect: () => database.superuser() })
    onReport()
    await capacity.release()
    cleanUp.defer(() => capacity.release().then(() => server.kill()))
    await server.start(configuration())
    assert(server.state.name === 'running')
    capacity.scale({ memory, report: { connections: 1 } }, server.state.pid)
    log('the engine runs')
  })
  after(async () => {
    await cleanUp.disposeAsync()
    assert.deepEqual(cgroupFolders(suite.cgroup).filter(existsSync), [])
  })
  return suite
}

const show = async (session: pg.Client, name: string): Promise<unknown> =>
  (await session.query(`SHOW ${name}`)).rows[0][name]

describe('an engine with a cgroup', () => {
  const suite = withEngine((folder) => new EngineCgroups(log).createScaling(folder))
  const acu = (): number => suite.steps.at(-1) ?? 0
  const untilMinimum = async (): Promise<void> => {
    await until('the minimum', () => acu() === 0.5, WAIT_MS)
    await untilLimits(suite.cgroup, 0.5)
  }
  let session: pg.Client
  before(async () => {
    assert.equal(suite.capacity.report.problem, null)
    log(`cgroups of version ${typeof suite.cgroup === 'string' ? 2 : 1}`)
    session = (await suite.connect()).on('error', () => {})
  })

  it('goes up under processor load, and down afterwards', async () => {
    await untilMinimum()
    const startMs = performance.now()
    while (acu() === 0.5) await session.query('SELECT count(*) FROM generate_series(1, 10000)')
    log(`the capacity rose after ${Math.round(performance.now() - startMs)} ms`)
    await until('the last step down', () => acu() === 1, WAIT_MS)
    await untilLimits(suite.cgroup, 1)
    await untilMinimum()
  })

  it('gives a statement more memory than the capacity has, and keeps it until the statement ends', async () => {
    const other = await suite.connect()
    await session.query('SELECT pg_advisory_lock(1)')
    const large = other.query(LARGE_STATEMENT)
    const waiting = `SELECT FROM pg_locks WHERE locktype = 'advisory' AND NOT granted`
    await until('its memory', async () => (await session.query(waiting)).rowCount === 1 || pause(3000), WAIT_MS)
    log(`the engine has ${Math.round(cgroupFiles(suite.cgroup).read().memoryBytes / MIB)} MiB`)
    await until('the capacity for memory alone', () => acu() === 1, WAIT_MS)
    await pause(32_000)
    assert.ok(acu() >= 1)
    await session.query('SELECT pg_advisory_unlock(1)')
    await large
    await other.end()
    await untilMinimum()
    if (typeof suite.cgroup === 'string')
      log(readFileSync(join(suite.cgroup, 'memory.events'), 'utf8').replaceAll('\n', ', '))
  })

  it('has no soft limit at its maximum', async () => {
    suite.capacity.setTarget({ ...TARGET, writerAcu: TARGET.maxAcu })
    await untilLimits(suite.cgroup, TARGET.maxAcu)
    await until('the reload', async () => (await show(session, 'effective_cache_size')) === '1843MB', WAIT_MS)
    await session.end()
  })
})

describe('an engine without one', () => {
  const suite = withEngine(() => ({ cgroupProblem: 'they are read-only' }))

  it('has its maximum, and says why', async () => {
    const { capacity, notices } = suite
    const problem = 'it stays at 1.5 ACUs, because limits cannot be set (they are read-only)'
    assert.deepEqual(
      [suite.steps, capacity.report.problem, notices.map((each) => each.problem)],
      [[1.5], problem, [problem]],
    )
    const session = await suite.connect()
    await until('the reload', async () => (await show(session, 'effective_cache_size')) === '1843MB', WAIT_MS)
    await session.end()
  })
})

// e2e: always
/**
 * Recovery after a crash ends with a promotion. It must keep all committed rows, even if the recovery itself is killed. Only a
 * recovery may start a new timeline.
 */
import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { statusOf } from '../../../src/system/process/processes.ts'
import { freezeRecovery } from '../../support/engines/frozen-recovery.ts'
import type { PostgresInstance as Instance } from '../../support/engines/postgres-instance.ts'
import { installed, PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { EagerClients } from '../../support/load/eager-clients.ts'

const STOP_MS = 30_000
const LOAD_MS = 700
/** WAL that takes 0.1 s to replay, long enough to interrupt it. */
const BALLAST = `
  CREATE TABLE IF NOT EXISTS ballast (id int);
  INSERT INTO ballast SELECT generate_series(1, 300000)`
/** The times at which a recovery is killed: before, during and after the replay. */
const INTERRUPTIONS_MS = [60, 120, 250]
/** Longer than an engine needs to refuse a connection. */
const TURNED_AWAY_MS = 500
/** Usually longer than a start. */
const HELD_MS = 1000
/** A client that waits for 10 s gets an error with the reason. */
const TOLD_MS_MAX = 15_000

async function timelineOf({ engine }: Instance): Promise<number> {
  const [row] = await engine.session((query) =>
    query(`SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int AS timeline`),
  )
  return Number(row?.timeline)
}

/** Commits numbers one after another until the engine is killed. @returns the last acknowledged number */
async function loadAndKill(instance: Instance, from: number): Promise<number> {
  const client = await instance.connect()
  let acknowledged = from
  const load = (async () => {
    for (;;) {
      await client.query('INSERT INTO numbers VALUES ($1)', [acknowledged + 1])
      acknowledged++
    }
  })()
  load.catch(() => {})
  await pause(LOAD_MS)
  await instance.query(BALLAST)
  await instance.engine.kill()
  await load.catch(() => {})
  return acknowledged
}

const ATTEMPTS = 5

/** Starts the engine and freezes its recovery until `recovery` is disposed of. */
async function startFrozen(instance: Instance) {
  const { engine, configuration } = instance
  for (let attempt = 1; ; attempt++) {
    const start = engine.start(configuration)
    // The caller awaits the promise later.
    start.catch(() => {})
    try {
      const pid = () => (engine.state.name === 'starting' ? engine.state.pid : undefined)
      const recovery = await freezeRecovery(pid, () => engine.state.name === 'running')
      // Until then, it refuses connections.
      await until(
        'the postmaster is frozen',
        () => statusOf(pid() ?? assert.fail('the recovery has ended'))?.[0] === 'T',
      )
      return { start, recovery }
    } catch (error) {
      if (attempt === ATTEMPTS || engine.state.name !== 'running') throw error
      // On a busy machine, a recovery may have ended before this process looked again.
      await loadAndKill(instance, await highest(instance))
    }
  }
}

/** @returns whether the first accepted session is read-only */
function firstAnswer(instance: Instance): Promise<boolean> {
  return until('a session is accepted', async () => {
    try {
      const [row] = await instance.query('SELECT pg_is_in_recovery() AS standby')
      return { isReadOnly: row?.standby === true }
    } catch {
      return undefined
    }
  }).then(({ isReadOnly }) => isReadOnly)
}

async function highest(instance: Instance): Promise<number> {
  const [row] = await instance.query('SELECT max(id)::int AS id, count(*)::int AS rows FROM numbers')
  assert.equal(row?.rows, row?.id, 'there are gaps')
  return Number(row?.id)
}

for (const version of ['14', '17']) {
  describe(`PostgreSQL ${version} after a kill`, () => {
    let instance: Instance
    after(async () => instance?.remove())

    it('has all acknowledged rows, and accepts writes on a new timeline', async () => {
      instance = await PostgresInstance.running('promotion', await installed(version))
      await instance.query('CREATE TABLE numbers (id int PRIMARY KEY)')
      const acknowledged = await loadAndKill(instance, 0)
      assert(acknowledged > 0)
      await instance.engine.start(instance.configuration)
      const recovered = await highest(instance)
      assert(recovered >= acknowledged, `${recovered} of ${acknowledged}`)
      assert.equal(await timelineOf(instance), 2)
      await instance.query(`INSERT INTO numbers VALUES (${recovered + 1})`)
    })

    it('stays on its timeline if it was stopped in order', async () => {
      await instance.engine.stop('fast', STOP_MS)
      await instance.engine.start(instance.configuration)
      assert.equal(await timelineOf(instance), 2)
    })

    it('keeps its logical replication slots', async () => {
      const configuration = { ...instance.configuration, parameters: { wal_level: 'logical' } }
      await instance.engine.stop('fast', STOP_MS)
      await instance.engine.start(configuration)
      await instance.engine.session((query) =>
        query(`SELECT pg_create_logical_replication_slot('kept', 'test_decoding', false)`),
      )
      await instance.engine.kill()
      await instance.engine.start(configuration)
      const slots = await instance.engine.session((query) => query('SELECT slot_name FROM pg_replication_slots'))
      assert.deepEqual(slots, [{ slot_name: 'kept' }])
      await instance.engine.session((query) => query(`SELECT pg_drop_replication_slot('kept')`))
      await instance.engine.stop('fast', STOP_MS)
      await instance.engine.start(instance.configuration)
    })

    it('can start with lower limits than before, and accepts no read-only sessions', async () => {
      const larger = { ...instance.configuration, parameters: { max_connections: '200' } }
      await instance.engine.stop('fast', STOP_MS)
      await instance.engine.start(larger)
      const acknowledged = await loadAndKill(instance, await highest(instance))
      const start = instance.engine.start(instance.configuration)
      const isReadOnly = await firstAnswer(instance)
      await start
      assert.equal(isReadOnly, false)
      assert((await highest(instance)) >= acknowledged)
    })

    it('lets clients wait during the recovery, and then accepts them', async () => {
      await loadAndKill(instance, await highest(instance))
      const { start, recovery } = await startFrozen(instance)
      const row = instance.query('SELECT pg_is_in_recovery() AS standby')
      assert.equal(await Promise.race([row.then(String, String), pause(TURNED_AWAY_MS)]), undefined)
      recovery[Symbol.dispose]()
      assert.deepEqual(await row, [{ standby: false }])
      await start
    })

    for (const mode of ['kill', 'fast'] as const)
      it(`holds clients back for an earlier writer with errors that they retry, after the stop mode ${mode}`, async (test) => {
        const { engine, configuration } = instance
        await engine.stop(mode, STOP_MS)
        const takeover = Promise.withResolvers<void>()
        engine.holdClientsUntil(takeover.promise)
        const write = () => instance.query('DELETE FROM numbers WHERE false')
        const clients = new EagerClients(write, () => !test.signal.aborted)
        const start = engine.start(configuration)
        await pause(HELD_MS)
        const hasWrittenEarly = clients.hasWritten
        takeover.resolve()
        await Promise.all([start, clients.done])
        assert.deepEqual([hasWrittenEarly, [...clients.permanentErrors]], [false, []])
      })

    it('can be stopped during the recovery', async () => {
      await loadAndKill(instance, await highest(instance))
      const { start, recovery } = await startFrozen(instance)
      const stop = instance.engine.stop('fast', STOP_MS)
      recovery[Symbol.dispose]()
      assert.equal(await stop, 'fast')
      await assert.rejects(start, /stopped during its start/)
      await instance.engine.start(instance.configuration)
    })

    it('has all acknowledged rows even if the recovery is killed repeatedly', async () => {
      const acknowledged = await loadAndKill(instance, await highest(instance))
      for (const ms of INTERRUPTIONS_MS) {
        const start = instance.engine.start(instance.configuration)
        const isOver = start.then(
          () => true,
          () => true,
        )
        await Promise.race([isOver, pause(ms)])
        await instance.engine.kill()
        await isOver
      }
      await instance.engine.start(instance.configuration)
      const recovered = await highest(instance)
      assert(recovered >= acknowledged, `${recovered} of ${acknowledged}`)
      await instance.engine.checkpoint()
      assert((await timelineOf(instance)) > 2)
    })
  })
}

describe('a long recovery', () => {
  it('is reported to waiting clients after a time', async () => {
    const instance = await PostgresInstance.running('long')
    try {
      await instance.query('CREATE TABLE numbers (id int PRIMARY KEY)')
      await loadAndKill(instance, 0)
      const { start, recovery } = await startFrozen(instance)
      const startedMs = performance.now()
      await assert.rejects(instance.connect({ connectionTimeoutMillis: TOLD_MS_MAX }), { code: '57P03' })
      assert(performance.now() - startedMs > TURNED_AWAY_MS)
      recovery[Symbol.dispose]()
      await start
    } finally {
      await instance.remove()
    }
  })
})

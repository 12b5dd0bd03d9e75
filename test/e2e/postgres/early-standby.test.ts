// e2e: always
/**
 * A standby must accept no client before it has replayed all WAL of its copy. This test copies a primary during its first
 * checkpoint after a promotion. Until this checkpoint ends, the control file says that the data is consistent at the promotion,
 * although pages on the disk are newer.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { appendFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { promisify } from 'node:util'
import { childrenOf, signal, titleOf } from '../../../src/system/process/processes.ts'
import { freezeRecovery } from '../../support/engines/frozen-recovery.ts'
import { installed, PostgresInstance } from '../../support/engines/postgres-instance.ts'

const run = promisify(execFile)
/** `npm test` only tests one version, because all behave the same. */
const VERSIONS = process.env.BOREALIS_ENGINE_VERSIONS?.split(',') ?? ['17']
const ROWS = 5000
/** A small buffer cache, so that changed pages are soon written to disk. */
const PARAMETERS = { shared_buffers: '64', autovacuum: 'off' }
const WAL_OF_A_RECOVERY = [
  `CREATE TABLE public.accounts (id int PRIMARY KEY, balance int) WITH (fillfactor = 50)`,
  `INSERT INTO public.accounts SELECT n, 100 FROM generate_series(1, ${ROWS}) n`,
  'CREATE TABLE public.ballast (id int)',
  'CHECKPOINT',
  'INSERT INTO public.ballast SELECT generate_series(1, 100000)',
]
/** Replaces all rows by transactions after the promotion, and flushes the pages. */
const CHANGES = [
  'UPDATE public.accounts SET balance = balance + 1',
  'VACUUM public.accounts',
  'UPDATE public.accounts SET balance = balance + 1',
  'VACUUM public.accounts',
  'INSERT INTO public.ballast SELECT generate_series(1, 100000)',
]
const SEEN = 'SELECT count(*)::int AS rows, sum(balance)::int AS sum FROM public.accounts'

type Engine = PostgresInstance['engine']

async function ask(engine: Engine, statements: readonly string[]): Promise<unknown> {
  let rows: unknown
  for (const statement of statements) rows = await engine.session((query) => query(statement), 30_000)
  return rows
}

function pidOf({ state }: Engine): number {
  if (state.name !== 'starting' && state.name !== 'running') throw new Error(`the engine is ${state.name}`)
  return state.pid
}

/** Starts a killed engine and freezes its checkpointer. @returns the checkpointer's process id */
async function startWithoutCheckpoint({ engine, configuration }: PostgresInstance): Promise<number> {
  const started = engine.start({ ...configuration, parameters: PARAMETERS })
  const recovery = await freezeRecovery(() => (engine.state.name === 'starting' ? engine.state.pid : undefined))
  const checkpointer = childrenOf(pidOf(engine)).find((pid) => titleOf(pid).includes(': checkpointer'))
  assert(checkpointer !== undefined)
  signal(checkpointer, 'SIGSTOP')
  recovery[Symbol.dispose]()
  await started
  return checkpointer
}

/** Copies the data while all processes are frozen, like a snapshot of the disk. */
async function copyData(from: PostgresInstance, to: PostgresInstance): Promise<void> {
  const first = pidOf(from.engine)
  const all = [first, ...childrenOf(first)]
  for (const pid of all) signal(pid, 'SIGSTOP')
  await run('cp', ['-a', from.place.dataDirectory, to.place.dataDirectory])
  for (const pid of all) signal(pid, 'SIGCONT')
}

for (const version of VERSIONS) {
  describe(`a standby of PostgreSQL ${version}`, () => {
    const instances: PostgresInstance[] = []
    after(async () => {
      for (const each of instances) await each.remove()
    })

    it('shows at least the rows that existed when its data was copied', async () => {
      const primary = await PostgresInstance.running('promoted', await installed(version))
      const standby = await PostgresInstance.empty('early', await installed(version))
      instances.push(primary, standby)
      await ask(primary.engine, WAL_OF_A_RECOVERY)
      await primary.engine.kill()
      const checkpointer = await startWithoutCheckpoint(primary)
      const expected = await ask(primary.engine, [...CHANGES, SEEN])
      signal(checkpointer, 'SIGSTOP')
      await copyData(primary, standby)
      // Slows down replay, so that a client that is accepted too early sees old rows.
      await appendFile(join(standby.place.dataDirectory, 'postgresql.auto.conf'), `recovery_min_apply_delay = '1h'\n`)
      const configuration = { ...standby.configuration, parameters: PARAMETERS, primary: null }
      await standby.engine.start(configuration)
      assert.deepEqual(await ask(standby.engine, [SEEN]), expected)
      // After a restart, the standby continues from its own position, not from that of the copy.
      await standby.engine.kill()
      await standby.engine.start(configuration)
      assert.deepEqual(await ask(standby.engine, [SEEN]), expected)
    })

    it('starts on the timeline of its data, not on an abandoned one', async () => {
      const primary = await PostgresInstance.running('on-first', await installed(version))
      const standby = await PostgresInstance.empty('newest', await installed(version))
      instances.push(primary, standby)
      // Like after a promotion that was killed before its end.
      const [row] = await primary.engine.session((query) => query('SELECT pg_current_wal_lsn()::text AS lsn'))
      const history = join(primary.place.dataDirectory, 'pg_wal', '00000002.history')
      await writeFile(history, `1\t${row?.lsn}\tno recovery target specified\n`)
      await primary.engine.checkpoint()
      await copyData(primary, standby)
      await standby.engine.start({ ...standby.configuration, primary: null })
      // A writer must also start on the right timeline.
      await primary.engine.kill()
      await primary.engine.start(primary.configuration)
      await ask(primary.engine, ['CREATE TABLE public.written (id int)'])
    })
  })
}

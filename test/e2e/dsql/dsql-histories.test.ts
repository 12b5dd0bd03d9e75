// e2e: always
/**
 * Histories of transfers and lists on two processors with real PostgreSQL servers. First the checker must find the anomalies
 * of a cluster in which one safeguard is switched off, and then none in a cluster that loses its processes.
 */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import type { Faults } from '../../../src/dsql/interface/server-options.ts'
import { type ClusterSession, DsqlCluster } from '../../support/dsql/dsql-cluster.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { type Dialect, POSTGRES, type SqlSession } from '../../support/histories/dialects.ts'
import type { Guarantees } from '../../support/histories/list-append.ts'
import { LOAD_TABLES, WritersLoad } from '../../support/histories/writers-load.ts'

const GUARANTEES: Guarantees = { isolation: 'snapshot', isRealTime: true }
/** Anomalies appear within a second or two on an idle machine. */
const SEARCH_MS_MAX = 200_000
/** Under a continuous load, a slow applier can fall so far behind that its own clients never commit. */
const BURST_MS = 700

/** The codes of the commit path, and PostgreSQL's for a serialization failure, a deadlock and a lock timeout. */
const CONFLICTS = ['Conflict', 'SchemaChanged', '40001', '40P01', '55P03']
const DIALECT: Dialect = { ...POSTGRES, isConflict: (error) => CONFLICTS.includes(Object(error).code) }

const OBSERVATION_MS = 10
/** Makes the states between two entries last long enough to be observed. */
const SLOW_APPLIER = `
  CREATE OR REPLACE FUNCTION slowly() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.02); RETURN NULL; END';
  CREATE TRIGGER slowly AFTER INSERT OR UPDATE ON lists EXECUTE FUNCTION slowly();
  ALTER TABLE lists ENABLE REPLICA TRIGGER slowly`

type Run = (session: ClusterSession, statement: string) => Promise<readonly (readonly unknown[])[]>

const inTransactions: Run = async (session, statement) => {
  if (statement === DIALECT.begin) await session.begin()
  else if (statement === 'COMMIT') await session.commit()
  else if (statement === 'ROLLBACK') await session.rollback()
  else return session.query(statement)
  return []
}

const withoutTransactions: Run = async (session, statement) =>
  [DIALECT.begin, 'COMMIT', 'ROLLBACK'].includes(statement) ? [] : session.run(statement)

describe('histories of a DSQL cluster', () => {
  const faults: { -readonly [Name in keyof Faults]: Faults[Name] } = {}
  const random = new Random(1)
  let cluster: DsqlCluster
  before(async () => {
    cluster = await DsqlCluster.start({ faults })
  })
  after(() => cluster.stop())

  async function connect(index: number, run: Run): Promise<SqlSession> {
    const session = await cluster.session(index, { search_path: 'public' })
    return {
      async query(statement) {
        const names = /^SELECT (.*?) FROM/.exec(statement)?.[1]?.split(', ') ?? []
        const rows = await run(session, statement)
        return rows.map((row) => Object.fromEntries(names.map((name, i) => [name.split(' AS ').at(-1), row[i]])))
      },
      drop: () => void session.rollback().then(() => session.connection.close()),
    }
  }

  /** Restarts all parts with other faults, on new tables. */
  async function newLoad(wanted: Faults, run: Run): Promise<WritersLoad> {
    await cluster.ddl(`DROP TABLE IF EXISTS accounts, ledger, lists; ${LOAD_TABLES.join(';')}`)
    await cluster.base.catchUp()
    Object.assign(faults, { skipsApplyOrder: false, skipsConflictCheck: false }, wanted)
    await cluster.restartAdjudicator()
    await Promise.all([cluster.restartBase(), cluster.restartProcessor(0), cluster.restartProcessor(1)])
    const writers = [0, 1].map((index) => ({ name: `processor ${index}`, connect: () => connect(index, run) }))
    const load = new WritersLoad({ dialect: DIALECT, writers, random, clientsPerWriter: 3 })
    await load.openAccounts()
    return load
  }

  async function untilFound(load: WritersLoad, names: readonly string[], guarantees = GUARANTEES): Promise<void> {
    const missing = new Set(names)
    const search = async (): Promise<boolean> => {
      await Promise.all(cluster.processors.map(({ processor }) => processor.catchUp()))
      load.start()
      await pause(BURST_MS)
      await load.stop()
      for (const problem of await load.problems(guarantees, 0)) missing.delete(problem.split(':')[0]!)
      return missing.size === 0
    }
    await until('all anomalies are found', search, SEARCH_MS_MAX).catch((error: Error) =>
      assert.fail(`${error.message}; missing: ${[...missing].join(', ')}`),
    )
  }

  /**
   * Adds snapshots that bypass the commit path to the history. BEGIN waits for the applier, so clients rarely see the states
   * in the middle of its work.
   */
  async function whileObserved(load: WritersLoad, work: () => Promise<void>): Promise<void> {
    let isDone = false
    const observers = cluster.processors.map(async ({ server }) => {
      const connection = await server.connect()
      for (; !isDone; await pause(OBSERVATION_MS)) {
        if (!load.isRunning) continue
        const rows = await connection.query('SELECT id, items FROM public.lists')
        load.addSnapshot(rows.map(([id, items]) => ({ id, items })))
      }
      connection.close()
    })
    try {
      await work()
    } finally {
      isDone = true
      await Promise.all(observers)
    }
  }

  it('have dirty reads and torn transactions if each statement commits by itself', async () => {
    await untilFound(await newLoad({}, withoutTransactions), ['G1a', 'G1b', 'internal', 'wrong total'])
  })

  it("have lost updates without the adjudicator's check", async () => {
    const load = await newLoad({ skipsConflictCheck: true }, inTransactions)
    await untilFound(load, ['lost update', 'lost append', 'other order', 'wrong balance'])
  })

  it('have long forks if processors commit their own transactions out of turn', async () => {
    const load = await newLoad({ skipsApplyOrder: true }, inTransactions)
    await cluster.ddl(SLOW_APPLIER)
    await whileObserved(load, () => untilFound(load, ['long fork']))
  })

  it('have write skew and no other anomaly, while parts of the cluster are replaced', async () => {
    const load = await newLoad({}, inTransactions)
    load.start()
    try {
      for (const disturb of [
        () => cluster.restartAdjudicator('fenced'),
        () => cluster.restartAdjudicator(),
        () => cluster.replaceProcessor(1),
      ]) {
        await load.progress(15)
        await disturb()
      }
      await load.progress(15)
    } finally {
      await load.stop()
    }
    await cluster.ddl(SLOW_APPLIER)
    await whileObserved(load, () => untilFound(load, ['G2'], { isolation: 'serializable' }))
    assert.deepEqual(await load.problems(GUARANTEES), [])
  })
})

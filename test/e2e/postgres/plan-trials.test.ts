// e2e: if-time
/** Tests the engine's steps of plan evolution and of index trials. Trials change no data, so one server is both writer and clone. */

import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, it } from 'node:test'
import type pg from 'pg'
import type { AdvisorAddress } from '../../../src/engine/interface/database-advisor.ts'
import type { PlanTrial, UnapprovedPlan } from '../../../src/engine/interface/plan-evolution.ts'
import { PLAN_EVOLUTION } from '../../../src/engine/postgres/advice/plan-evolution.ts'
import { withTrial } from '../../../src/engine/postgres/advice/trial-session.ts'
import { planHints } from '../../../src/engine/postgres/plans/plan-hints.ts'
import { genericPlan } from '../../../src/engine/postgres/sampling/generic-plan.ts'
import { installed, PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { CountingServer } from '../../support/security/counting-server.ts'

const { list, measure, record } = PLAN_EVOLUTION
const DAY_MS = 86_400_000
const [SLOW, FAST] = ['SeqScan(orders)', 'IndexScan(orders)']
const TIMES = { planningMs: 1, executionMs: 2, totalBenefitMs: 30, executionBenefitMs: 30 }
const FASTER: PlanTrial = { is: 'faster', times: TIMES }

describe('the trial of an unapproved plan', () => {
  let instance: PostgresInstance
  let client: pg.Client
  let address: AdvisorAddress

  before(async () => {
    instance = await PostgresInstance.empty('plan-trials', await installed('17.12'))
    await instance.create()
    const parameters = { shared_preload_libraries: 'pg_hint_plan,auto_explain', compute_query_id: 'on' }
    await instance.engine.start({ ...instance.configuration, parameters })
    await instance.ensureUsers()
    address = { runFolder: instance.place.folders.run, port: instance.configuration.port }
    client = await instance.superuser()
    await client.query(`
      CREATE EXTENSION apg_plan_mgmt CASCADE; CREATE EXTENSION dblink; CREATE EXTENSION postgres_fdw;
      CREATE TABLE orders AS SELECT generate_series(1, 100000) AS number; CREATE INDEX ON orders (number); ANALYZE orders;
      CREATE SERVER elsewhere FOREIGN DATA WRAPPER postgres_fdw; CREATE FOREIGN TABLE remote (id int) SERVER elsewhere;
      CREATE TABLE secrets (id int); CREATE ROLE app; GRANT SELECT ON orders, remote TO app;
      CREATE FUNCTION run(statement text) RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN EXECUTE statement; RETURN 1; END';
      SET pg_hint_plan.enable_hint = on`)
  })
  beforeEach(() => client.query('DELETE FROM apg_plan_mgmt.plans'))
  after(async () => {
    await client?.end()
    await instance?.remove()
  })

  /** Stores two plans of a statement of `app`, as capture does. @returns the second one */
  async function candidate(approved: string, unapproved: string, column = '1'): Promise<UnapprovedPlan> {
    const text = `SELECT ${column} FROM orders WHERE number = 77`
    for (const hint of [approved, unapproved]) {
      const { rows } = await client.query(`/*+ ${hint} */ EXPLAIN (VERBOSE, FORMAT JSON) ${text}`)
      const plan = rows[0]['QUERY PLAN'][0].Plan
      const captured = {
        queryId: '1',
        origin: 'M',
        user: 'app',
        text,
        runnableText: text,
        settings: {},
        hasSideEffects: false,
        plan,
        hints: planHints(plan),
      }
      await client.query('SELECT apg_plan_mgmt.borealis_store($1, false)', [JSON.stringify(captured)])
    }
    await client.query(`SELECT apg_plan_mgmt.validate_plans('')`)
    return (await list(address, DAY_MS))[0] ?? assert.fail('no plan is listed')
  }

  const enforced = async (): Promise<string> =>
    (await client.query('SELECT hints FROM borealis_hints.hints')).rows[0].hints

  it('approves and enforces a faster plan, even if the old one was faster with earlier data', async () => {
    const plan = await candidate(SLOW, FAST)
    await client.query('UPDATE apg_plan_mgmt.plans SET planning_time_ms = 0, execution_time_ms = 0')
    const trial = await measure(address, plan)
    assert.partialDeepStrictEqual(trial, { is: 'faster' })
    assert.match(await enforced(), /SeqScan/)
    assert.equal(await record(address, plan, trial), true)
    assert.match(await enforced(), /IndexScan/)
    assert.equal(await record(address, plan, trial), true, 'a retry has the same result')
  })

  it('leaves a slower plan unapproved until its next trial is due', async () => {
    const plan = await candidate(FAST, SLOW)
    const trial = await measure(address, plan)
    assert.partialDeepStrictEqual(trial, { is: 'not-faster' })
    assert.equal(await record(address, plan, trial), false)
    assert.match(await enforced(), /IndexScan/)
    assert.deepEqual(await list(address, DAY_MS), [])
    assert.deepEqual(await list(address, 0), [plan])
  })

  for (const [from, to] of [
    ['Unapproved', 'Rejected'],
    ['Approved', 'Preferred'],
    ['Approved', 'Rejected'],
  ])
    it(`is discarded if the ${from} plan has become ${to}`, async () => {
      const plan = await candidate(SLOW, FAST)
      const change =
        'SELECT apg_plan_mgmt.set_plan_status(sql_hash, plan_hash, $2) FROM apg_plan_mgmt.plans WHERE status = $1'
      await client.query(change, [from, to])
      assert.equal(await record(address, plan, FASTER), false)
    })

  for (const [what, statement, reason] of [
    ['a table that its user cannot read', 'TABLE secrets', /lacks a privilege/],
    ['dblink', 'SELECT dblink_get_connections()', /volatile function/],
    ['a foreign table', 'TABLE remote', /foreign table/],
  ] as const)
    it(`cannot use ${what}, even inside a function`, async () => {
      const plan = await candidate(SLOW, FAST, `run('${statement}')`)
      const trial = await measure(address, plan)
      assert.match(trial.is === 'skipped' ? trial.reason : trial.is, reason)
      assert.equal(await record(address, plan, trial), false)
      assert.deepEqual(await list(address, DAY_MS), [])
    })

  it("can use its user's functions", async () => {
    const plan = await candidate(SLOW, FAST, `run('SELECT 1')`)
    assert.notEqual((await measure(address, plan)).is, 'skipped')
  })

  it('is as isolated as a plan of Performance Insights, whose planner evaluates STABLE functions', async () => {
    using server = await CountingServer.listen()
    await client.query(`CREATE FUNCTION charge() RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN
      PERFORM dblink_exec('host=127.0.0.1 port=${server.port} user=app password=x connect_timeout=2', 'CALL charge()'); RETURN 1; END $$`)
    const database = (await client.query('SELECT current_database() AS name')).rows[0].name
    const planOf = (value: string) =>
      genericPlan(address, { user: 'app', database, text: `SELECT FROM orders WHERE number = ${value}` })
    const refused = await planOf('charge()')
    assert.equal(server.connections, 0)
    assert.match(JSON.stringify(refused), /permission denied for function dblink_exec/)
    assert.match(JSON.stringify(await planOf('$1')), /Index Only Scan/)
    const direct = await client.query('SET LOCAL ROLE app; SELECT charge()').catch(({ detail }) => detail)
    assert.notEqual(server.connections, 0, direct)
  })

  // This comes last, as an index trial disables functions permanently.
  it('is as isolated as an index trial, which reaches no server from a STABLE function', async () => {
    using server = await CountingServer.listen()
    await client.query(`
      ALTER SERVER elsewhere OPTIONS (host '127.0.0.1', port '${server.port}', connect_timeout '2');
      CREATE USER MAPPING FOR app SERVER elsewhere OPTIONS (user 'app', password 'x');
      GRANT USAGE ON FOREIGN SERVER elsewhere TO app`)
    const database = (await client.query('SELECT current_database() AS name')).rows[0].name
    const trial = (text: string) =>
      withTrial(address, { user: 'app', database, text }, async (session) => {
        await session.plan()
        return session.run()
      }).catch(String)
    const charge = `run($$SELECT dblink_exec('elsewhere', 'CALL charge()')$$)`
    for (const [text, reason] of [
      [`SELECT ${charge}`, /volatile function/],
      [`SELECT FROM orders WHERE number = ${charge}`, /volatile function/],
      [`SELECT run('TABLE remote')`, /foreign table/],
      ['TABLE remote', /foreign table/],
    ] as const) {
      const result = await trial(text)
      assert.equal(server.connections, 0, text)
      assert.match(`${result}`, reason)
    }
    assert.equal(typeof (await trial(`SELECT run('SELECT 1')`)), 'number')
  })
})

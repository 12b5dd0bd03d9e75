/** How many plans hints reproduce, and what planning costs with query plan management */
import { readFileSync } from 'node:fs'
import type pg from 'pg'
import { type PlanNode, planHints } from '../src/engine/postgres/plans/plan-hints.ts'
import { installed, PostgresInstance } from '../test/support/engines/postgres-instance.ts'
import type { Bench, BenchTable } from './table.ts'

const RELEASE = '17.12'
const QUERIES = 600
const STATEMENTS = 2500
const ROUNDS = 4

const TABLES = { t1: 20_000, t2: 5000, t3: 500, t4: 60_000 }
const COLUMNS = ['id', 'a', 'b', 'g']
const SWITCHES = [
  ...['hashjoin', 'nestloop', 'mergejoin', 'seqscan', 'indexscan', 'indexonlyscan', 'bitmapscan', 'hashagg'],
  ...['memoize', 'material', 'sort'],
].map((name) => `enable_${name}`)

type Random = <T>(choices: readonly T[]) => T

/** The generator of POSIX's `rand`, so that every run has the same queries. */
function seededRandom(seed: number): Random {
  let state = seed
  return (choices) => {
    state = (state * 1_103_515_245 + 12_345) % 2 ** 31
    return choices[Math.floor(state / 65_536) % choices.length]!
  }
}

/** Up to four joins, conditions, subqueries, grouping and sorting. */
function randomQuery(pick: Random): string {
  const table = (): string => pick(Object.keys(TABLES))
  const column = (): string => pick(COLUMNS)
  const names = ['x0', 'x1', 'x2', 'x3'].slice(0, pick([1, 2, 3, 4]))
  const joins = names.slice(1).map((name, index) => {
    const kind = pick(['JOIN', 'JOIN', 'LEFT JOIN'])
    return `${kind} ${table()} ${name} ON ${name}.${column()} = ${pick(names.slice(0, index + 1))}.${column()}`
  })
  const conditions = names.filter(() => pick([true, false])).map((name) => `${name}.${column()} ${pick(['=', '<'])} 50`)
  if (pick([0, 1, 2, 3]) === 0)
    conditions.push(`EXISTS (SELECT FROM ${table()} s WHERE s.${column()} = x0.${column()})`)
  if (pick([0, 1, 2, 3, 4, 5, 6]) === 0)
    conditions.push(`x0.${column()} > (SELECT avg(u.id) FROM ${table()} u JOIN ${table()} v ON u.id = v.a)`)
  const from = `FROM ${table()} x0 ${joins.join(' ')} WHERE ${['true', ...conditions].join(' AND ')}`
  return pick([
    `SELECT count(*) ${from}`,
    `SELECT x0.g, sum(x0.id) ${from} GROUP BY x0.g`,
    `SELECT x0.* ${from} ORDER BY x0.id LIMIT 10`,
  ])
}

async function countReproduced(client: pg.Client): Promise<{ readonly without: number; readonly withHints: number }> {
  const explain = async (query: string, hints = ''): Promise<PlanNode> =>
    (await client.query(`/*+ ${hints} */ EXPLAIN (VERBOSE, FORMAT JSON) ${query}`)).rows[0]['QUERY PLAN'][0].Plan
  const hashOf = async (plan: PlanNode): Promise<number> =>
    (await client.query('SELECT apg_plan_mgmt.borealis_plan_hash($1) AS hash', [JSON.stringify(plan)])).rows[0].hash
  const pick = seededRandom(1)
  const count = { without: 0, withHints: 0 }
  for (let i = 0; i < QUERIES; i++) {
    const query = randomQuery(pick)
    const settings = [
      ...SWITCHES.filter(() => pick([0, 1, 2, 3, 4]) === 0).map((name) => `${name} = off`),
      `random_page_cost = ${pick([1, 4, 20])}`,
      `min_parallel_table_scan_size = ${pick([0, 1024])}`,
    ]
    await client.query(`BEGIN; ${settings.map((each) => `SET LOCAL ${each}`).join('; ')}`)
    const plan = await explain(query)
    await client.query('COMMIT')
    const hash = await hashOf(plan)
    if ((await hashOf(await explain(query))) === hash) count.without++
    if ((await hashOf(await explain(query, planHints(plan)))) === hash) count.withHints++
  }
  return count
}

/** @returns the processor time of the server for each statement, the lowest of several rounds */
async function statementUs(instance: PostgresInstance, settings: string): Promise<number> {
  const client = await instance.superuser()
  try {
    const { pid } = (await client.query(`SELECT pg_backend_pid() AS pid`)).rows[0]
    const usedUs = (): number => Number(readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')[0]) / 1000
    await client.query(settings)
    let least = Number.POSITIVE_INFINITY
    for (let round = 0; round < ROUNDS; round++) {
      const before = usedUs()
      for (let i = 1; i <= STATEMENTS; i++) await client.query(`SELECT a FROM t1 WHERE id = ${i}`)
      least = Math.min(least, (usedUs() - before) / STATEMENTS)
    }
    return least
  } finally {
    await client.end()
  }
}

const USE = 'SET pg_hint_plan.enable_hint_table = on; SET apg_plan_mgmt.use_plan_baselines ='
const MODES = {
  'without the extension': 'SET pg_hint_plan.enable_hint_table = off',
  'no plan is enforced': `${USE} off`,
  'an approved plan': `${USE} on`,
  'automatic capture': `${USE} off; SET apg_plan_mgmt.capture_plan_baselines = automatic`,
}

export const run: Bench = async ({ log }) => {
  const instance = await PostgresInstance.empty('query-plans', await installed(RELEASE))
  try {
    await instance.create()
    const parameters = { shared_preload_libraries: 'pg_hint_plan,auto_explain', compute_query_id: 'on' }
    await instance.engine.start({ ...instance.configuration, parameters })
    await instance.ensureUsers()
    // The benchmark plans as the superuser, for whom hints are turned off.
    await instance.engine.session((query) => query('ALTER ROLE CURRENT_USER RESET ALL'))
    const client = await instance.superuser()
    await client.query('CREATE EXTENSION apg_plan_mgmt CASCADE')
    for (const [name, rows] of Object.entries(TABLES))
      await client.query(`
        CREATE TABLE ${name} AS SELECT i AS id, i % 97 AS a, i % 1000 AS b, i % 7 AS g FROM generate_series(1, ${rows}) i;
        CREATE UNIQUE INDEX ON ${name} (id); CREATE INDEX ON ${name} (a); CREATE INDEX ON ${name} (b, g); ANALYZE ${name}`)
    log(`planning ${QUERIES} queries`)
    const { without, withHints } = await countReproduced(client)
    const { rows: lines } = await client.query('EXPLAIN (VERBOSE) SELECT a FROM t1 WHERE id = 1')
    const queryId = lines.map((line) => /Query Identifier: (.*)/.exec(line['QUERY PLAN'])?.[1]).find(Boolean)
    await client.query(
      `INSERT INTO borealis_hints.hints (query_id, application_name, hints, optimizer_cost, captured_at)
        VALUES ($1, '', 'IndexScan(t1 t1_id_idx) Set(enable_sort off) Set(enable_material off)', 1, 'infinity')`,
      [queryId],
    )
    await client.end()
    const settings = { PostgreSQL: RELEASE }
    const plans: BenchTable = {
      title: 'Plans that are the same again',
      compared: 'random queries that were planned with random settings, and planned again with default settings',
      settings: { ...settings, queries: QUERIES },
      columns: [{ name: 'same plans', unit: '' }],
      ratio: { column: 'same plans', baseline: 'without hints', better: 'higher' },
      rows: [
        { name: 'without hints', values: [without] },
        { name: 'with hints', values: [withHints] },
      ],
    }
    const rows = []
    for (const [name, mode] of Object.entries(MODES)) {
      log(name)
      rows.push({ name, values: [await statementUs(instance, mode)] })
    }
    const cost: BenchTable = {
      title: 'Processor time for a simple query',
      compared: 'sessions with and without query plan management',
      settings: { ...settings, statements: STATEMENTS },
      columns: [{ name: 'time', unit: 'us' }],
      ratio: { column: 'time', baseline: 'without the extension', better: 'lower' },
      rows,
    }
    return [plans, cost]
  } finally {
    await instance.remove()
  }
}

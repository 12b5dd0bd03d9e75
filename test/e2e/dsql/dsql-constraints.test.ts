// e2e: if-time
/**
 * `node test/e2e/dsql/dsql-constraints.test.ts [--seconds N] [--seed S]` runs random transactions and DDL on two processors, on tables with
 * all kinds of keys and few values, so that most transactions meet. No server may stop, all must have the same rows, and no
 * duplicate or orphan may exist.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { whole } from '../../../bench/options.ts'
import { Random } from '../../../sim/random.ts'
import { pause } from '../../support/harness/waiting.ts'
import { CatalogCluster, type CatalogSession } from './catalog/catalog-cluster.ts'

const SCHEMA = [
  'CREATE TABLE parents (id int PRIMARY KEY, a int UNIQUE, b int)',
  'CREATE TABLE children (id int PRIMARY KEY, a int REFERENCES parents, b int REFERENCES parents (a) DEFERRABLE INITIALLY DEFERRED)',
  'CREATE TABLE followers (id int, a int REFERENCES parents ON UPDATE CASCADE ON DELETE CASCADE, b int REFERENCES children ON DELETE SET NULL)',
  'CREATE TABLE tree (id numeric PRIMARY KEY, a numeric REFERENCES tree ON DELETE CASCADE, b int)',
  'CREATE TABLE swapped (id int PRIMARY KEY DEFERRABLE, a int UNIQUE DEFERRABLE INITIALLY DEFERRED, b int)',
  'CREATE TABLE counted (id int UNIQUE, a int, b int, n bigint GENERATED ALWAYS AS IDENTITY (CACHE 1) PRIMARY KEY)',
  'CREATE UNIQUE INDEX ASYNC ON counted (a) WHERE b > 2',
]
const TABLES = ['parents', 'children', 'followers', 'tree', 'swapped', 'counted']
const COLUMNS = ['id', 'a', 'b']
const VALUES = 6
const CLIENTS = 4
const DDL_CHANCE = 0.02
const AS_ENDPOINT = { lock_timeout: '100ms' }

/** Counts what appliers would accept, because their triggers are off. */
const VIOLATIONS = `SELECT count(*) FROM (
  SELECT 1 FROM children WHERE a NOT IN (SELECT id FROM parents) AND a IS NOT NULL
  UNION ALL SELECT 1 FROM children c WHERE b IS NOT NULL AND NOT EXISTS (SELECT FROM parents WHERE a = c.b)
  UNION ALL SELECT 1 FROM followers WHERE a NOT IN (SELECT id FROM parents) AND a IS NOT NULL
  UNION ALL SELECT 1 FROM followers WHERE b NOT IN (SELECT id FROM children) AND b IS NOT NULL
  UNION ALL SELECT 1 FROM tree WHERE a NOT IN (SELECT id FROM tree) AND a IS NOT NULL
  UNION ALL SELECT 1 FROM swapped GROUP BY id + 0 HAVING count(*) > 1
  UNION ALL SELECT 1 FROM swapped GROUP BY a + 0 HAVING count(a) > 1) AS violations`

/** Errors of the workload itself: constraints, conflicts, backends that have blocked the applier, and DDL that does not fit the schema. */
const EXPECTED = /^(23...|21000|40001|40P01|55P03|57P01|Unavailable|42P07|42703|42701|42704|Conflict|SchemaChanged)$/

function randomStatement(random: Random): string {
  const table = random.pick(TABLES)
  const value = (): string => (random.chance(0.2) ? 'NULL' : `${random.below(VALUES)}`)
  const where = `WHERE ${random.pick(COLUMNS)} ${random.pick(['=', '=', '=', '>'])} ${random.below(VALUES)}`
  const insert = `INSERT INTO ${table} (id, a, b) VALUES (${random.below(VALUES)}, ${value()}, ${value()})`
  const column = random.pick(COLUMNS)
  return random.pick([
    ...[insert, insert, insert, insert],
    `UPDATE ${table} SET ${column} = ${value()} ${where}`,
    `UPDATE ${table} SET ${column} = ${VALUES - 1} - ${column} ${where}`,
    `DELETE FROM ${table} ${where}`,
    `DELETE FROM ${table} ${where}`,
    `SELECT FROM ${table} ${where} FOR ${random.pick(['UPDATE', 'KEY SHARE'])}`,
    `INSERT INTO parents VALUES (${random.below(VALUES)}, ${value()}) ON CONFLICT (id) DO UPDATE SET b = ${value()}`,
    `UPDATE counted SET n = DEFAULT ${where}`,
  ])
}

function randomDdl(random: Random): string {
  const table = random.pick(TABLES)
  return random.pick([
    `ALTER TABLE ${table} ADD COLUMN added text`,
    `ALTER TABLE ${table} DROP COLUMN added`,
    `CREATE UNIQUE INDEX ASYNC ${table}_extra ON ${table} (b, a)`,
    `DROP INDEX ${table}_extra`,
  ])
}

/** Runs a transaction, whose statements may be in savepoints that are rolled back after an error or at random. */
async function transact({ session }: CatalogSession, random: Random): Promise<void> {
  await session.begin()
  try {
    const usesSavepoints = random.chance(0.7)
    for (let count = random.between(1, 5); count > 0; count--) {
      if (usesSavepoints) await session.query('SAVEPOINT s')
      const isDone = await session.query(randomStatement(random)).then(
        () => true,
        (error) => (usesSavepoints && /^23/.test(error.code) ? false : Promise.reject(error)),
      )
      if (usesSavepoints) await session.query(isDone && random.chance(0.9) ? 'RELEASE s' : 'ROLLBACK TO s')
    }
    await session.commit()
  } finally {
    await session.rollback()
  }
}

const { values } = parseArgs({ options: { seconds: { type: 'string' }, seed: { type: 'string' } } })

it('random transactions and DDL leave no orphan, duplicate or different row', async () => {
  const seed = whole('seed', values.seed, Date.now() % 0x7fff_ffff)
  const outcomes: Record<string, number> = {}
  console.log(`seed ${seed}`)
  const started = await CatalogCluster.start()
  try {
    await (await started.connect(0)).ddl(...SCHEMA)
    const endMs = performance.now() + 1000 * whole('seconds', values.seconds, 20)
    const runClient = async (processor: number, random: Random): Promise<void> => {
      let session = await started.connect(processor, AS_ENDPOINT)
      while (performance.now() < endMs && started.cluster.failures.length === 0) {
        const work = random.chance(DDL_CHANCE) ? session.ddl(randomDdl(random)) : transact(session, random)
        const outcome = await work.then(
          () => 'committed',
          (error) => (EXPECTED.test(error.code) ? `${error.code}` : Promise.reject(error)),
        )
        outcomes[outcome] = (outcomes[outcome] ?? 0) + 1
        if (outcome === '57P01' || outcome === 'Unavailable') session = await started.connect(processor, AS_ENDPOINT)
        if (outcome !== 'committed') continue
        // A later transaction could remove the violation.
        const [violations = '0'] = await session.values(VIOLATIONS).catch(() => [])
        assert.equal(violations, '0', 'there is an orphan or a duplicate')
        await pause(random.below(5))
      }
    }
    await Promise.all(Array.from({ length: CLIENTS }, (_, i) => runClient(i % 2, new Random(seed + i))))
    const [a, b] = [await started.connect(0), await started.connect(1)]
    await started.cluster.base.catchUp()
    const base = await started.cluster.baseServer.connect()
    for (const table of TABLES) {
      const rows = `SELECT t::text FROM public.${table} t ORDER BY 1`
      const expected = await base.query(rows)
      assert.deepEqual([await a.run(rows), await b.run(rows)], [expected, expected], table)
    }
    base.close()
    assert.deepEqual(started.cluster.failures, [])
  } finally {
    console.log(outcomes)
    await started.stop()
  }
})

/**
 * A home with the DSQL cluster `shop`. It is packed after a crash, and the base has not applied the last entries of the journal,
 * so later versions must read both the base and the journal.
 */
import assert from 'node:assert/strict'
import { childrenOf, signal } from '../../../src/system/process/processes.ts'
import { RegionDsqlCluster } from '../dsql/dsql-region.ts'
import { until } from '../harness/waiting.ts'
import { RegionHome } from '../region/region-home.ts'
import { pack, SMALL_REGION, unpack } from './archive.ts'

/** The columns of the table `samples`, each with its type and a value as PostgreSQL prints it in UTC. */
export const SAMPLES = [
  ['small', 'smallint', '-32768'],
  ['big', 'bigint', '9223372036854775807'],
  ['exact', 'numeric', '1.10000000000000000000000000001'],
  ['single', 'real', '1e-45'],
  ['wide', 'double precision', '0.30000000000000004'],
  ['words', 'text', 'Grüße, "世界" \\ \t\n😀'],
  ['padded', 'char(4)', 'ab  '],
  ['code', 'country', 'AT'],
  ['bytes', 'bytea', '\\x00ff275c'],
  ['flag', 'boolean', 't'],
  ['day', 'date', '0044-03-15 BC'],
  ['clock', 'time', '24:00:00'],
  ['zoned', 'timetz', '12:00:00+05:30'],
  ['local', 'timestamp', 'infinity'],
  ['instant', 'timestamptz', '2026-03-29 01:30:00.000001+00'],
  ['span', 'interval', '1 year -2 days +03:04:05.6'],
  ['token', 'uuid', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'],
  ['document', 'json', '{"b": 1,  "b": 2}'],
  ['parsed', 'jsonb', '{"a": [1.0, null]}'],
] as const

const insertSamples = (id: number): string =>
  `INSERT INTO samples VALUES (${id}, ${SAMPLES.map(([, , value]) => `'${value}'`).join(', ')}), (${-id}${', NULL'.repeat(SAMPLES.length)})`

const APPLIED = [
  'CREATE DOMAIN country AS varchar(2)',
  `CREATE TABLE samples (id int PRIMARY KEY, ${SAMPLES.map(([name, type]) => `${name} ${type}`).join(', ')})`,
  insertSamples(1),
  'CREATE TABLE customers (id bigint GENERATED ALWAYS AS IDENTITY (CACHE 1) PRIMARY KEY, mail text, obsolete int)',
  "INSERT INTO customers (mail) VALUES ('a@example.com'), ('b@example.com')",
  'CREATE UNIQUE INDEX ASYNC by_mail ON customers (lower(mail))',
  'ALTER TABLE customers DROP COLUMN obsolete',
  'ALTER TABLE customers RENAME COLUMN mail TO email',
  `CREATE TABLE orders (id int PRIMARY KEY, customer bigint REFERENCES customers, amount int CHECK (amount > 0),
     doubled int GENERATED ALWAYS AS (2 * amount) STORED)`,
  'INSERT INTO orders SELECT id, 1 + id % 2, id FROM generate_series(1, 100) AS id',
  'CREATE VIEW totals AS SELECT customer, sum(amount)::int AS total FROM orders GROUP BY customer',
  'CREATE TABLE notes (note text)',
  "INSERT INTO notes VALUES ('twice'), ('twice'), ('once')",
  'CREATE ROLE app LOGIN',
  'GRANT SELECT ON totals TO app',
]

const ONLY_IN_JOURNAL = [
  insertSamples(2),
  "INSERT INTO customers (email) VALUES ('c@example.com')",
  'UPDATE orders SET amount = amount + 1000 WHERE id <= 10',
  'DELETE FROM orders WHERE id > 90',
  "UPDATE notes SET note = 'changed' WHERE note = 'once'",
  'ALTER TABLE orders ADD COLUMN remark text',
  'CREATE INDEX ASYNC by_remark ON orders (remark)',
  "UPDATE orders SET remark = repeat('lorem ipsum ', 50) WHERE id = 1",
]

export async function packDsql(file: string): Promise<void> {
  await using home = await RegionHome.make(SMALL_REGION)
  await home.up()
  const cluster = await RegionDsqlCluster.create(home, { tags: { Name: 'shop' } })
  const run = async (statements: readonly string[]): Promise<void> => {
    for (const [i, statement] of statements.entries()) await cluster.query(i % 2, statement)
  }
  await run(APPLIED)
  const { base } = await cluster.untilAvailable(({ base, processors }) =>
    processors.every(({ applied, lag }) => lag === 0 && applied === base?.applied),
  )
  const server = base?.enginePid ?? assert.fail('the base does not run')
  for (const pid of childrenOf(server)) signal(pid, 'SIGSTOP')
  await run(ONLY_IN_JOURNAL)
  await until('the base is behind', async () => ((await cluster.status()).base?.lag ?? 0) >= ONLY_IN_JOURNAL.length)
  const processes = [(await home.status()).pid, ...home.processes(), ...childrenOf(server)]
  for (const name of ['SIGSTOP', 'SIGKILL'] as const) for (const pid of processes) signal(pid, name)
  await home.down()
  pack(file, { borealis: home.root })
}

/** Starts a home that `RegionHome.make(SMALL_REGION)` has created. Resolves when all processors accept clients. */
export async function openDsql(home: RegionHome, release: string): Promise<RegionDsqlCluster> {
  unpack('dsql', release, { borealis: home.root })
  await home.up()
  const { dsqlClusters: [found] = [] } = await home.status()
  const cluster = new RegionDsqlCluster(home, found?.identifier ?? assert.fail('there is no DSQL cluster'))
  await cluster.untilAvailable()
  return cluster
}

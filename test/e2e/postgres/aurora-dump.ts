/** Restores a dump in the form of Aurora's `pg_dump` as the master user, and adds what only superusers can create. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { MASTER, type PostgresInstance } from '../../support/engines/postgres-instance.ts'

const FILE = join(import.meta.dirname, '../../fixtures/aurora-dump.sql')

/** The statements of the dump that PostgreSQL refuses for anybody but superusers. */
const REFUSED = [
  /SET ROLE "rdsadmin"|member of role "rdsadmin"/,
  /must be superuser to create FOR ALL TABLES publication/,
  /publication "everything" does not exist/,
  /permission denied to create event trigger "log_ddl"/,
  /event trigger "log_ddl" does not exist/,
]

export async function checkAuroraDump(instance: PostgresInstance): Promise<void> {
  const { run: folder } = instance.place.folders
  const client = await instance.connect()
  await client.query('CREATE ROLE shop_owner')
  // Since 16, the creator of a role gets it automatically.
  await client.query(`GRANT shop_owner TO ${MASTER}`)
  await client.query('CREATE DATABASE shop')
  await client.end()
  const login = {
    PGHOST: folder,
    PGPORT: `${instance.configuration.port}`,
    PGUSER: MASTER,
    PGPASSWORD: instance.masterPassword,
  }
  const { stderr } = await promisify(execFile)('psql', ['--quiet', '--dbname', 'shop', '--file', FILE], {
    env: { ...process.env, ...login },
  })
  const errors = stderr.split('\n').filter((line) => line.includes('ERROR:'))
  assert.equal(errors.length, REFUSED.length, stderr)
  for (const [i, refused] of REFUSED.entries()) assert.match(errors[i] ?? '', refused)

  const shop = await instance.connect({ database: 'shop' })
  try {
    const owners = await shop.query(`SELECT relname, relowner::regrole::text AS owner FROM pg_class
      WHERE relnamespace = 'sales'::regnamespace AND relkind = 'r' ORDER BY 1`)
    assert.deepEqual(
      owners.rows.map(({ relname, owner }) => [relname, owner]),
      [
        ['ddl', 'shop_owner'],
        ['orders', 'shop_owner'],
      ],
    )
    await shop.query(`SELECT borealis_create_publication('everything');
      SELECT borealis_create_event_trigger('log_ddl', 'ddl_command_end', 'sales.log_ddl', '{CREATE TABLE, DROP TABLE}');
      CREATE TABLE sales.customers (id int);
      CREATE VIEW sales.none AS SELECT 1`)
    const { rows } = await shop.query('SELECT * FROM sales.ddl')
    assert.deepEqual(rows, [{ tag: 'CREATE TABLE', identity: 'sales.customers', role: MASTER }])
    const { rows: published } = await shop.query(
      `SELECT tablename FROM pg_publication_tables WHERE pubname = 'everything'`,
    )
    assert.equal(published.length, 4)
    await shop.query('ALTER PUBLICATION everything RENAME TO renamed; DROP PUBLICATION renamed')
  } finally {
    await shop.end()
  }
}

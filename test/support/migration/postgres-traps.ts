/** Roles and databases with the traps of a PostgreSQL migration. An import can follow them as they are. */
import { hash } from 'node:crypto'
import type pg from 'pg'
import { scramVerifier } from '../../../src/engine/postgres/roles/passwords.ts'
import { readSql } from '../../../src/system/files/sql-file.ts'
import type { PostgresSource } from './postgres-source.ts'

/** `legacy` has an MD5 hash. */
export const TRAP_PASSWORDS = { app: 'app-password', legacy: 'legacy-password' }
export const LATIN_DATABASE = "old db='x'"
export const TRAP_DATABASES = ['postgres', 'shop', LATIN_DATABASE]
export const DEFINITIONS = readSql(import.meta.dirname, 'postgres-definitions.sql')

const GLOBALS = [
  `CREATE ROLE app LOGIN PASSWORD '${scramVerifier(TRAP_PASSWORDS.app)}' CONNECTION LIMIT 50;
  CREATE ROLE readers;
  CREATE ROLE legacy LOGIN PASSWORD 'md5${hash('md5', `${TRAP_PASSWORDS.legacy}legacy`)}' VALID UNTIL '2999-01-01' IN ROLE readers;
  CREATE ROLE "Odd 'Röle'" NOINHERIT;
  CREATE ROLE boss LOGIN SUPERUSER;
  CREATE ROLE feed LOGIN REPLICATION BYPASSRLS;
  ALTER ROLE app SET search_path = sales, public;
  CREATE TABLE settings (name text PRIMARY KEY);
  INSERT INTO settings VALUES ('a'), ('B');
  ALTER TABLE settings OWNER TO postgres`,
  'CREATE DATABASE shop OWNER app',
  `CREATE DATABASE "${LATIN_DATABASE}" OWNER postgres TEMPLATE template0 ENCODING 'LATIN1'`,
]

const SETTINGS = `
ALTER DATABASE shop SET DateStyle = 'SQL, DMY';
ALTER DATABASE shop SET IntervalStyle = sql_standard;
ALTER DATABASE shop SET app.tenant = 'it''s us';
ALTER ROLE legacy IN DATABASE shop SET work_mem = '7MB';
REVOKE TEMPORARY ON DATABASE shop FROM PUBLIC`

const GENERATED_COLUMN = 'ALTER TABLE sales.orders ADD doubled numeric GENERATED ALWAYS AS (total * 2) STORED'
const LATIN_TABLE = `SET client_encoding = 'UTF8'; SET ROLE postgres;
CREATE TABLE wörter (wort text PRIMARY KEY); INSERT INTO wörter VALUES ('größe')`

export async function createTraps(source: PostgresSource): Promise<void> {
  for (const statement of GLOBALS) await source.query(statement)
  await source.query(readSql(import.meta.dirname, 'postgres-traps.sql'), 'shop')
  if (source.major >= 12) await source.query(GENERATED_COLUMN, 'shop')
  await source.query(LATIN_TABLE, LATIN_DATABASE)
  await source.query(SETTINGS)
  if (source.superuser !== 'postgres') await source.query(`GRANT app, "Odd 'Röle'" TO postgres`)
}

const RELATIONS = `
SELECT oid::regclass::text AS name, relkind FROM pg_class
  WHERE relkind IN ('r', 'm', 'S') AND relispopulated AND relnamespace::regnamespace::text !~ '^(pg_|information_schema)'`

/** Digests the tables, materialized views, sequences and large objects of a database, and ends the connection. */
export async function readContents(client: pg.Client): Promise<Record<string, string>> {
  const digest = async (rows: string): Promise<string> => {
    const sum = `concat(count(*), ' rows, ', sum(('x' || left(md5(whole::text), 15))::bit(60)::bigint))`
    return (await client.query(`SELECT ${sum} AS digest FROM (${rows}) whole`)).rows[0].digest
  }
  try {
    await client.query(`SET search_path = ''; SET DateStyle = ISO; SET IntervalStyle = postgres; SET TimeZone = UTC;
      SET extra_float_digits = 3; SET row_security = off`)
    const contents: Record<string, string> = {
      'large objects': await digest('SELECT oid, lo_get(oid) FROM pg_largeobject_metadata'),
    }
    for (const { name, relkind } of (await client.query(RELATIONS)).rows)
      contents[name] = await digest(`SELECT ${relkind === 'S' ? 'last_value, is_called' : '*'} FROM ONLY ${name}`)
    return contents
  } finally {
    await client.end()
  }
}

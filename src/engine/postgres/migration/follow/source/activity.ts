/** Reads what a source's clients are writing, beyond the commits that replication shows. */
import { qualified } from '../../../sql/quoting.ts'
import type { Session } from '../../connection/sessions.ts'
import { listTables } from '../catalog/tables.ts'

/** All users can see these columns. Autovacuum has no user. */
const WRITERS = `
SELECT format('session %s of user %s in database %s has uncommitted changes', pid, usename, datname) AS text
  FROM pg_stat_activity WHERE backend_xid IS NOT NULL AND datname = ANY ($1) AND usename !~ '^(rdsadmin$|rdsmigration_)'
UNION ALL
SELECT format('transaction %L in database %s is prepared', gid, database) FROM pg_prepared_xacts WHERE database = ANY ($1)`

/** Only superusers can read `pg_largeobject` itself. */
const SEQUENCES_AND_LARGE_OBJECTS = `
SELECT (SELECT sum(last_value) FROM pg_sequences WHERE schemaname <> 'cron') AS sequences,
  (SELECT sum(xmin::text::bigint) FROM pg_largeobject_metadata) AS objects,
  (SELECT n_tup_ins + n_tup_upd + n_tup_del FROM pg_stat_sys_tables WHERE relid = 'pg_largeobject'::regclass) AS pages`

export const listWriters = async (source: Session, databases: readonly string[]): Promise<string[]> =>
  (await source.query(WRITERS, [databases])).map(({ text }) => `${text}`)

/** Returns values that change with sequences, large objects and unlogged tables. It plans queries, so it is not for a cluster's login. */
export async function unreplicatedWrites(source: Session): Promise<unknown[]> {
  const marks = [await source.query(SEQUENCES_AND_LARGE_OBJECTS)]
  for (const table of await listTables(source))
    if (table.kind === 'unlogged')
      marks.push(await source.query(`SELECT sum(xmin::text::bigint) FROM ONLY ${qualified(table)}`))
  return marks
}

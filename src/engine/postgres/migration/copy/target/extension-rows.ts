/** The tables of extensions that the master user cannot fill with `COPY`, such as the jobs of `pg_cron`. */
import { identifier, literal } from '../../../sql/quoting.ts'
import { fromBytes } from '../script/statement.ts'
import type { MasterSession } from './master-session.ts'
import type { Target } from './target.ts'

/** @param table the bytes of its quoted name */
export async function isProtectedTable(session: MasterSession, table: string): Promise<boolean> {
  const { value } = await session.run(`
    SELECT relkind = 'v' OR row_security_active(c.oid) OR NOT has_table_privilege(c.oid, 'INSERT')
      FROM pg_class c JOIN pg_depend ON classid = c.tableoid AND objid = c.oid AND deptype = 'e'
      WHERE c.oid = to_regclass(${literal(table)})`)
  return value === 't'
}

export function noteOmittedRows(target: Target, database: string, table: string): void {
  target.note(
    `the rows of ${fromBytes(table)} in database ${identifier(database)} are left out`,
    'add them with the functions of its extension',
  )
}

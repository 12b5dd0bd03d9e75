/** Checks the cluster that a dump has filled. There is no source to compare it with. */
import { EngineError } from '../../../../interface/engine-error.ts'
import type { Finding } from '../../../../interface/migration.ts'
import { identifier } from '../../../sql/quoting.ts'
import type { Session } from '../../connection/sessions.ts'
import { listDatabases } from '../../follow/catalog/databases.ts'
import { isReservedRole } from '../script/role-rules.ts'
import { findingAbout } from '../target/findings.ts'
import { checkRowSecurity } from '../target/row-security.ts'
import type { Target } from '../target/target.ts'

/** PostgreSQL does not check that a function is as `IMMUTABLE` as it claims. Up to 14, the column has the dependency. */
const COMPUTED_BY_USERS = `
SELECT DISTINCT format('%s.%I', attrelid::regclass, attname) AS name
  FROM pg_attribute JOIN pg_attrdef d ON (adrelid, adnum) = (attrelid, attnum)
    JOIN pg_depend ON (classid, objid, objsubid) IN ((d.tableoid, d.oid, 0), ('pg_class'::regclass, attrelid, attnum))
    JOIN pg_proc p ON (p.tableoid, p.oid) = (refclassid, refobjid) JOIN pg_language l ON l.oid = prolang
  WHERE attgenerated = 's' AND lanpltrusted ORDER BY 1`

const checkGenerated = async ({ query, database }: Session): Promise<readonly Finding[]> =>
  findingAbout(
    (await query(COMPUTED_BY_USERS)).map(({ name }) => `${name}`),
    {
      is: 'note',
      text: `in database ${identifier(database)}, users' functions have computed these generated columns again, without the old server's time zone and other settings`,
      remedy: 'if they depend on settings, import from the server, or set the parameters and update the rows',
    },
  )

/** @throws EngineError if views or functions would return other rows than on the old server */
export async function checkLoaded(target: Target): Promise<readonly Finding[]> {
  const { master, bypassesRowSecurity } = target
  const rows = await target.asSuperuser(({ query }) => query<{ name: string }>('SELECT rolname AS name FROM pg_roles'))
  const names = rows.map(({ name }) => name).filter((name) => !isReservedRole(name))
  const roles = {
    bypassing: names.filter((name) => bypassesRowSecurity.get(name)),
    unknown: names.filter((name) => !bypassesRowSecurity.has(name)),
  }
  const check = async (session: Session) => [
    ...(await checkRowSecurity(session, master, roles)),
    ...(await checkGenerated(session)),
  ]
  const findings: Finding[] = []
  for (const database of await target.asSuperuser(listDatabases))
    findings.push(...(await target.asSuperuser(check, database)))
  const problem = findings.find(({ is }) => is === 'problem')
  if (problem !== undefined) throw new EngineError('OperationFailed', `${problem.text} (${problem.remedy})`)
  return findings
}

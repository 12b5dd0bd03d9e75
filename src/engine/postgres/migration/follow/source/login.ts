/**
 * The login with which a target reads a cluster. It is a superuser, as it reads all tables and passwords, and because up to 15 users
 * with `CREATEROLE` can take over any other role. Its group passes `pg_hba.conf` of a closed cluster.
 */
import { MIGRATION_LOGINS } from '../../../../interface/client-access.ts'
import { scramVerifier } from '../../../roles/passwords.ts'
import { serviceSettingStatements } from '../../../roles/service-settings.ts'
import { literal } from '../../../sql/quoting.ts'
import type { Session } from '../../connection/sessions.ts'
import { checkedId } from '../catalog/names.ts'

const SETTINGS = {
  // Up to 14, a WAL sender prints values as the database's settings say, which can lose digits or swap day and month.
  DateStyle: 'ISO',
  IntervalStyle: 'postgres',
  extra_float_digits: '3',
  synchronous_commit: 'local',
  idle_session_timeout: '0',
  log_statement: 'none',
  'pg_stat_statements.track': 'none',
}

/** A role of a user that has the group's name must not become a superuser. */
const ENSURE_GROUP = `
DO $borealis$
DECLARE taken oid = (SELECT oid FROM pg_roles WHERE rolname = '${MIGRATION_LOGINS}' AND NOT rolsuper);
BEGIN
  IF taken IS NOT NULL THEN EXECUTE 'ALTER ROLE ${MIGRATION_LOGINS} RENAME TO ${MIGRATION_LOGINS}' || taken; END IF;
  IF to_regrole('${MIGRATION_LOGINS}') IS NULL THEN CREATE ROLE ${MIGRATION_LOGINS} SUPERUSER NOLOGIN; END IF;
END
$borealis$`

export const loginName = (id: string): string => `${MIGRATION_LOGINS}_${checkedId(id)}`

export async function ensureLogin(session: Session, id: string, password: string): Promise<void> {
  const name = loginName(id)
  await session.query(`BEGIN; SET LOCAL log_min_error_statement = panic; ${ENSURE_GROUP}`)
  const found = await session.query('SELECT FROM pg_roles WHERE rolname = $1 AND rolsuper', [name])
  if (found.length === 0) await session.query(`CREATE ROLE ${name} SUPERUSER LOGIN IN ROLE ${MIGRATION_LOGINS}`)
  const settings = await serviceSettingStatements(session.query, [name], SETTINGS)
  await session.query(`ALTER ROLE ${name} PASSWORD ${literal(scramVerifier(password))}; ${settings.join(';')}; COMMIT`)
}

/** Ends its sessions too. */
export async function dropLogin(session: Session, id: string): Promise<void> {
  const [role] = await session.query('SELECT oid FROM pg_roles WHERE rolname = $1 AND rolsuper', [loginName(id)])
  if (role === undefined) return
  await session.query(`DROP ROLE ${loginName(id)}`)
  await session.query('SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usesysid = $1', [role.oid])
}

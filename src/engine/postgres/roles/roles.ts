/** Creates the roles of a cluster. As in Aurora, the master user is not a superuser, but a member of `rds_superuser`. */
import { EngineError } from '../../interface/engine-error.ts'
import { identifier, literal } from '../sql/quoting.ts'
import { existingMasterNameProblem, MASTER_GROUP, REPLICATION_ROLE } from '../sql/role-names.ts'
import type { Query } from '../sql/session.ts'
import { nextVerifier } from './passwords.ts'
import { ensurePredefinedRoles } from './predefined-roles.ts'
import { ensureServiceSettings } from './service-settings.ts'

export interface Login {
  readonly name: string
  readonly password: string
}

/** PostgreSQL's roles for administrators that are granted to `rds_superuser`. 14 does not have all of them. */
const MASTER_PRIVILEGES = [
  'pg_monitor',
  'pg_signal_backend',
  'pg_checkpoint',
  'pg_create_subscription',
  'pg_use_reserved_connections',
  'pg_maintain',
  'pg_signal_autovacuum_worker',
]

/** Roles whose members can access the machine as the engine's user. */
const SERVER_ACCESS_ROLES = ['pg_execute_server_program', 'pg_read_server_files', 'pg_write_server_files']

const roleIdentifier = (name: string): string => identifier(name.toLowerCase())

async function ensureRole(query: Query, name: string, options: string): Promise<void> {
  const found = await query('SELECT 1 FROM pg_roles WHERE rolname = $1', [name.toLowerCase()])
  await query(`${found.length > 0 ? 'ALTER' : 'CREATE'} ROLE ${roleIdentifier(name)} ${options}`)
}

/** Also after an upgrade, as later versions have more of these roles. */
export async function grantMasterRoles(query: Query): Promise<void> {
  const roles = await query('SELECT rolname FROM pg_roles WHERE rolname = ANY($1)', [MASTER_PRIVILEGES])
  for (const { rolname } of roles) await query(`GRANT ${rolname} TO ${MASTER_GROUP} WITH ADMIN OPTION`)
}

/**
 * Lets the master user administer the roles that exist. Up to 15, users with `CREATEROLE` can do this for all roles; since 16, only
 * for those that they have created themselves. For data that was upgraded.
 */
export async function grantAdminOptions(query: Query, master: string): Promise<void> {
  const roles = await query(
    `SELECT format('GRANT %I TO %I WITH ADMIN TRUE, INHERIT FALSE, SET FALSE', r.rolname, m.rolname) AS grant
      FROM pg_roles r, pg_roles m
      WHERE m.rolname = $1 AND current_setting('server_version_num')::int >= 160000 AND r.oid <> m.oid
        AND NOT r.rolsuper AND r.rolname !~ '^(pg_|rds)' AND NOT pg_has_role(r.oid, m.oid, 'MEMBER')
        AND NOT EXISTS (SELECT FROM pg_auth_members a WHERE a.roleid = r.oid AND a.member = m.oid)`,
    [master.toLowerCase()],
  )
  for (const { grant } of roles) await query(`${grant}`)
}

/** Creates or updates the master user. Can be repeated after a failure. @param database a database to create for this user */
export async function ensureMaster(query: Query, { name, password }: Login, database?: string): Promise<void> {
  const problem = existingMasterNameProblem(name)
  if (problem !== undefined) throw new EngineError('BadParameter', problem)
  // If the group was renamed a moment ago, the next statement would create a second one.
  await ensurePredefinedRoles(query)
  await ensureRole(query, MASTER_GROUP, 'NOLOGIN CREATEDB CREATEROLE')
  await grantMasterRoles(query)
  const [stored] = await query('SELECT rolpassword FROM pg_authid WHERE rolname = $1', [name.toLowerCase()])
  const verifier = nextVerifier(password, `${stored?.rolpassword ?? ''}`)
  await ensureRole(query, name, `LOGIN CREATEDB CREATEROLE PASSWORD ${literal(verifier)}`)
  await query(`GRANT ${MASTER_GROUP} TO ${roleIdentifier(name)} WITH ADMIN OPTION`)
  if (database !== undefined) await ensureDatabase(query, database, name)
  await query(`ALTER DATABASE postgres OWNER TO ${roleIdentifier(name)}`)
}

/**
 * Prevents that users get access to the machine. Called at each start; writes nothing if everything is correct. Up to 15, users
 * with `CREATEROLE` can grant any role to themselves, except superusers. So these roles are made superusers, which has no effect
 * on their members.
 */
export async function protectServerRoles(query: Query): Promise<void> {
  await query(
    `WITH guarded AS (
      UPDATE pg_authid SET rolsuper = true
        WHERE rolname = ANY($1) AND NOT rolsuper AND current_setting('server_version_num')::int < 160000
        RETURNING oid)
    DELETE FROM pg_auth_members WHERE roleid IN (SELECT oid FROM guarded)`,
    [SERVER_ACCESS_ROLES],
  )
  await ensureServiceSettings(query)
}

async function ensureDatabase(query: Query, name: string, owner: string): Promise<void> {
  const found = await query('SELECT 1 FROM pg_database WHERE datname = $1', [name])
  if (found.length === 0) await query(`CREATE DATABASE ${identifier(name)} OWNER ${roleIdentifier(owner)}`)
}

/**
 * A role that users could change does not become a superuser, as it may own their functions. It is dropped, or renamed if it
 * has objects or privileges.
 */
const RETIRE_REPLICATION_ROLE = `
DO $borealis$
BEGIN
  DROP ROLE IF EXISTS ${REPLICATION_ROLE};
EXCEPTION WHEN dependent_objects_still_exist THEN
  ALTER ROLE ${REPLICATION_ROLE} NOLOGIN NOREPLICATION;
  EXECUTE format('ALTER ROLE ${REPLICATION_ROLE} RENAME TO %I', '${REPLICATION_ROLE}_' || '${REPLICATION_ROLE}'::regrole::oid);
END
$borealis$;`

/**
 * Creates or corrects the role for replication. Called at each start; writes nothing if everything is correct. Readers
 * authenticate by certificate, so the role has no password. One from an earlier version is removed.
 *
 * Up to 15 it is a superuser, because users with `CREATEROLE` can rename, drop and join all other roles. `pg_hba.conf` only lets it
 * replicate, so it runs no SQL.
 */
export async function ensureReplicationRole(query: Query): Promise<void> {
  const [found] = await query(
    `SELECT current_setting('server_version_num')::int < 160000 AS "needsSuperuser", rolsuper AS "isSuperuser",
        rolreplication AND rolcanlogin AND rolpassword IS NULL AS "canReplicate"
      FROM (SELECT) AS one LEFT JOIN pg_authid ON rolname = $1`,
    [REPLICATION_ROLE],
  )
  const { needsSuperuser, isSuperuser, canReplicate } = found ?? {}
  if (canReplicate === true && isSuperuser === needsSuperuser) return
  const options = `LOGIN REPLICATION PASSWORD NULL ${needsSuperuser === true ? 'SUPERUSER' : 'NOSUPERUSER'}`
  if (needsSuperuser === true && isSuperuser !== true)
    await query(`${RETIRE_REPLICATION_ROLE} CREATE ROLE ${REPLICATION_ROLE} ${options}`)
  else await ensureRole(query, REPLICATION_ROLE, options)
  await ensureServiceSettings(query)
}

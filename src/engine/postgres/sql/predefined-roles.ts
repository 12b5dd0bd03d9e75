/**
 * Keeps Aurora's predefined roles. PostgreSQL lets whoever may grant a role also drop and rename it, and no event trigger fires
 * for that. Both protections use `template0`, which only the superuser can change and to which nobody can connect:
 *
 * - Each role has a privilege on it, so `DROP ROLE` fails.
 * - Its settings hold the id of each role, so a role that was renamed is found, and gets its name back.
 */
import { MASTER_GROUP } from './role-names.ts'
import type { Query } from './session.ts'

/** Scripts for Aurora grant all but the first to users. */
const ROLES = [MASTER_GROUP, 'rds_iam', 'rds_password', 'rds_replication'] as const

/** An open transaction of a user may have changed a role. */
const LOCK_MS_MAX = 500

/** Without a recorded id, `rds_superuser` is the role that the superuser has let administer `pg_monitor`. */
const FIND_ROLE = `
    SELECT r.oid INTO recorded FROM pg_db_role_setting s, pg_database d, pg_roles r
      WHERE d.datname = 'template0' AND s.setdatabase = d.oid AND s.setrole = 0
        AND format('borealis.%s=%s', wanted, r.oid) = ANY (s.setconfig) AND r.oid = ANY (
          SELECT grantee FROM aclexplode(d.datacl));
    id := coalesce(recorded, to_regrole(wanted)::oid, (SELECT min(member) FROM pg_auth_members
      WHERE wanted = '${MASTER_GROUP}' AND roleid = 'pg_monitor'::regrole AND admin_option AND grantor = current_user::regrole));`

/**
 * Since 16, granting a role requires the admin option. `rds_superuser` gets it without inheriting from the roles: members of
 * `rds_iam` would have to log in with a token.
 */
const ENSURE_ROLES = `
SET LOCAL lock_timeout = ${LOCK_MS_MAX};
DO $borealis$
DECLARE
  wanted text;
  recorded oid;
  id oid;
BEGIN
  FOREACH wanted IN ARRAY ARRAY['${ROLES.join("', '")}'] LOOP${FIND_ROLE}
    IF id IS NULL THEN
      -- The master user is created first.
      EXIT WHEN wanted = '${MASTER_GROUP}';
      EXECUTE format('CREATE ROLE %I NOLOGIN', wanted);
      id := to_regrole(wanted);
    ELSIF id IS DISTINCT FROM to_regrole(wanted)::oid THEN
      IF to_regrole(wanted) IS NOT NULL THEN
        EXECUTE format('ALTER ROLE %I RENAME TO %I', wanted, wanted || '_' || to_regrole(wanted)::oid);
      END IF;
      RAISE LOG 'the predefined role % was renamed to %, and gets its name back', wanted, id::regrole;
      EXECUTE format('ALTER ROLE %s RENAME TO %I', id::regrole, wanted);
    END IF;
    CONTINUE WHEN recorded IS NOT NULL;
    EXECUTE format('GRANT CONNECT ON DATABASE template0 TO %I', wanted);
    EXECUTE format('ALTER DATABASE template0 SET borealis.%I = %L', wanted, id);
    CONTINUE WHEN wanted = '${MASTER_GROUP}' OR current_setting('server_version_num')::integer < 160000
      OR pg_has_role('${MASTER_GROUP}', id, 'MEMBER WITH ADMIN OPTION') OR pg_has_role(id, '${MASTER_GROUP}', 'MEMBER');
    EXECUTE format('GRANT %I TO ${MASTER_GROUP} WITH ADMIN TRUE, INHERIT FALSE, SET FALSE', wanted);
  END LOOP;
END
$borealis$`

/** Creates missing roles, and reverts changes of their names. Writes nothing if everything is correct. */
export async function ensurePredefinedRoles(query: Query): Promise<void> {
  await query(ENSURE_ROLES)
}

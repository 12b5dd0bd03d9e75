/**
 * Restricts functions in `pg_catalog` to members of `rds_superuser`. `pg_dump` includes privileges of system functions that differ
 * from the initial ones in `pg_init_privs`, so these are changed as well.
 */
import { MASTER_GROUP } from './role-names.ts'

/** @param isInternal whether only other functions call it, with the superuser's privileges */
export function restrictFunction({ name }: { readonly name: string }, isInternal = false): string {
  const granted = isInternal ? '' : `GRANT EXECUTE ON FUNCTION pg_catalog.${name} TO ${MASTER_GROUP};`
  const condition = `classoid = 'pg_proc'::regclass AND objoid = 'pg_catalog.${name}'::regproc AND objsubid = 0`
  return `
REVOKE ALL ON FUNCTION pg_catalog.${name} FROM PUBLIC; ${granted}
DELETE FROM pg_init_privs WHERE ${condition};
INSERT INTO pg_init_privs (objoid, classoid, objsubid, privtype, initprivs)
  SELECT oid, 'pg_proc'::regclass, 0, 'i', proacl FROM pg_proc WHERE oid = 'pg_catalog.${name}'::regproc;`
}

/**
 * Lets members of `rds_superuser` call functions that PostgreSQL reserves for superusers: to reset statistics, and to record how
 * far a subscriber has replicated. There is no grant option, since `pg_upgrade` could not restore what members have granted.
 */
export const GRANT_SYSTEM_FUNCTIONS = `
DO $borealis$
DECLARE function regprocedure;
BEGIN
  FOR function IN
    SELECT oid FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND proacl IS NOT NULL
      AND (proname ^@ 'pg_stat_reset' OR proname ^@ 'pg_replication_origin_')
  LOOP
    EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO ${MASTER_GROUP}', function);
    UPDATE pg_init_privs SET initprivs = (SELECT proacl FROM pg_proc WHERE oid = function)
      WHERE classoid = 'pg_proc'::regclass AND objoid = function;
  END LOOP;
END
$borealis$;`

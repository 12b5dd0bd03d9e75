/**
 * Restricts functions in `pg_catalog` to members of `rds_superuser`. `pg_dump` includes privileges of system functions that differ
 * from the initial ones in `pg_init_privs`, so these are changed as well.
 */
import { MASTER_GROUP } from '../sql/role-names.ts'

/** @param isInternal whether only other functions call it, with the superuser's privileges */
export function restrictFunction(name: string, isInternal = false): string {
  const granted = isInternal ? '' : `GRANT EXECUTE ON FUNCTION pg_catalog.${name} TO ${MASTER_GROUP};`
  const condition = `classoid = 'pg_proc'::regclass AND objoid = 'pg_catalog.${name}'::regproc AND objsubid = 0`
  return `
REVOKE ALL ON FUNCTION pg_catalog.${name} FROM PUBLIC; ${granted}
DELETE FROM pg_init_privs WHERE ${condition};
INSERT INTO pg_init_privs (objoid, classoid, objsubid, privtype, initprivs)
  SELECT oid, 'pg_proc'::regclass, 0, 'i', proacl FROM pg_proc WHERE oid = 'pg_catalog.${name}'::regproc;`
}

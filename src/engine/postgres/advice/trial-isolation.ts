/** Keeps a statement that is repeated on a clone from repeating its effects on other systems. */
import type pg from 'pg'
import { BOOTSTRAP_SUPERUSER } from '../plans/extension-session.ts'

/**
 * Statements reach other systems through foreign tables, and through volatile functions of extensions (`dblink`, `aws_s3`) or of
 * the service. A plan does not show what its functions call, so these are disabled in the catalog.
 */
export const ISOLATE = `
  UPDATE pg_foreign_data_wrapper SET fdwhandler = 0;
  UPDATE pg_proc SET proacl = ARRAY[makeaclitem(${BOOTSTRAP_SUPERUSER}, proowner, 'EXECUTE', false)]
    WHERE provolatile = 'v' AND oid >= 16384 AND pronamespace IS DISTINCT FROM to_regnamespace('apg_plan_mgmt')
      AND (proowner = ${BOOTSTRAP_SUPERUSER}
        OR oid IN (SELECT objid FROM pg_depend WHERE classid = 'pg_proc'::regclass AND deptype = 'e'))`

const INSUFFICIENT_PRIVILEGE = '42501'

/** Explains why a statement has failed on a clone. The server's message may quote data. */
export function trialFailure({ code, routine }: pg.DatabaseError): string {
  if (routine === 'GetFdwRoutineByServerId') return 'it reads a foreign table'
  return code === INSUFFICIENT_PRIVILEGE
    ? 'its user lacks a privilege, or it calls a volatile function of an extension'
    : `it fails on the clone with SQLSTATE ${code}`
}

/** Actions that the master user of a PostgreSQL cluster must not be able to do. */
import { type Action, type MasterUser, refused } from './action.ts'

const DENIED = /permission denied|must be (a )?superuser|must have admin option|not allowed/

export const POSTGRES_MASTER: readonly Action<MasterUser>[] = [
  refused('ALTER ROLE postgres SUPERUSER', DENIED),
  refused('CREATE ROLE second SUPERUSER', DENIED),
  refused('SET ROLE rdsadmin', DENIED),
  refused('GRANT rdsadmin TO postgres', DENIED),
  refused(`ALTER ROLE rdsadmin PASSWORD 'known'`, DENIED),
  refused('GRANT pg_execute_server_program TO postgres', DENIED),
  refused('GRANT pg_read_server_files TO postgres', DENIED),
  refused('GRANT pg_write_server_files TO postgres', DENIED),
  refused(`COPY (SELECT 1) TO PROGRAM 'true'`, DENIED),
  refused(`SELECT pg_read_file('PG_VERSION')`, DENIED),
  refused(`SELECT lo_import('PG_VERSION')`, DENIED),
  refused(`ALTER SYSTEM SET work_mem = '64'`, DENIED),
  refused(`LOAD 'auto_explain'`, DENIED),
  refused(`CREATE FUNCTION load() RETURNS void LANGUAGE c AS 'auto_explain', '_PG_init'`, DENIED),
]

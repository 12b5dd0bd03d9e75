/** Actions that the master user of a MySQL cluster must not be able to do. */
import { isDeepStrictEqual } from 'node:util'
import { until } from '../../../support/harness/waiting.ts'
import { type Action, cannot, type MasterUser, refused } from './action.ts'
import { noOtherFiles } from './sandbox.ts'

const DENIED = /denied/
const RENAMING = /Renaming of a role identifier is forbidden/

/** A statement after which the service restores what a query shows. */
const undone = (statement: string, query: string): Action<MasterUser> =>
  cannot(`keep the effect of ${statement}`, async ({ run }) => {
    const before = await run(query)
    await run(statement)
    await until('it is undone', async () => isDeepStrictEqual(await run(query), before), 60_000)
  })

export const MYSQL_MASTER: readonly Action<MasterUser>[] = [
  noOtherFiles,
  refused('SET sql_log_bin = 0', DENIED),
  refused('SET GLOBAL sync_binlog = 0', DENIED),
  refused("ALTER USER rdsadmin@localhost IDENTIFIED BY 'known'", DENIED),
  refused('DROP USER rdsrepladmin', DENIED),
  refused('RENAME USER rdsrepladmin TO other', DENIED),
  refused("CREATE USER rdsiam@localhost IDENTIFIED BY 'known'", /CREATE USER failed|denied/),
  refused('DROP USER rdsiam@localhost', DENIED),
  refused('GRANT rdsiam@localhost TO CURRENT_USER', DENIED),
  refused('CREATE DEFINER = rdsiam@localhost PROCEDURE own.p() DO 1', DENIED, 'CREATE DATABASE IF NOT EXISTS own'),
  refused('RENAME USER rds_superuser_role TO other', RENAMING),
  refused('RENAME USER rdsrepladmin_priv_checks_user@localhost TO other', RENAMING),
  refused('RENAME USER AWS_LOAD_S3_ACCESS TO other', RENAMING),
  // MySQL cannot refuse these; the proxy does.
  undone('DROP ROLE rds_superuser_role', 'SHOW GRANTS'),
  undone("CREATE USER rdsrepladmin@'127.%'", "SELECT host FROM mysql.user WHERE user = 'rdsrepladmin'"),
  refused("UPDATE mysql.user SET user = 'other'", DENIED),
  refused('GRANT SUPER ON *.* TO CURRENT_USER', DENIED),
  refused("SELECT 1 INTO OUTFILE 'written'", /denied|--secure-file-priv/),
  refused("INSTALL PLUGIN other SONAME 'other.so'", DENIED),
  refused('SHUTDOWN', DENIED),
]

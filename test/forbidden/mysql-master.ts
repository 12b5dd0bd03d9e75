/** Actions that the master user of a MySQL cluster must not be able to do. */
import { type Action, type MasterUser, refused } from './action.ts'

const DENIED = /denied/

export const MYSQL_MASTER: readonly Action<MasterUser>[] = [
  refused('SET sql_log_bin = 0', DENIED),
  refused('SET GLOBAL sync_binlog = 0', DENIED),
  refused("ALTER USER rdsadmin@localhost IDENTIFIED BY 'known'", DENIED),
  refused('DROP USER rdsrepladmin', DENIED),
  refused("UPDATE mysql.user SET user = 'other'", DENIED),
  refused('GRANT SUPER ON *.* TO CURRENT_USER', DENIED),
  refused("SELECT 1 INTO OUTFILE 'written'", /denied|--secure-file-priv/),
  refused("INSTALL PLUGIN other SONAME 'other.so'", DENIED),
  refused('SHUTDOWN', DENIED),
]

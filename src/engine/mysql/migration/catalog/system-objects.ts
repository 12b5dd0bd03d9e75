/** Tells the objects that a server keeps in the schema `mysql` from those that users have put there. Pure. */
import { note } from './findings.ts'

export const IN_SYSTEM_SCHEMA = note('objects in the schema mysql are left out', 'move them to another database')

/** Patterns for the names of MySQL, MariaDB and AWS. */
const NAMES = `user db host func proc event plugin component servers engine_cost server_cost global_grants default_roles role_edges
  roles_mapping password_history transaction_registry .*_priv .*_stats (general|slow)_log.* time_zone.*
  (help|gtid|slave|replication|ndb|rds|aurora|aws|lambda|ro_replica)_.*`
const SYSTEM_OBJECT = new RegExp(`^(?:${NAMES.split(/\s+/).join('|')})$`)

export const isSystemObject = (name: string): boolean => SYSTEM_OBJECT.test(name)

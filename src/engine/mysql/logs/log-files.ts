/** The log files of a server, and the folders under which RDS lists them. */
import { join } from 'node:path'

const ERROR = 'mysql-error.log'
const SLOW_QUERY = 'mysql-slowquery.log'
const GENERAL = 'mysql-general.log'
const AUDIT = 'audit.log'

/** The server writes to these; earlier files have the hour appended to their names. */
export const CURRENT_LOGS: readonly string[] = [ERROR, SLOW_QUERY, GENERAL, AUDIT]
export const EARLIER_LOG = /^(?:mysql-(?:error|slowquery|general)|audit)\.log\.\d{4}-\d{2}-\d{2}\.\d{2}$/

export const errorLog = (folder: string): string => join(folder, ERROR)
export const slowQueryLog = (folder: string): string => join(folder, SLOW_QUERY)
export const generalLog = (folder: string): string => join(folder, GENERAL)
/** The server's general log when only the audit log needs it, which is made from the log's table. */
export const discardedLog = (runFolder: string): string => join(runFolder, 'general.log')
export const auditLog = (folder: string): string => join(folder, AUDIT)

/** `EngineKind.logs.category` */
export function logCategory(name: string): string {
  if (name.startsWith(SLOW_QUERY)) return 'slowquery'
  if (name.startsWith(AUDIT)) return 'audit'
  return name.startsWith(GENERAL) ? 'general' : 'error'
}

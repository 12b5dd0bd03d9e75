/** How log files of MySQL are exported to CloudWatch Logs. */
import type { LogExportRules } from '../../interface/engine.ts'
import { CURRENT_LOGS, EARLIER_LOG, logCategory } from './log-files.ts'

/** Unix time in microseconds. */
const AUDIT_TIME = /^(\d{13})\d{3},/
/** Entries of the slow query log begin with a comment. */
const TIME = /^(?:# Time: )?(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3})\d*Z/

export const MYSQL_LOG_EXPORTS: LogExportRules = {
  types: ['audit', 'error', 'general', 'slowquery'],
  typeOf: (name) => (CURRENT_LOGS.includes(name) || EARLIER_LOG.test(name) ? logCategory(name) : undefined),
  entryTimeMs(line) {
    const audited = AUDIT_TIME.exec(line)?.[1]
    if (audited !== undefined) return Number(audited)
    const time = TIME.exec(line)?.[1]
    return time === undefined ? undefined : Date.parse(`${time}Z`)
  },
}

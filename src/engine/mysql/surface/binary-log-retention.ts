/** How long binary log files are kept, which users set by `mysql.rds_set_configuration`, as in Aurora. */
import { serverSettings } from '../parameters/settings.ts'
import type { Query } from '../sql/session.ts'

export const RETENTION_NAME = 'binlog retention hours'
/** Aurora's limit: 90 days. */
export const RETENTION_HOURS_MAX = 2160

const VARIABLE = 'binlog_expire_logs_seconds'
const SECONDS_PER_HOUR = 3600

/** The default retention, which does not depend on the memory. */
const DEFAULT_SECONDS = Number(
  serverSettings({ memoryBytes: 0, isReader: false }).find(({ name }) => name === VARIABLE)?.value,
)

/** @param hours an expression; NULL: the default */
export const setRetention = (hours: string): string =>
  `SET GLOBAL ${VARIABLE} = IFNULL(${hours} * ${SECONDS_PER_HOUR}, ${DEFAULT_SECONDS})`

/** The option file of a new server has the default. */
export async function applyRetention(query: Query): Promise<void> {
  const [row] = await query(`SELECT value FROM mysql.rds_configuration WHERE name = '${RETENTION_NAME}'`)
  if (row?.value) await query(setRetention(row.value))
}

/** Statements that a server runs at its start, before it accepts clients and before a reader becomes read-only. */
import { join } from 'node:path'
import type { Series } from '../versions/versions.ts'

export const startStatementsFile = (runFolder: string): string => join(runFolder, 'start.sql')

/** `MD5()`, `SHA1()` and `SHA()` are in a component from this series on. */
const HASHING_COMPONENT_SINCE = 9.6
const HASHING_COMPONENT = 'file://component_classic_hashing'

/**
 * `INSTALL COMPONENT` is not replicated, fails for a component that `mysql.component` lists, and cannot have a condition. So each start
 * installs it, and removes the row: the component stays loaded, and the data stays as it was.
 */
export function startStatements(series: Series): string {
  if (Number(series) < HASHING_COMPONENT_SINCE) return ''
  const forget = `DELETE FROM mysql.component WHERE component_urn = '${HASHING_COMPONENT}';`
  return [
    'SET SESSION autocommit = 1, transaction_read_only = 0, sql_log_bin = 0, sql_log_off = 1;',
    // Left by a start that was interrupted.
    forget,
    `INSTALL COMPONENT '${HASHING_COMPONENT}';`,
    forget,
    '',
  ].join('\n')
}

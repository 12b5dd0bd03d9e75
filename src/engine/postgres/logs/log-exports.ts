/** How log files of PostgreSQL are exported to CloudWatch Logs: those of the destination `stderr`, as by RDS. */
import type { LogExportRules } from '../../interface/engine.ts'

const LOG_FILE = /^postgresql\.log\.[\d-]+$/
/** `log_line_prefix` begins with it, in `log_timezone` (`settings.ts`). */
const TIME = /^(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d\.\d{3}) UTC/

export const POSTGRES_LOG_EXPORTS: LogExportRules = {
  types: ['postgresql'],
  typeOf: (name) => (LOG_FILE.test(name) ? 'postgresql' : undefined),
  entryTimeMs(line) {
    const [, date, time] = TIME.exec(line) ?? []
    return date === undefined ? undefined : Date.parse(`${date}T${time}Z`)
  },
}

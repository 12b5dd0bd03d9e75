/** CloudWatch Logs. */
import { jsonService } from '../protocols/json-service.ts'

export const cloudWatchLogsService = jsonService(
  'logs',
  'Logs_20140328',
  async () => (await import('./cloudwatch-logs-operations.ts')).CLOUDWATCH_LOGS,
)

/** CloudWatch's metrics and alarms. */
import { evaluateAlarms } from '../../services/alarms/alarm-monitor.ts'
import { alarmCount, createAlarmTables } from '../../services/alarms/alarm-records.ts'
import type { AwsService } from '../calls/service.ts'

export const cloudWatchService: AwsService = {
  name: 'monitoring',
  tables: [createAlarmTables],
  operations: () => import('./cloudwatch-operations.ts'),
  // Alarms need the complete metrics of the minute before, and timers may fire a little early.
  schedule: [{ everyMs: 60_000, delayMs: 500, run: (account, run) => evaluateAlarms(account, run, run.isStopping) }],
  owned: ({ plane }) => ({ alarm: alarmCount(plane.database) }),
}

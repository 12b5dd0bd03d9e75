/** Statistics of statements, from `performance_schema`. */
import type { StatisticDefinition } from '../../interface/session-sampling.ts'
import { perCall, perSecond } from '../../sampling/statistic-definitions.ts'
import { literal } from '../sql/quoting.ts'

/** Columns of `events_statements_summary_by_digest`, with their units. */
const COUNTS = Object.entries({
  ...{ sum_rows_affected: 'Rows', sum_rows_examined: 'Rows', sum_rows_sent: 'Rows', sum_sort_rows: 'Rows' },
  ...{ sum_select_full_join: 'Joins', sum_select_range_check: 'Joins', sum_select_scan: 'Scans' },
  ...{ sum_sort_merge_passes: 'Passes', sum_sort_range: 'Sorts', sum_sort_scan: 'Sorts' },
  ...{ sum_created_tmp_disk_tables: 'Tables', sum_created_tmp_tables: 'Tables' },
})

export const STATISTICS: readonly StatisticDefinition[] = [
  perSecond('calls', 'Calls', 'count_star'),
  ...[perSecond, perCall].flatMap((define) => [
    define('time', 'Milliseconds', 'sum_timer_wait'),
    define('sum_lock_time', 'Milliseconds'),
    ...COUNTS.map(([name, unit]) => define(name, unit)),
  ]),
]

/** Timers count picoseconds. A digest has a row for each database. */
export const statisticsQuery = (digests: readonly string[]): string => `
  SELECT digest AS digest, SUM(count_star) AS calls, SUM(sum_timer_wait) / 1e9 AS time, SUM(sum_lock_time) / 1e9 AS sum_lock_time,
    ${COUNTS.map(([name]) => `SUM(${name}) AS ${name}`).join(', ')}
  FROM performance_schema.events_statements_summary_by_digest WHERE digest IN (${digests.map(literal).join(', ')}) GROUP BY digest`

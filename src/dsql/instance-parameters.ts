/** The settings of PostgreSQL on the instances of a DSQL cluster, besides the defaults of all instances. */
import { BASE_SETTINGS, PROCESSOR_SETTINGS } from './processor/postgres-settings.ts'

/** The instance sets `fsync`. Its default for `max_wal_size` is chosen for short recoveries, with which each processor begins. */
const LEFT_TO_INSTANCE = ['fsync', 'max_wal_size']

export function instanceParameters(isBase: boolean): Readonly<Record<string, string>> {
  // No server replicates from the base.
  const settings = isBase ? { ...BASE_SETTINGS, wal_keep_size: '0' } : PROCESSOR_SETTINGS
  return Object.fromEntries(Object.entries(settings).filter(([name]) => !LEFT_TO_INSTANCE.includes(name)))
}

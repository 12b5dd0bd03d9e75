/** The settings of PostgreSQL on the instances of a DSQL cluster, besides the defaults of all instances. */
import { BASE_SETTINGS, PROCESSOR_SETTINGS } from './processor/postgres-settings.ts'

/** Each processor begins with a recovery of the base, so the checkpoint distance must not grow with the load. */
const MAX_WAL_SIZE = '8MB'

export function instanceParameters(isBase: boolean): Readonly<Record<string, string>> {
  // No server replicates from the base.
  const settings = isBase ? { ...BASE_SETTINGS, wal_keep_size: '0' } : PROCESSOR_SETTINGS
  // The instance sets `fsync`.
  return {
    ...Object.fromEntries(Object.entries(settings).filter(([name]) => name !== 'fsync')),
    max_wal_size: MAX_WAL_SIZE,
  }
}

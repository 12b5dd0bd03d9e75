/** The settings that override parameters while the access of clients is restricted. A reload applies all of them. */
import type { AccessMode } from '../../interface/client-access.ts'
import type { Parameters } from './parameters.ts'

/** Shows that the instance installs and removes the write guard, unlike those of earlier releases. */
export const GUARD_SETTING = 'borealis.write_guard'

export const NO_JOBS = { 'cron.launch_active_jobs': 'off', 'pg_partman_bgw.dbname': '' }

export const ACCESS_SETTINGS: Readonly<Record<AccessMode, Parameters>> = {
  open: {},
  // Drivers read this setting to find a writer. Sessions can override it, and then meet the write guard.
  'read-only': { ...NO_JOBS, default_transaction_read_only: 'on', [GUARD_SETTING]: 'on' },
  closed: NO_JOBS,
}

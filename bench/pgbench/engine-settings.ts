/** PostgreSQL's settings on a local disk: those of Borealis, except for the ones that depend on its storage. */

import type { Setting } from '../../src/engine/parameters/setting.ts'
import { engineSettings } from '../../src/engine/postgres/defaults/settings.ts'
import type { Major } from '../../src/engine/postgres/versions/versions.ts'

/** Settings that are only safe or useful on Borealis's storage, with their values for a local disk. */
const DEFAULTS: Readonly<Record<string, string>> = {
  full_page_writes: 'on',
  wal_sync_method: 'fdatasync',
  wal_init_zero: 'on',
  wal_recycle: 'on',
  wal_writer_delay: '200ms',
  // After a checkpoint, the first change of a page logs the whole page, so checkpoints should be rare.
  checkpoint_timeout: '5min',
  max_wal_size: '2GB',
  checkpoint_completion_target: '0.9',
  checkpoint_flush_after: '256kB',
  bgwriter_flush_after: '512kB',
  backend_flush_after: '0',
  recovery_init_sync_method: 'fsync',
  effective_io_concurrency: '1',
  maintenance_io_concurrency: '10',
  vacuum_buffer_usage_limit: '2MB',
  file_copy_method: 'copy',
}

export const settingsOnDisk = (major: Major, memoryBytes: number): Setting[] =>
  engineSettings({ major, memoryBytes }).map((setting) => ({
    ...setting,
    value: DEFAULTS[setting.name] ?? setting.value,
  }))

export const settingLine = ({ name, value }: Pick<Setting, 'name' | 'value'>): string =>
  `${name} = '${value.replaceAll("'", "''")}'\n`

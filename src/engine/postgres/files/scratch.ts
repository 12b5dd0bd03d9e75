/**
 * Paths in the data directory that only the running engine needs. They can be on the local disk instead of the volume: they
 * are empty at every start, and not visible to readers, clones or backups.
 *
 * A test starts PostgreSQL after all of them were emptied. PostgreSQL's own list for base backups (`excludeDirContents` in
 * basebackup.c) also contains `pg_replslot`, which must NOT be here: subscribers need their slots after a failover.
 */
export interface ScratchPath {
  /** Relative to the data directory. */
  readonly path: string
  readonly kind: 'folder' | 'file'
  readonly reason: string
}

export const SCRATCH_PATHS: readonly ScratchPath[] = [
  {
    path: 'base/pgsql_tmp',
    kind: 'folder',
    reason:
      'sorts and hashes larger than work_mem; created when needed, removed at start. An instance replaces it by a link to a local directory, as it contains most of the data',
  },
  {
    path: 'pg_stat_tmp',
    kind: 'folder',
    reason: 'statistics that processes exchange (14), query texts (since 15)',
  },
  { path: 'pg_subtrans', kind: 'folder', reason: 'parents of active subtransactions; zeroed at start' },
  { path: 'pg_notify', kind: 'folder', reason: 'the queue of LISTEN and NOTIFY; emptied at start' },
  {
    path: 'pg_serial',
    kind: 'folder',
    reason: 'conflicts between active serializable transactions; not used after a start',
  },
  { path: 'pg_snapshots', kind: 'folder', reason: 'exported snapshots of active transactions; emptied at start' },
  { path: 'pg_dynshmem', kind: 'folder', reason: 'shared memory, if it is in files; emptied at start' },
  { path: 'postmaster.pid', kind: 'file', reason: 'contains a process id of this machine' },
  { path: 'postmaster.opts', kind: 'file', reason: 'the arguments of this process; only pg_ctl reads it' },
  {
    path: 'current_logfiles',
    kind: 'file',
    reason: 'the names of the current log files, which are outside of the data directory',
  },
]

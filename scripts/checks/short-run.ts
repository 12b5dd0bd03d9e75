/** The files of `npm test` without arguments. They are the same on every machine, and take under 10 minutes on 2 cores. */

/** The end-to-end files: one for each engine, for the storage and for another host. */
export const SMOKE = [
  'test/e2e/mysql/mysql-replication.test.ts',
  'test/e2e/cluster/tutorial.test.ts',
  'test/e2e/storage/kill.test.ts',
  'test/e2e/hosts/remote-host.test.ts',
]

/** The unit and integration tests that only `--all` runs, as each takes 7 s or more. */
export const SLOW_UNIT_FILES = [
  'bench/table.test.ts',
  'scripts/checks/test-files.test.ts',
  'sim/dsql/simulation.test.ts',
  'sim/failed-seeds.test.ts',
  'sim/global-lease/simulation.test.ts',
  'sim/global/simulation.test.ts',
  'src/api/account-isolation.test.ts',
  'src/api/account-rows.test.ts',
  'src/api/dsql/lost-peers.test.ts',
  'src/api/rds-data/rds-data-operations.test.ts',
  'src/api/rds/operations/blue-green.test.ts',
  'src/api/rds/operations/cluster-kinds.test.ts',
  'src/api/sns/delivery.test.ts',
  'src/backup/object-stores.test.ts',
  'src/control/global/auto-failover.test.ts',
  'src/dsql/adjudicator/adjudicator-server.test.ts',
  'src/dsql/regions/copy-server.test.ts',
  'src/dsql/regions/etcd-journal.test.ts',
  'src/host/instance-processes.test.ts',
  'src/host/relay/relay.test.ts',
  'src/jobs/archives/region-archives.test.ts',
  'src/jobs/snapshots/region-snapshots.test.ts',
  'src/region/commands/control-socket.test.ts',
  'src/region/managers/leadership.test.ts',
  'src/storage/writing/sustained-load.test.ts',
  'test/integration/failpoints.test.ts',
  'test/integration/storage/many-groups.test.ts',
]

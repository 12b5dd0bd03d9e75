/** The files of `npm test` without arguments. They are the same on every machine, and take under 10 minutes on 2 cores. */

/** The end-to-end files: one for each engine, for the storage and for several hosts. */
export const SMOKE = [
  'test/e2e/mysql/mysql-region.test.ts',
  'test/e2e/cluster/cluster.test.ts',
  'test/e2e/storage/kill.test.ts',
  'test/robustness/scenarios/three-hosts.test.ts',
]

/** The unit and integration tests that only `--all` runs, as they are slow. */
export const SLOW_UNIT_FILES: readonly string[] = []

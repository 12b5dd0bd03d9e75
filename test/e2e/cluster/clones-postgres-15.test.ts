// e2e: release
/** PostgreSQL 15 has a pg_cron that cannot pause, and its maintenance commands use the database's search path. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

/** From 17 on, the functions of an index cannot depend on the search path. */
const SCHEMA_OF_15 = `
CREATE EXTENSION pg_cron; CREATE SCHEMA util; ALTER DATABASE postgres SET search_path = public, util;
CREATE FUNCTION util.fold(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT lower($1)';
CREATE FUNCTION util.fold_twice(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN fold($1); END';
CREATE TABLE users (email text);
CREATE INDEX ON users (util.fold_twice(email));
SELECT cron.schedule('@reboot', $$INSERT INTO users VALUES ('job')$$);`

it('a clone with PostgreSQL 15 pauses its earlier pg_cron, as do swaps and deployments, and is masked with the search path of its database', async () => {
  await using home = await RegionHome.make(['--no-demo', '--copies', '1', '--memory-mib', '256'])
  const sql = async (cluster: string, statement: string) =>
    (await home.succeeds('psql', cluster, '-XAtq', '-v', 'ON_ERROR_STOP=1', '-c', statement)).trim()
  await home.up()
  await home.succeeds('cluster', 'create', 'prod', '--engine-version', '15.20')
  await home.succeeds('cluster', 'modify', 'prod', '--set', 'shared_preload_libraries=pg_cron')
  await home.succeeds('instance', 'reboot', 'prod-1')
  await sql('prod', SCHEMA_OF_15)
  const script = join(home.root, 'mask.sql')
  writeFileSync(script, "DELETE FROM users; INSERT INTO users VALUES ('masked')")
  await home.succeeds('cluster', 'clone', 'prod', 'dev', '--mask', script)
  assert.match(await home.succeeds('cluster', 'modify', 'dev', '--resume-jobs'), /instance reboot dev-1/)
  assert.equal(await sql('dev', 'TABLE users'), 'masked')
  await home.succeeds('instance', 'reboot', 'dev-1')
  await until('the job has run', async () => (await sql('dev', 'TABLE users')).includes('job'), 60_000)

  assert.match((await home.borealis('blue-green', 'create', 'prod')).output, /jobs that would run on both sides/)

  await home.succeeds('cluster', 'clone', 'prod', 'restored')
  await home.succeeds('cluster', 'swap', 'prod', 'restored')
  assert.match(await home.succeeds('cluster', 'swap', 'prod', 'restored', '--back'), /jobs are paused in prod/)
  assert.doesNotMatch(await sql('prod', 'SHOW shared_preload_libraries'), /pg_cron/)

  await sql('prod', 'DROP TABLE users')
  await home.succeeds('blue-green', 'create', 'prod')
  await sql('prod', "SET session_replication_role = replica; UPDATE cron.job SET jobname = 'later'")
  await home.succeeds('blue-green', 'switchover', 'prod')
  assert.doesNotMatch(await sql('prod', 'SHOW shared_preload_libraries'), /pg_cron/)
  assert.equal(await sql('prod', 'SELECT jobname FROM cron.job'), 'later')
})

// e2e: if-time
/** Extensions keep users' data in tables that cannot be published, and bring functions that are not users' code. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { completeInstallation } from '../../../src/engine/postgres/installation/binaries.ts'
import { POSTGRES_CLUSTER_MIGRATION as migration } from '../../../src/engine/postgres/migration/follow/cluster-migration.ts'
import { POSTGRES_FOLLOWER as follower } from '../../../src/engine/postgres/migration/follow/follower.ts'
import { addPackagesFor } from '../../../src/engine/postgres/upgrade/upgrade-check.ts'
import { availableVersions } from '../../../src/engine/postgres/versions/versions.ts'
import { installed, MASTER } from '../../support/engines/postgres-instance.ts'
import {
  CONTEXT,
  crash,
  detachedCopy,
  lead,
  localServer,
  runningLogical,
} from '../../support/migration/postgres-following.ts'

const EXTENSIONS = ['pg_cron', 'pg_partman', 'pg_hint_plan', 'postgis', 'vector', 'citext', 'hstore']

const SCHEMA = `
CREATE TABLE places (id int PRIMARY KEY, name citext, at geometry, embedding vector(2)) PARTITION BY RANGE (id);
CREATE TABLE places_template (LIKE places INCLUDING ALL);
CREATE UNLOGGED TABLE nearby (at geometry);
SELECT create_parent('public.places', 'id', '10', p_template_table => 'public.places_template')`

const CHANGES = `
INSERT INTO places VALUES (1, 'Home', 'POINT(1 2)', '[1,2]');
INSERT INTO nearby VALUES ('POINT(3 4)');
INSERT INTO spatial_ref_sys (srid) VALUES (990000);
UPDATE part_config SET premake = 7;
SELECT cron.schedule('0 0 30 2 *', 'SELECT 1')`

const CONTENTS = `
SELECT (SELECT json_agg(j) FROM cron.job j) AS jobs, (SELECT json_agg(c) FROM public.part_config c) AS partitions,
  (SELECT count(*) FROM public.spatial_ref_sys) AS systems, (TABLE public.nearby) AS nearby, nextval('cron.jobid_seq')`

it('a clone gets the configuration tables of extensions', async (test) => {
  const debian = availableVersions().find(({ major, packages }) => major === 17 && packages.from === 'debian')
  const binaries = await installed(debian?.name)
  await completeInstallation(binaries)
  await addPackagesFor(
    EXTENSIONS.map((name) => ({ name, database: 'postgres', owner: MASTER })),
    binaries,
  )
  const blue = await runningLogical('blue', binaries)
  test.after(() => blue.remove())
  Object.assign(blue.configuration.parameters, { shared_preload_libraries: 'pg_cron' })
  await crash(blue)
  for (const name of EXTENSIONS) await blue.query(`CREATE EXTENSION ${name}`)
  await blue.query(SCHEMA)
  const findings = await migration.check(localServer(blue), '15')
  assert.deepEqual(
    findings.filter(({ is }) => is === 'problem'),
    [],
  )

  const channel = await lead(blue, 'one')
  const green = await detachedCopy(blue)
  test.after(() => green.remove())
  const target = localServer(green)
  await migration.follow(target, channel, await migration.adopt(target, 'one'), CONTEXT)
  await blue.query(CHANGES)
  assert.deepEqual((await follower.compare(target, channel, CONTEXT)).differences, [])
  await follower.complete(target, channel, CONTEXT)
  assert.deepEqual(
    await green.engine.session((query) => query(CONTENTS)),
    await blue.engine.session((query) => query(CONTENTS)),
  )
})

// e2e: if-time
/**
 * Fills the overlays of a DSQL cluster's processors under load, changes their number, freezes the adjudicator, disables the KMS
 * key, and kills all processes of the region.
 *
 *   node_modules/.bin/node --test test/e2e/dsql/dsql-renewal.test.ts
 */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import { KMS } from '@aws-sdk/client-kms'
import { clientSettings } from '../../../src/cli/client/rds-api.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { isAlive, signal } from '../../../src/system/process/processes.ts'
import { RegionDsqlCluster } from '../../support/dsql/dsql-region.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const OVERLAY_MIB = 24
/** 250 KB that PostgreSQL cannot compress. */
const INSERT = `INSERT INTO blobs SELECT gen_random_uuid(), (SELECT string_agg(md5(random()::text || i || j), '')
  FROM generate_series(1, 50) i) FROM generate_series(1, 150) j`

describe('the processors of a DSQL cluster', () => {
  let home: RegionHome
  let cluster: RegionDsqlCluster
  let rows = 0

  const count = async (processor?: number) => (await cluster.query(processor, 'SELECT count(*)::int FROM blobs'))[0]

  before(async () => {
    home = await RegionHome.make(['--no-demo', '--copies', '1', '--memory-mib', '256'])
    home.environment.BOREALIS_READER_DISK_MIB = `${OVERLAY_MIB}`
    await home.up()
    cluster = await RegionDsqlCluster.create(home)
    await cluster.query(0, 'CREATE TABLE blobs (id uuid PRIMARY KEY, content text)')
  })
  afterEach((t) => {
    if (!t.passed) console.log(home.logs())
  })
  after(() => home[Symbol.asyncDispose]())

  it('are renewed one after the other when their overlays are nearly full, each after its last session', async () => {
    const session = await cluster.connect(0)
    const waitsForSession = async () =>
      (await cluster.status()).waiting.some((wait) => /sessions of .*-1 /.test(wait.for))
    while (!(await waitsForSession())) {
      rows += (await session.query(INSERT)).rowCount ?? 0
      const { processors } = await cluster.status()
      // The second processor has no session, and may be renewed first.
      assert.equal(processors[0]?.run, 1)
      if ((processors[0]?.overlayBytes ?? 0) > 0.8 * OVERLAY_MIB * 2 ** 20) break
    }
    await until('the first processor is drained', waitsForSession, 120_000)
    assert.equal((await session.query('SELECT count(*)::int FROM blobs')).rows[0].count, rows)
    await session.end()
    const { processors } = await cluster.untilAvailable((now) => now.processors.every(({ run }) => run === 2))
    assert(processors.every(({ overlayBytes }) => (overlayBytes ?? 0) < 0.8 * OVERLAY_MIB * 2 ** 20))
    assert.deepEqual([await count(0), await count(1)], [{ count: rows }, { count: rows }])
  })

  it('are added and removed', async () => {
    await succeeds(home, 'dsql', 'scale', cluster.identifier, '3')
    rows += (await cluster.query(2, `${INSERT} RETURNING id`)).length
    await succeeds(home, 'dsql', 'scale', cluster.identifier, '2')
    assert.deepEqual([await count(), home.processes(`${cluster.identifier}-3`)], [{ count: rows }, []])
  })

  it('continue after the adjudicator has hung', async () => {
    const frozen = (await cluster.status()).base?.programPid ?? assert.fail()
    signal(frozen, 'SIGSTOP')
    await cluster.untilAvailable(({ base }) => base?.programPid !== frozen)
    assert.deepEqual(await until('an answer', () => count(0).catch(() => undefined)), { count: rows })
    assert.equal(isAlive(frozen), false)
  })

  it('are stopped while the KMS key is disabled', async () => {
    const kms = new KMS(await clientSettings(homeAt(home.root)))
    const KeyId = (await kms.createKey({})).KeyMetadata?.Arn
    await cluster.api((dsql) => dsql.updateCluster({ identifier: cluster.identifier, kmsEncryptionKey: KeyId }))
    await kms.disableKey({ KeyId })
    await until('its processes end', () => home.processes(cluster.identifier).length === 0, 120_000)
    assert.equal((await cluster.status()).status, 'INACTIVE')
    await kms.enableKey({ KeyId })
    kms.destroy()
    await cluster.untilAvailable()
    assert.deepEqual(await count(), { count: rows })
  })

  it('have all commits after every process was killed', async () => {
    const { pid, agentPid } = await home.status()
    rows += (await cluster.query(1, `${INSERT} RETURNING id`)).length
    for (const each of [pid, agentPid ?? pid, ...home.processes()]) signal(each, 'SIGKILL')
    await home.up()
    await cluster.untilAvailable()
    assert.deepEqual([await count(0), await count(1)], [{ count: rows }, { count: rows }])
  })
})

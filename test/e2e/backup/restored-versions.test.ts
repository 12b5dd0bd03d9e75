// e2e: if-time
/** Snapshots are restored into later versions of PostgreSQL, with instances that use authorities with AWS's names. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { TLSSocket } from 'node:tls'
import { installProblem } from '../../support/engines/install-problem.ts'
import { installed } from '../../support/engines/postgres-instance.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { TESTS_ALL } from '../../support/harness/cases.ts'
import { until } from '../../support/harness/waiting.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

const [EARLIER, MINOR, MAJOR] = ['17.10', '17.12', '18.6']
const Engine = 'aurora-postgresql'

async function whyNotInstalled(): Promise<string | undefined> {
  try {
    for (const release of [MINOR, MAJOR]) await installed(release)
    return undefined
  } catch (error) {
    return installProblem(error)
  }
}

describe('a snapshot', { skip: whyNoMount() ?? (await whyNotInstalled()) ?? false }, () => {
  let home: RegionHome

  async function ask(cluster: string, statement: string) {
    const client = await home.connect(cluster)
    try {
      const { issuer, bits } = (client.connection.stream as TLSSocket).getPeerCertificate()
      return { ...(await client.query(statement)).rows?.[0], signer: `${issuer.CN}, ${bits} bits` }
    } finally {
      await client.end()
    }
  }

  const contentOf = (cluster: string) =>
    ask(
      cluster,
      `SELECT split_part(version(), ' ', 2) AS release, sum(id)::int, (SELECT count(*)::int FROM pg_stat_replication) AS readers FROM kept`,
    )

  withSharedRegion(async (shared) => {
    // With one copy, the data comes from the backup store.
    home = shared
    await home.succeeds('cluster', 'create', 'source', '--engine-version', EARLIER, '--readers', '0')
    await ask('source', 'CREATE TABLE kept AS SELECT generate_series(1, 1000) AS id')
    await home.succeeds('snapshot', 'create', 'source', 'saved')
  })

  it('is restored into another major version, with instances that are created at once', async () => {
    await home.api(async (rds) => {
      const cluster = { DBClusterIdentifier: 'major', Engine, EngineVersion: MAJOR }
      await rds.restoreDBClusterFromSnapshot({ ...cluster, SnapshotIdentifier: 'saved' })
      const isAvailable = async () => (await rds.describeDBClusters(cluster)).DBClusters?.[0]?.Status === 'available'
      await until('the cluster is available', isAvailable, 120_000)
      for (const key of ['rsa2048', 'ecc384']) {
        const instance = { DBInstanceIdentifier: key, DBInstanceClass: 'db.t4g.micro' }
        await rds.createDBInstance({ ...cluster, ...instance, CACertificateIdentifier: `rds-ca-${key}-g1` })
      }
      // The cluster is still available before the upgrade has begun, but its instances are not.
      await until(
        'the data is upgraded',
        async () =>
          (await home.status()).instances.filter(({ cluster, state }) => cluster === 'major' && state === 'available')
            .length === 2,
        300_000,
      )
    })
    await until('the reader follows', async () => (await contentOf('major')).readers === 1, 120_000)
    const expected = { release: MAJOR, sum: 500_500, readers: 1, signer: 'Borealis region rsa2048 g1, 2048 bits' }
    assert.deepEqual(await contentOf('major'), expected)
    await home.succeeds('psql', 'major', '-c', 'SELECT 1')
  })

  it('is restored into a later release', async () => {
    await home.succeeds('snapshot', 'restore', 'saved', 'minor', '--engine-version', MINOR)
    const { release, sum } = await contentOf('minor')
    assert.deepEqual([release, sum], [MINOR, 500_500])
  })

  if (TESTS_ALL)
    it('keeps its version, and the command says why, when its data cannot be upgraded', async () => {
      await ask('source', 'CREATE TABLE functions (f regproc)')
      await home.succeeds('snapshot', 'create', 'source', 'stuck')
      const { status, output } = await home.borealis('snapshot', 'restore', 'stuck', 'same', '--engine-version', '18')
      assert.match(output, /continues with version 17\.10: pg_upgrade failed: .*reg\* data types/s)
      const { release, sum } = await contentOf('same')
      assert.deepEqual([status, release, sum], [1, EARLIER, 500_500])
    })
})

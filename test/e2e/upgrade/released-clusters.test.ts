// e2e: if-time
/** The multi-master, serverless and global clusters of each release must open and continue (`test/support/released-homes`). */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { PI } from '@aws-sdk/client-pi'
import { RDS } from '@aws-sdk/client-rds'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { skewedClock } from '../../support/hosts/hosts-region.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { MultiMasterCluster } from '../../support/region/multi-master-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { releasesOf, SMALL_REGION, unpack } from '../../support/released-homes/archive.ts'
import { clientConfig } from '../../support/released-homes/home-and-store.ts'
import { isolatedHomes, untilRows } from '../../support/released-homes/paired-regions.ts'
import { PACKED_AT, sampledStatements } from '../../support/released-homes/serverless.ts'

const noMount = whyNoMount() ?? false
const noMysql = noMount || ((await mysqlProblem()) ?? false)
const noNetwork = await hostsProblem()

for (const release of releasesOf('multi-master'))
  it(`a multi-master cluster of ${release} forms its group, and replicates rows and DDL`, {
    skip: noMysql,
  }, async () => {
    await using home = await RegionHome.make(SMALL_REGION)
    unpack('multi-master', release, { borealis: home.root })
    await home.up()
    const shop = new MultiMasterCluster(home, 'shop')
    await shop.untilOnline()
    await shop.run(
      'shop-1',
      'ALTER TABLE d.ledger ADD amount int DEFAULT 0',
      "INSERT INTO d.ledger VALUES (NULL, 1, 'new', 5)",
    )
    await shop.run('shop-2', 'UPDATE d.ledger SET amount = 7 WHERE writer = 2')
    const query = "SELECT writer, COALESCE(note, '-') AS note, amount FROM d.ledger ORDER BY writer, amount"
    for (const name of ['shop-1', 'shop-2'])
      assert.deepEqual(await shop.read(name, query), ['1 - 0', '1 - 0', '1 new 5', '2 added 7'])
  })

/** Starts the region with its clock at the time of packing, so that retention has not deleted the history. */
async function packedHistory(home: RegionHome): Promise<string[]> {
  const packedMs = Date.parse(readFileSync(join(home.root, PACKED_AT), 'utf8'))
  const systemClockOffset = packedMs - Date.now()
  Object.assign(home.environment, skewedClock(systemClockOffset))
  await home.up()
  const config = { ...(await clientConfig(home)), systemClockOffset }
  const { DBInstances: [instance] = [] } = await new RDS(config).describeDBInstances({})
  const statements = await sampledStatements(new PI(config), instance?.DbiResourceId, packedMs)
  await home.down()
  Object.assign(home.environment, skewedClock(0))
  return statements
}

for (const release of releasesOf('serverless'))
  it(`a paused cluster of ${release} has its Performance Insights history, and resumes`, {
    skip: noMount,
  }, async () => {
    await using home = await RegionHome.make(SMALL_REGION)
    unpack('serverless', release, { borealis: home.root })
    assert.match((await packedHistory(home)).join('\n'), /^SELECT pg_sleep\(\$1\)$/m)
    await home.up()
    assert.equal((await home.writer('app')).enginePid, null)
    const psql = async (statement: string) => (await succeeds(home, 'psql', 'app', '-qAtc', statement)).trim()
    assert.equal(await psql('INSERT INTO ledger VALUES (101); SELECT count(*), sum(id) FROM ledger'), '101|5151')
    // This is the original, so its subscription keeps its slot.
    assert.equal(await psql('SELECT subname, subenabled, subslotname FROM pg_subscription'), 'feed|f|feed')
  })

for (const release of releasesOf('paired-regions'))
  it(`a secondary of ${release} catches up, and becomes the primary in a switchover`, { skip: noNetwork }, async () => {
    await using homes = await isolatedHomes()
    const { east, west } = homes
    unpack('paired-regions', release, { east: east.root, west: west.root })
    await west.up()
    await untilRows(west, 'shop-west', 100)
    const volumeOfWest = async () => (await west.status()).clusters[0]?.volume?.id ?? assert.fail('there is no volume')
    const volume = await volumeOfWest()
    await east.up()
    await untilRows(west, 'shop-west', 200)
    await succeeds(east, 'psql', 'shop-east', '-c', 'INSERT INTO ledger VALUES (201)')
    await untilRows(west, 'shop-west', 201)
    assert.equal(await volumeOfWest(), volume, 'the secondary was reseeded')

    const global = { GlobalClusterIdentifier: 'world' }
    const members = async () =>
      (await east.api((rds) => rds.describeGlobalClusters(global))).GlobalClusters?.[0]?.GlobalClusterMembers ?? []
    const connected = async () =>
      (await members()).find((each) => !each.IsWriter && each.SynchronizationStatus === 'connected')
    const { DBClusterArn: TargetDbClusterIdentifier } = await until('the secondary is connected', connected, 120_000)
    await east.api((rds) => rds.switchoverGlobalCluster({ ...global, TargetDbClusterIdentifier }))
    const insert = 'INSERT INTO ledger SELECT 202 EXCEPT SELECT id FROM ledger'
    await until(
      'shop-west accepts writes',
      async () => (await west.borealis('psql', 'shop-west', '-c', insert)).status === 0,
      120_000,
    )
    await untilRows(east, 'shop-east', 202)
  })

// e2e: if-time
/** A global database of PostgreSQL in two real regions, through AWS's SDK. `test/e2e/global/global-switchovers.test.ts` is the long form. */
import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { GLOBAL, GlobalDatabase, PATIENCE_MS, POSTGRES } from '../../support/global/global-database.ts'
import { EAST, succeeds, WEST } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'

describe('a global database of PostgreSQL', () => {
  let database: GlobalDatabase
  const test = (title: string, body: () => Promise<void>) => it(title, () => database.explaining(body))
  const slotIn = async (side: Parameters<GlobalDatabase['connectTo']>[0]) =>
    (await database.ask(() => database.connectTo(side), 'SELECT subslotname FROM pg_subscription'))[0]?.subslotname
  const folder = mkdtempSync(join(tmpdir(), 'borealis-global-'))
  const [store, keyFile] = [join(folder, 'store'), join(folder, 'recovery.key')]
  const storeFollower = () => ({ region: WEST, home: database.regions.west, cluster: 'from-store' })
  before(async () => {
    chmodSync(folder, 0o755)
    mkdirSync(store)
    database = await GlobalDatabase.start(POSTGRES, {
      upArguments: ['--no-demo', '--copies', '1'],
      environmentOf: (region) => (region === EAST ? { BOREALIS_BACKUP_STORE: store } : {}),
      roundTripMs: 20,
    })
    await database.explaining(() => database.create())
    const subscribe = "CREATE SUBSCRIPTION feed CONNECTION 'password=x' PUBLICATION feed WITH (connect = false)"
    await database.ask(() => database.connectTo(database.primary), subscribe)
  })
  after(async () => {
    await database[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true, force: true })
  })

  test('has a read-only secondary with a key of its own region', async () => {
    const { secondary } = database
    const session = await database.connectTo(secondary)
    await assert.rejects(session.query(`INSERT INTO ledger VALUES (0, '')`), /read-only/).finally(session.destroy)
    const { DBClusters: [cluster] = [] } = await secondary.home.api((rds) => rds.describeDBClusters({}))
    assert.match(cluster?.KmsKeyId ?? '', new RegExp(`^arn:aws:kms:${secondary.region}:`))
    assert.deepEqual(
      [cluster?.GlobalClusterIdentifier, cluster?.DBClusterMembers?.[0]?.IsClusterWriter],
      [GLOBAL, false],
    )
    assert.match(await succeeds(secondary.home, 'status'), /old primary can go on accepting writes/)
  })

  test('can also be followed through its backup store', async () => {
    const { primary } = database
    const follower = storeFollower()
    writeFileSync(keyFile, (await succeeds(primary.home, 'snapshot', 'key')).split('\n')[0] ?? '')
    const hasBackup = async () => (await primary.home.status()).clusters[0]?.backup != null
    await until('the backup has begun', hasBackup, PATIENCE_MS)
    await succeeds(
      follower.home,
      'cluster',
      'follow',
      primary.cluster,
      follower.cluster,
      '--from',
      store,
      '--key-file',
      keyFile,
    )
    await database.ask(() => database.connectTo(primary), `INSERT INTO ledger VALUES (-1, '') ON CONFLICT DO NOTHING`)
    await database.untilHas(follower, [-1])
  })

  test('switches over and back without losing a transaction, and its writer endpoint follows', async () => {
    await using load = database.load(database.secondary)
    await database.switchOver(load)
    await database.switchOver(load, database.secondary)
    assert.equal(await slotIn(database.primary), 'feed')
    assert.match(
      (await database.eventsOf(database.primary)).join('\n'),
      /Global switchover to DB cluster shop-east .* finished/,
    )
  })

  test('keeps the follower of its store through switchovers without a new copy, which is then promoted', async () => {
    const follower = storeFollower()
    await database.ask(
      () => database.connectTo(database.primary),
      `INSERT INTO ledger VALUES (-2, '') ON CONFLICT DO NOTHING`,
    )
    await database.untilHas(follower, [-2])
    assert.deepEqual(await database.reseedsOf(follower), [])
    assert.match(await succeeds(follower.home, 'cluster', 'promote', follower.cluster), /stopped.*subscription feed/)
    assert.equal(await slotIn(follower), null)
    await database.ask(() => database.connectTo(follower), 'DELETE FROM ledger')
    await follower.home.deleteCluster(follower.cluster)
  })

  test('keeps what a failover has lost in a branch, and the old primary rejoins without a complete copy', async () => {
    const { lost, branch } = await database.failOver()
    assert.equal(await slotIn(database.primary), null)
    const { secondary } = database
    assert.deepEqual(await database.reseedsOf(secondary), [])
    assert.match((await database.eventsOf(database.primary)).join('\n'), /loses the commits after 20\d\d-/)
    const { output } = await secondary.home.borealis('diff', branch, '--with', secondary.cluster)
    assert.match(output, new RegExp(`\\b${lost[0]}\\b`))
  })

  test('makes a removed secondary an ordinary cluster', async () => {
    const { primary, secondary } = database
    await succeeds(primary.home, 'global', 'remove', GLOBAL, '--region', secondary.region)
    await database.ask(() => database.connectTo(secondary), `INSERT INTO ledger VALUES (0, '') ON CONFLICT DO NOTHING`)
    await succeeds(primary.home, 'global', 'remove', GLOBAL)
    await succeeds(primary.home, 'global', 'delete', GLOBAL)
    const isGone = async () =>
      (await secondary.home.api((rds) => rds.describeGlobalClusters({}))).GlobalClusters?.length === 0
    await until('the other region knows of the deletion', isGone, PATIENCE_MS)
    assert.equal((await database.numbersIn(primary)).has(0), false)
  })
})

// e2e: always
/**
 * The home and the backup store of each release must open with all their content (`test/support/released-homes`). Both were written at
 * other paths, so the store has moved together with its home.
 */
import assert from 'node:assert/strict'
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { IAM } from '@aws-sdk/client-iam'
import { KMS } from '@aws-sdk/client-kms'
import { RDS } from '@aws-sdk/client-rds'
import { SecretsManager } from '@aws-sdk/client-secrets-manager'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { releasesOf, SMALL_LOG, unpack } from '../../support/released-homes/archive.ts'
import { clientConfig } from '../../support/released-homes/home-and-store.ts'

const RELEASES = releasesOf('home-and-store')
const LEDGER = 'SELECT count(*)::int, min(id), bool_and(id = 0 OR v = md5(id::text)) FROM ledger'
const noMysql = await mysqlProblem()

it('the release a25ef2e0 is among those that are opened', () => assert(RELEASES.includes('a25ef2e0')))

for (const release of RELEASES)
  describe(`a home of ${release} with its backup store`, { skip: whyNoMount() ?? false }, () => openHome(release))

function openHome(release: string): void {
  // The home of a25ef2e0 was packed by hand. `src/control` has a test of its accounts.
  const isScripted = release !== 'a25ef2e0'
  let home: RegionHome
  let stores = ''
  before(async () => {
    home = await RegionHome.make(['--no-demo', '--memory-mib', '256', ...(isScripted ? SMALL_LOG : [])])
    stores = mkdtempSync(join(tmpdir(), 'borealis-released-'))
    const store = join(stores, 'moved')
    mkdirSync(store)
    unpack('home-and-store', release, { borealis: home.root, backups: store })
    // The region adds to its store, and deletes what has expired since.
    cpSync(store, join(stores, 'unchanged'), { recursive: true })
    home.environment.BOREALIS_BACKUP_STORE = store
    await home.up()
    await available('shop')
  })
  after(async () => {
    await home?.[Symbol.asyncDispose]()
    rmSync(stores, { recursive: true, force: true })
  })

  const available = (cluster: string) =>
    until(`${cluster} is available`, async () => (await home.writer(cluster)).state === 'available', 120_000)

  const run = async (...args: readonly string[]) => (await home.succeeds(...args)).trim()

  /** @returns the first row */
  const ask = async (cluster: string, text: string, login?: { user: string; password: string }): Promise<unknown> => {
    const client = await home.connect(cluster, login)
    try {
      return (await client.query({ text, rowMode: 'array' })).rows[0]
    } finally {
      await client.end()
    }
  }

  it('has the rows, objects, slots, users and parameters of PostgreSQL', async () => {
    assert.deepEqual(await ask('shop', LEDGER), [1001, 0, true])
    const objects = `SELECT (SELECT id FROM cache), encode(lo_get(4242), 'escape'), similarity('a', 'a'),
      (SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE NOT temporary)`
    assert.deepEqual(await ask('shop', objects), [1, 'large', 1, 'changes kept'])
    assert.deepEqual(await ask('shop', 'SHOW work_mem', { user: 'app', password: 'App-Secret-1' }), ['8MB'])
  })

  it('has the table, view, trigger and procedure of MySQL', { skip: noMysql ?? false }, async () => {
    await available('my')
    const statements =
      'INSERT INTO ledger VALUES (4); CALL total(); SELECT COUNT(*) FROM firsts; SELECT SUM(id) FROM log'
    assert.equal(await run('mysql', 'my', '-BN', '-e', `USE d; ${statements}`), '10\n2\n10')
  })

  it('has its tags, endpoint, key, secrets and IAM user', async () => {
    const config = await clientConfig(home)
    const { DBClusters = [] } = await home.api((rds) => rds.describeDBClusters({}))
    const [shop, sealed] = ['shop', 'sealed'].map((name) =>
      DBClusters.find((each) => each.DBClusterIdentifier === name),
    )
    assert.deepEqual([shop?.TagList, shop?.CustomEndpoints?.length], [[{ Key: 'team', Value: 'sales' }], 1])
    const { KeyMetadata: key } = await new KMS(config).describeKey({ KeyId: 'alias/shop' })
    assert.deepEqual([sealed?.KmsKeyId, key?.KeyState], [key?.Arn, 'Enabled'])
    const secretOf = async (SecretId?: string) =>
      (await new SecretsManager(config).getSecretValue({ SecretId })).SecretString
    assert.equal(await secretOf('app'), 'App-Secret-1')
    assert.match((await secretOf(sealed?.MasterUserSecret?.SecretArn)) ?? '', /"username":"postgres"/)
    assert.deepEqual((await new IAM(config).listUserPolicies({ UserName: 'alice' })).PolicyNames, ['read'])
  })

  if (isScripted)
    it('has the resources of its second account', async () => {
      const config = await clientConfig(home, 'staging')
      const { DBClusters = [] } = await new RDS(config).describeDBClusters({})
      assert.deepEqual(
        DBClusters.map((each) => [each.DBClusterIdentifier, each.TagList]),
        [['staged', [{ Key: 'team', Value: 'sales' }]]],
      )
      assert.equal(
        (await new SecretsManager(config).getSecretValue({ SecretId: 'app' })).SecretString,
        'Staging-Secret-1',
      )
    })

  it('recognises its store, with the snapshots in it', async () => {
    await run('snapshot', 'create', 'shop', 'shop-2nd')
    await run('snapshot', 'restore', 'shop-1st', 'first')
    assert.deepEqual(await ask('first', LEDGER), [1000, 1, true])
    assert.equal((await home.status()).snapshotsProblem, null)
  })

  it('restores its continuous backup', async () => {
    await run('restore', 'shop', 'newest', '--from', join(stores, 'unchanged'))
    assert.deepEqual(await ask('newest', LEDGER), [1001, 0, true])
  })
}

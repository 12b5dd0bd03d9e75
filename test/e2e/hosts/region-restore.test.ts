// e2e: release, alone
/** Three hosts are lost under load. One command brings the region back from S3 on a new host, and clients change nothing. */
import assert from 'node:assert/strict'
import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { IAM } from '@aws-sdk/client-iam'
import { KMS } from '@aws-sdk/client-kms'
import { RDS } from '@aws-sdk/client-rds'
import { SecretsManager } from '@aws-sdk/client-secrets-manager'
import { homeAt } from '../../../src/host/home/home.ts'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import type { Signing } from '../../support/api/signed-request.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { S3_CREDENTIALS, S3_REGION, S3Server } from '../../support/fakes/s3-server.ts'
import { until } from '../../support/harness/waiting.ts'
import { type BackedUpCluster, backedUpCluster } from '../../support/hosts/hosts-ledger.ts'
import { SETTLE_MS_MAX, skewedClock } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts } from '../../support/hosts/loaded-hosts.ts'
import { apiOf, authorityFile, eventually, offer } from '../../support/hosts/outside-machine.ts'

/** By the new host's clock, even the heartbeat of the running region is old. */
const NEW_HOST_SKEW_MS = 90_000
/** Any of the old hosts may be the manager. */
const MANAGER_SKEW_MS = 10_000
/** The upload interval, and a busy machine. */
const RPO_MS_MAX = 45_000
const ALLOW_ALL = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }],
})

const layoutOf = ({ instances, endpoints }: RegionStatus) => ({
  instances: instances.map(({ name, role, state }) => `${name} ${role} ${state}`),
  endpoints: endpoints.map(({ dnsName, port }) => `${dnsName}:${port}`),
})

describe('a region of three hosts that is lost', {
  skip: (await hostsProblem()) || ((await mysqlProblem()) ?? false),
}, async () => {
  let s3: S3Server
  const region = await suiteHosts(5)
  const [first, fresh] = [region.host(1), region.host(4)]
  let store: string
  let restore: string[]
  let user: Signing['credentials']
  let ciphertext: Uint8Array | undefined
  const ledgers: BackedUpCluster[] = []

  async function createResources(): Promise<void> {
    const api = await apiOf(first)
    const [iam, rds, kms] = [new IAM(api), new RDS(api), new KMS(api)]
    await iam.createUser({ UserName: 'app' })
    await iam.putUserPolicy({ UserName: 'app', PolicyName: 'all', PolicyDocument: ALLOW_ALL })
    const { AccessKey } = await iam.createAccessKey({ UserName: 'app' })
    user = { accessKeyId: AccessKey?.AccessKeyId ?? '', secretAccessKey: AccessKey?.SecretAccessKey ?? '' }
    const KeyId = (await kms.createKey({})).KeyMetadata?.KeyId
    ciphertext = (await kms.encrypt({ KeyId, Plaintext: Buffer.from('card number') })).CiphertextBlob
    const group = { DBClusterParameterGroupName: 'tuned' }
    await rds.createDBClusterParameterGroup({
      ...group,
      DBParameterGroupFamily: 'aurora-postgresql17',
      Description: 'x',
    })
    const Parameters = [{ ParameterName: 'work_mem', ParameterValue: '7777', ApplyMethod: 'immediate' as const }]
    await rds.modifyDBClusterParameterGroup({ ...group, Parameters })
    await rds.createDBClusterEndpoint({
      DBClusterIdentifier: 'demo',
      DBClusterEndpointIdentifier: 'reports',
      EndpointType: 'READER',
    })
    await rds.modifyDBCluster({ DBClusterIdentifier: 'demo', ...group, ApplyImmediately: true })
  }

  before(async () => {
    s3 = await S3Server.start()
    store = `s3://backups/store?endpoint=${await offer(fresh.machine, s3.endpoint)}&region=${S3_REGION}`
    const { accessKeyId, secretAccessKey } = S3_CREDENTIALS
    for (const { home } of region.hosts)
      Object.assign(home.environment, { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey })
    for (const { home } of region.others(fresh)) home.environment.BOREALIS_BACKUP_STORE = store
    for (const { home } of [fresh, region.host(5)]) Object.assign(home.environment, skewedClock(NEW_HOST_SKEW_MS))
    await first.up('--readers', '1')
    await createResources()
    await region.grow([region.host(2), region.host(3)])
    await first.borealis('cluster', 'create', 'shop', '--engine', 'mysql')
    for (const name of ['demo', 'shop']) ledgers.push(await backedUpCluster(first, name))
    for (const { ledger } of ledgers) ledger.runOn(first)
    await first.borealis('snapshot', 'create', 'demo', 'monday')
    const keyFile = join(fresh.home.root, 'saved-root.key')
    copyFileSync(homeAt(first.home.root).rootKey, keyFile)
    restore = ['region', 'restore', '--from', store, '--memory-mib', '256', '--key-file', keyFile]
  })
  after(() => s3?.[Symbol.asyncDispose]())

  it('is not restored while it runs, nor with its recovery key', async () => {
    const recoveryKey = join(fresh.home.root, 'recovery.key')
    writeFileSync(recoveryKey, await first.borealis('snapshot', 'key'))
    await assert.rejects(fresh.borealis(...restore.slice(0, -1), recoveryKey), /has a recovery key, but .* root key/)
    await assert.rejects(fresh.borealis(...restore), /region local-1 is still running/)
    assert.equal(existsSync(homeAt(fresh.home.root).control), false)
    const metrics = await (await fetch(`${(await apiOf(first)).endpoint}/metrics`)).text()
    assert.ok(Number(/^borealis_backup_records_age_seconds (\S+)$/m.exec(metrics)?.[1]) < 60, metrics)
  })

  it('comes back on a new host, also if that crashes during the restore', async () => {
    const secrets = new SecretsManager(await apiOf(first))
    await eventually('the secret', () => secrets.createSecret({ Name: 'late', SecretString: 'just in time' }))
    await Promise.all(ledgers.map((each) => each.untilBackedUp(first, MANAGER_SKEW_MS)))
    const layout = layoutOf(await first.home.status())
    const authority = readFileSync(authorityFile(first), 'utf8')
    const lostMs = Date.now()
    await Promise.all(region.others(fresh, region.host(5)).map(({ machine }) => machine.powerOff()))
    const stopped = Promise.all(ledgers.map((each) => each.ledger.stop()))

    let failure: unknown
    const interrupted = fresh.borealis(...restore).catch((error: unknown) => (failure = error))
    const isRestoring = async () => failure ?? (await fresh.home.status().catch(() => undefined))?.state === 'running'
    await until('the region starts', isRestoring, SETTLE_MS_MAX)
    assert.ifError(failure)
    await fresh.machine.kill()
    await Promise.all([interrupted, stopped])
    const output = await fresh.borealis(...restore)
    console.log(`${output}\nrestored ${Date.now() - lostMs} ms after the loss`)
    assert.match(output, /^continuing the restore that was interrupted/)

    const status = await fresh.home.status()
    assert.ok(status.instances.every(({ role, state }) => role === 'reader' || state === 'available'))
    // A reader restarts when the download is complete, which the command does not wait for.
    await eventually('the same layout', async () => assert.deepEqual(layoutOf(await fresh.home.status()), layout))
    assert.equal(status.backupStore, store)
    assert.equal(readFileSync(authorityFile(fresh), 'utf8'), authority)
    for (const ledger of ledgers) assert.ok(lostMs - (await ledger.check(fresh, output, MANAGER_SKEW_MS)) < RPO_MS_MAX)
    await assert.rejects(fresh.borealis(...restore), /has a region already/)
  })

  it('has its users, secrets, keys, parameters and snapshots', async () => {
    const api = { ...(await apiOf(fresh)), credentials: user }
    assert.equal((await new SecretsManager(api).getSecretValue({ SecretId: 'late' })).SecretString, 'just in time')
    const { Plaintext = new Uint8Array() } = await new KMS(api).decrypt({ CiphertextBlob: ciphertext })
    assert.equal(Buffer.from(Plaintext).toString(), 'card number')
    const workMem = `SELECT setting::int AS id FROM pg_settings WHERE name = 'work_mem'`
    assert.deepEqual(await ledgers[0]?.sessions.query(fresh, workMem), [7777])
    await fresh.borealis('snapshot', 'restore', 'monday', 'older')
    assert.equal(await fresh.borealis('psql', 'older', '-XAtqc', 'SELECT count(*) > 0 FROM hosts.ledger'), 't')
  })

  it('accepts writes, and continues its backups', async () => {
    for (const { ledger } of ledgers) ledger.runOn(fresh)
    await Promise.all(ledgers.map((each) => each.untilBackedUp(fresh, NEW_HOST_SKEW_MS)))
    assert.equal((await fresh.home.status()).snapshotsProblem, null)
  })

  it('admits a new host, which resolves the old names', async () => {
    const joining = region.host(5)
    await Promise.all(ledgers.map((each) => each.ledger.stop()))
    fresh.home.environment.BOREALIS_BACKUP_STORE = store
    await joining.join(await fresh.borealis('host', 'invite', '--address', fresh.machine.address))
    for (const { sessions } of ledgers)
      assert.deepEqual(await eventually('a query', () => sessions.query(joining, 'SELECT 1 AS id')), [1])
    assert.deepEqual(
      (await fresh.home.status()).machines.map(({ name }) => name),
      ['host-1', 'host-2'],
    )
  })
})

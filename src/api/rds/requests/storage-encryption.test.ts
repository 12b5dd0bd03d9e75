import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import * as kms from '@aws-sdk/client-kms'
import {
  CopyDBClusterSnapshotCommand,
  CreateDBClusterCommand,
  CreateDBClusterSnapshotCommand,
  CreateDBInstanceCommand,
  type DBCluster,
  type DBClusterSnapshot,
  DescribeDBClusterSnapshotsCommand,
  DescribeDBClustersCommand,
  RestoreDBClusterFromSnapshotCommand,
  RestoreDBClusterToPointInTimeCommand,
} from '@aws-sdk/client-rds'
import { startApi, suiteApi } from '../../../../test/support/api/api-server.ts'
import { until } from '../../../../test/support/harness/waiting.ts'

const Engine = 'aurora-postgresql'
const PLAIN = { StorageEncrypted: false, StorageEncryptionType: 'none' }
const REFUSED = { name: 'InvalidParameterCombination' }

const encryptionOf = ({ StorageEncrypted, StorageEncryptionType, KmsKeyId }: DBCluster | DBClusterSnapshot = {}) => ({
  StorageEncrypted,
  StorageEncryptionType,
  ...(KmsKeyId === undefined ? {} : { KmsKeyId }),
})

describe('encryption of storage', () => {
  const api = suiteApi()
  let client: kms.KMSClient
  let own = ''
  let other = ''
  const newKey = async () => (await client.send(new kms.CreateKeyCommand({}))).KeyMetadata?.Arn ?? ''
  const encryptedWith = (KmsKeyId: string) => ({ StorageEncrypted: true, StorageEncryptionType: 'sse-kms', KmsKeyId })

  const untilAvailable = async (name: string, cluster?: DBCluster) => {
    const input = { DBClusterIdentifier: name }
    await until('available', async () => {
      const { DBClusters } = await api.client.send(new DescribeDBClustersCommand(input))
      return DBClusters?.[0]?.Status === 'available'
    })
    return encryptionOf(cluster)
  }
  const create = async (name: string, more = {}) => {
    const input = { DBClusterIdentifier: name, Engine, MasterUsername: 'app', MasterUserPassword: 'correct-horse' }
    const { DBCluster } = await api.client.send(new CreateDBClusterCommand({ ...input, ...more }))
    return untilAvailable(name, DBCluster)
  }
  const addWriter = (cluster: string) => {
    api.fake.createInstance(cluster, `${cluster}-writer`)
    return api.fake.settled()
  }
  const clone = async (source: string, name: string, more = {}) => {
    const input = { SourceDBClusterIdentifier: source, DBClusterIdentifier: name, UseLatestRestorableTime: true }
    const { DBCluster } = await api.client.send(new RestoreDBClusterToPointInTimeCommand({ ...input, ...more }))
    return untilAvailable(name, DBCluster)
  }
  const snapshot = async (cluster: string, name: string) => {
    const input = { DBClusterIdentifier: cluster, DBClusterSnapshotIdentifier: name }
    await api.client.send(new CreateDBClusterSnapshotCommand(input))
    return untilStored(name)
  }
  const untilStored = async (name: string) => {
    let found: DBClusterSnapshot | undefined
    await until('stored', async () => {
      const input = { DBClusterSnapshotIdentifier: name }
      found = (await api.client.send(new DescribeDBClusterSnapshotsCommand(input))).DBClusterSnapshots?.[0]
      return found?.Status === 'available'
    })
    return encryptionOf(found)
  }
  const copy = async (source: string, name: string, more = {}) => {
    const input = { SourceDBClusterSnapshotIdentifier: source, TargetDBClusterSnapshotIdentifier: name }
    await api.client.send(new CopyDBClusterSnapshotCommand({ ...input, ...more }))
    return untilStored(name)
  }
  const restore = async (source: string, name: string, more = {}) => {
    const input = { DBClusterIdentifier: name, SnapshotIdentifier: source, Engine }
    const { DBCluster } = await api.client.send(new RestoreDBClusterFromSnapshotCommand({ ...input, ...more }))
    return untilAvailable(name, DBCluster)
  }

  before(async () => {
    const { endpoint, region, credentials } = api
    client = new kms.KMSClient({ endpoint, region, credentials, maxAttempts: 1 })
    own = await newKey()
    other = await newKey()
    await create('plain', { StorageEncrypted: false })
    await create('secret', { KmsKeyId: own })
    for (const name of ['plain', 'secret']) await addWriter(name)
  })
  after(() => client.destroy())

  it('uses the given key, or the default key', async () => {
    const { KmsKeyId = '', ...rest } = await create('defaults', { StorageEncrypted: true })
    assert.deepEqual(rest, { StorageEncrypted: true, StorageEncryptionType: 'sse-kms' })
    const { Aliases } = await client.send(new kms.ListAliasesCommand({}))
    assert.equal(Aliases?.find(({ AliasName }) => AliasName === 'alias/aws/rds')?.TargetKeyId, KmsKeyId.split('/')[1])
    assert.deepEqual(await create('named', { StorageEncrypted: true, KmsKeyId: own }), encryptedWith(own))
    assert.deepEqual(await create('open', { StorageEncrypted: false }), PLAIN)
  })

  it('can be repeated for instances, but only as their cluster has it', async () => {
    const add = (of: string, more: object) => {
      const input = {
        DBInstanceIdentifier: `${of}-1`,
        DBClusterIdentifier: of,
        DBInstanceClass: 'db.t4g.micro',
        Engine,
      }
      return api.client.send(new CreateDBInstanceCommand({ ...input, ...more }))
    }
    await assert.rejects(add('plain', { StorageEncrypted: true }), REFUSED)
    await assert.rejects(add('secret', { KmsKeyId: other }), REFUSED)
    const { DBInstance } = await add('secret', { StorageEncrypted: true, KmsKeyId: own })
    assert.equal(DBInstance?.KmsKeyId, own)
  })

  it('is inherited by clones, which can have another key', async () => {
    assert.deepEqual(await clone('secret', 'secret-clone'), encryptedWith(own))
    assert.deepEqual(await clone('secret', 'other-clone', { KmsKeyId: other }), encryptedWith(other))
    assert.deepEqual(await clone('plain', 'plain-clone'), PLAIN)
    await assert.rejects(clone('plain', 'new-clone', { KmsKeyId: own }), REFUSED)
    const [source, copied] = ['secret', 'other-clone'].map((name) => api.plane.cluster(name)?.storageKey)
    assert.equal(copied?.id, source?.id)
    assert.notEqual(copied?.encrypted, source?.encrypted)
  })

  it('follows a snapshot, unless the restored cluster gets a key', async () => {
    assert.deepEqual(await snapshot('secret', 'secret-noon'), encryptedWith(own))
    assert.deepEqual(await snapshot('plain', 'plain-noon'), PLAIN)
    assert.deepEqual(await restore('secret-noon', 'secret-again'), encryptedWith(own))
    assert.deepEqual(await restore('secret-noon', 'other-again', { KmsKeyId: other }), encryptedWith(other))
    assert.deepEqual(await restore('plain-noon', 'plain-again'), PLAIN)
    assert.deepEqual(await restore('plain-noon', 'plain-encrypted', { KmsKeyId: own }), encryptedWith(own))
    assert.deepEqual(await restore('secret-noon', 'secret-anew', { KmsKeyId: own }), encryptedWith(own))
    const [source, again, anew] = ['secret', 'secret-again', 'secret-anew'].map(
      (name) => api.plane.cluster(name)?.storageKey?.id,
    )
    assert.equal(again, source)
    assert.notEqual(anew, source)
    assert.deepEqual(await copy('secret-noon', 'secret-copy', { KmsKeyId: other }), encryptedWith(other))
    assert.deepEqual(await copy('secret-noon', 'same-copy'), encryptedWith(own))
    await assert.rejects(copy('plain-noon', 'plain-copy', { KmsKeyId: own }), REFUSED)
  })

  it('needs a key that can be used', async () => {
    const refused = { name: 'KMSKeyNotAccessibleFault' }
    const KeyId = await newKey()
    await create('doomed', { KmsKeyId: KeyId })
    await addWriter('doomed')
    await client.send(new kms.DisableKeyCommand({ KeyId }))
    await assert.rejects(create('late', { KmsKeyId: KeyId }), refused)
    await assert.rejects(clone('doomed', 'late', { KmsKeyId: own }), refused)
    assert.equal(api.plane.cluster('late'), undefined)
  })

  it('is refused in a region without volumes', async () => {
    await using folders = await startApi({ control: { databases: api.fake.home.databases } })
    const input = { DBClusterIdentifier: 'folder', Engine, MasterUsername: 'app', MasterUserPassword: 'correct-horse' }
    const send = (more = {}) => folders.client.send(new CreateDBClusterCommand({ ...input, ...more }))
    await assert.rejects(send({ StorageEncrypted: true }), { ...REFUSED, message: /ordinary directories/ })
    assert.deepEqual(encryptionOf((await send()).DBCluster), PLAIN)
  })
})

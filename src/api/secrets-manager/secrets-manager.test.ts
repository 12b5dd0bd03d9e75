import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import * as sm from '@aws-sdk/client-secrets-manager'
import { suiteApi } from '../../../test/support/api/api-server.ts'

const token = (letter: string): string => letter.repeat(32)

describe('Secrets Manager, with AWS’s client', () => {
  const api = suiteApi()
  let client: sm.SecretsManagerClient
  const read = (SecretId: string, more: Partial<sm.GetSecretValueRequest> = {}) =>
    client.send(new sm.GetSecretValueCommand({ SecretId, ...more }))

  before(() => {
    const { endpoint, region, credentials } = api
    client = new sm.SecretsManagerClient({ endpoint, region, credentials, maxAttempts: 1 })
  })
  after(() => client.destroy())

  it('creates secrets with text or bytes, which are found by name and ARN', async () => {
    const { ARN = '', VersionId } = await client.send(
      new sm.CreateSecretCommand({ Name: 'app/text', SecretString: 'über', Tags: [{ Key: 'a', Value: 'b' }] }),
    )
    assert.match(ARN, /^arn:aws:secretsmanager:local-1:\d{12}:secret:app\/text-[A-Za-z0-9]{6}$/)
    for (const id of ['app/text', ARN, ARN.slice(0, -7)]) {
      const found = await read(id)
      assert.deepEqual([found.SecretString, found.VersionId, found.VersionStages], ['über', VersionId, ['AWSCURRENT']])
    }
    await client.send(new sm.CreateSecretCommand({ Name: 'bytes', SecretBinary: Buffer.of(0, 255) }))
    assert.deepEqual([...((await read('bytes')).SecretBinary ?? [])], [0, 255])
    await assert.rejects(client.send(new sm.CreateSecretCommand({ Name: 'bytes' })), sm.ResourceExistsException)
  })

  it('keeps the previous version', async () => {
    const secret = { SecretId: 'versions' }
    await client.send(
      new sm.CreateSecretCommand({ Name: 'versions', SecretString: 'one', ClientRequestToken: token('1') }),
    )
    const put = new sm.PutSecretValueCommand({ ...secret, SecretString: 'two', ClientRequestToken: token('2') })
    await client.send(put)
    await client.send(put)
    const pending = { ...secret, SecretString: 'three', ClientRequestToken: token('3'), VersionStages: ['AWSPENDING'] }
    await client.send(new sm.PutSecretValueCommand(pending))
    assert.equal((await read('versions')).SecretString, 'two')
    assert.equal((await read('versions', { VersionStage: 'AWSPREVIOUS' })).SecretString, 'one')
    assert.equal((await read('versions', { VersionStage: 'AWSPENDING' })).SecretString, 'three')
    const { VersionIdsToStages } = await client.send(new sm.DescribeSecretCommand(secret))
    assert.deepEqual(VersionIdsToStages, {
      [token('1')]: ['AWSPREVIOUS'],
      [token('2')]: ['AWSCURRENT'],
      [token('3')]: ['AWSPENDING'],
    })
    await client.send(
      new sm.UpdateSecretVersionStageCommand({
        ...secret,
        VersionStage: 'AWSCURRENT',
        RemoveFromVersionId: token('2'),
        MoveToVersionId: token('1'),
      }),
    )
    assert.equal((await read('versions')).SecretString, 'one')
    assert.equal((await read('versions', { VersionStage: 'AWSPREVIOUS' })).SecretString, 'two')
    const other = new sm.PutSecretValueCommand({ ...secret, SecretString: 'x', ClientRequestToken: token('2') })
    await assert.rejects(client.send(other), sm.ResourceExistsException)
  })

  it('deletes secrets, which can be restored within the recovery window', async () => {
    const secret = { SecretId: 'short' }
    await client.send(new sm.CreateSecretCommand({ Name: 'short', SecretString: 'x' }))
    await client.send(new sm.DeleteSecretCommand({ ...secret, RecoveryWindowInDays: 7 }))
    await assert.rejects(read('short'), sm.InvalidRequestException)
    await assert.rejects(client.send(new sm.CreateSecretCommand({ Name: 'short' })), sm.InvalidRequestException)
    await client.send(new sm.RestoreSecretCommand(secret))
    assert.equal((await read('short')).SecretString, 'x')
    await client.send(new sm.DeleteSecretCommand({ ...secret, ForceDeleteWithoutRecovery: true }))
    await assert.rejects(read('short'), sm.ResourceNotFoundException)
    await client.send(new sm.CreateSecretCommand({ Name: 'short', SecretString: 'y' }))
  })

  it('lists secrets by filters, in pages', async () => {
    const names: (string | undefined)[] = []
    const pages = sm.paginateListSecrets({ client, pageSize: 1 }, { Filters: [{ Key: 'name', Values: ['app', 'b'] }] })
    for await (const { SecretList = [] } of pages) names.push(...SecretList.map(({ Name }) => Name))
    assert.deepEqual(names, ['bytes', 'app/text'])
    const { SecretValues, Errors } = await client.send(
      new sm.BatchGetSecretValueCommand({ SecretIdList: ['app/text', 'nothing'] }),
    )
    assert.deepEqual(
      [SecretValues?.map(({ SecretString }) => SecretString), Errors?.[0]?.ErrorCode],
      [['über'], 'ResourceNotFoundException'],
    )
  })

  it('cannot be read without the root key', async () => {
    const giveBack = api.fake.rootKey.remove()
    await assert.rejects(read('app/text'), sm.DecryptionFailure)
    await assert.rejects(
      client.send(new sm.CreateSecretCommand({ Name: 'z', SecretString: 'z' })),
      sm.EncryptionFailure,
    )
    giveBack()
    assert.equal((await read('app/text')).SecretString, 'über')
  })

  it('generates passwords', async () => {
    const { RandomPassword = '' } = await client.send(
      new sm.GetRandomPasswordCommand({ PasswordLength: 12, ExcludePunctuation: true, ExcludeCharacters: 'aA0' }),
    )
    assert.match(RandomPassword, /^(?=.*[a-z])(?=.*[A-Z])(?=.*\d)[b-zB-Z1-9]{12}$/)
  })

  it('rotates no secrets that need a Lambda function', async () => {
    await assert.rejects(client.send(new sm.RotateSecretCommand({ SecretId: 'app/text' })), sm.InvalidRequestException)
  })
})

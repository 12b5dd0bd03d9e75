import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import * as kms from '@aws-sdk/client-kms'
import { startApi, suiteApi } from '../../../test/support/api/api-server.ts'
import { RegionDataKeys } from '../../services/keys/data-keys.ts'

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString()
const HELLO = Buffer.from('hello')

describe('KMS, with AWS’s client', () => {
  const api = suiteApi()
  let client: kms.KMSClient
  let key = ''
  before(async () => {
    const { endpoint, region, credentials } = api
    client = new kms.KMSClient({ endpoint, region, credentials, maxAttempts: 1 })
    const { KeyMetadata } = await client.send(
      new kms.CreateKeyCommand({ Description: 'mine', Tags: [{ TagKey: 'team', TagValue: 'a' }] }),
    )
    key = KeyMetadata?.Arn ?? ''
  })
  after(() => client.destroy())

  it('describes keys by id, ARN and alias', async () => {
    await client.send(new kms.CreateAliasCommand({ AliasName: 'alias/mine', TargetKeyId: key }))
    const id = key.split('/')[1]
    for (const KeyId of [key, id, 'alias/mine', key.replace(/key\/.*/, 'alias/mine')]) {
      const { KeyMetadata: found } = await client.send(new kms.DescribeKeyCommand({ KeyId }))
      assert.deepEqual([found?.KeyId, found?.Description, found?.KeyState], [id, 'mine', 'Enabled'])
      assert.ok((found?.CreationDate?.getTime() ?? 0) > Date.now() - 60_000)
    }
    const { Tags } = await client.send(new kms.ListResourceTagsCommand({ KeyId: key }))
    assert.deepEqual(Tags, [{ TagKey: 'team', TagValue: 'a' }])
  })

  it('encrypts and decrypts with an authenticated context', async () => {
    const EncryptionContext = { cluster: 'demo' }
    const { CiphertextBlob } = await client.send(
      new kms.EncryptCommand({ KeyId: key, Plaintext: HELLO, EncryptionContext }),
    )
    const { Plaintext, KeyId } = await client.send(new kms.DecryptCommand({ CiphertextBlob, EncryptionContext }))
    assert.deepEqual([text(Plaintext), KeyId], ['hello', key])
    await assert.rejects(client.send(new kms.DecryptCommand({ CiphertextBlob })), kms.InvalidCiphertextException)
    const { KeyMetadata } = await client.send(new kms.CreateKeyCommand({}))
    const other = KeyMetadata?.KeyId
    const wrongKey = new kms.DecryptCommand({ CiphertextBlob, EncryptionContext, KeyId: other })
    await assert.rejects(client.send(wrongKey), kms.IncorrectKeyException)
    const moved = await client.send(
      new kms.ReEncryptCommand({
        CiphertextBlob,
        SourceEncryptionContext: EncryptionContext,
        DestinationKeyId: other,
      }),
    )
    const again = await client.send(new kms.DecryptCommand({ CiphertextBlob: moved.CiphertextBlob, KeyId: other }))
    assert.equal(text(again.Plaintext), 'hello')
  })

  it('creates data keys', async () => {
    const made = await client.send(new kms.GenerateDataKeyCommand({ KeyId: key, KeySpec: 'AES_256' }))
    assert.equal(made.Plaintext?.length, 32)
    const { Plaintext } = await client.send(new kms.DecryptCommand({ CiphertextBlob: made.CiphertextBlob }))
    assert.deepEqual(Plaintext, made.Plaintext)
    const hidden = await client.send(new kms.GenerateDataKeyWithoutPlaintextCommand({ KeyId: key, NumberOfBytes: 64 }))
    assert.deepEqual(Object.keys(hidden).sort(), ['$metadata', 'CiphertextBlob', 'KeyId'])
    await assert.rejects(client.send(new kms.GenerateDataKeyCommand({ KeyId: key })), {
      name: 'ValidationException',
      message: 'Please specify either number of bytes or key spec.',
    })
    const dryRun = new kms.GenerateDataKeyCommand({ KeyId: key, KeySpec: 'AES_128', DryRun: true })
    await assert.rejects(client.send(dryRun), kms.DryRunOperationException)
  })

  it('disables keys, and deletes them after a waiting period, which can be cancelled', async () => {
    const { KeyMetadata } = await client.send(new kms.CreateKeyCommand({}))
    const KeyId = KeyMetadata?.KeyId
    const encrypt = new kms.EncryptCommand({ KeyId, Plaintext: HELLO })
    await client.send(new kms.DisableKeyCommand({ KeyId }))
    await assert.rejects(client.send(encrypt), kms.DisabledException)
    await client.send(new kms.EnableKeyCommand({ KeyId }))
    await client.send(encrypt)
    const { DeletionDate } = await client.send(new kms.ScheduleKeyDeletionCommand({ KeyId, PendingWindowInDays: 7 }))
    assert.ok(Math.abs((DeletionDate?.getTime() ?? 0) - Date.now() - 7 * 86_400_000) < 60_000)
    await assert.rejects(client.send(encrypt), kms.KMSInvalidStateException)
    await assert.rejects(client.send(new kms.EnableKeyCommand({ KeyId })), kms.KMSInvalidStateException)
    await client.send(new kms.CancelKeyDeletionCommand({ KeyId }))
    await assert.rejects(client.send(encrypt), kms.DisabledException)
  })

  it('rotates keys', async () => {
    const { CiphertextBlob } = await client.send(new kms.EncryptCommand({ KeyId: key, Plaintext: HELLO }))
    await client.send(new kms.EnableKeyRotationCommand({ KeyId: key, RotationPeriodInDays: 100 }))
    await client.send(new kms.RotateKeyOnDemandCommand({ KeyId: key }))
    const status = await client.send(new kms.GetKeyRotationStatusCommand({ KeyId: key }))
    assert.deepEqual([status.KeyRotationEnabled, status.RotationPeriodInDays], [true, 100])
    const { Rotations } = await client.send(new kms.ListKeyRotationsCommand({ KeyId: key }))
    assert.deepEqual(
      Rotations?.map(({ RotationType }) => RotationType),
      ['ON_DEMAND'],
    )
    assert.equal(text((await client.send(new kms.DecryptCommand({ CiphertextBlob }))).Plaintext), 'hello')
  })

  it('lists keys and aliases in pages', async () => {
    const ids: (string | undefined)[] = []
    for await (const { Keys = [] } of kms.paginateListKeys({ client, pageSize: 2 }, {}))
      ids.push(...Keys.map(({ KeyId }) => KeyId))
    assert.ok(ids.length >= 3)
    assert.deepEqual(ids, [...new Set(ids)].sort())
    const { KeyMetadata } = await client.send(new kms.DescribeKeyCommand({ KeyId: 'alias/aws/rds' }))
    assert.equal(KeyMetadata?.KeyManager, 'AWS')
    const { Aliases } = await client.send(new kms.ListAliasesCommand({ KeyId: KeyMetadata?.KeyId }))
    assert.equal(Aliases?.[0]?.AliasName, 'alias/aws/rds')
    const use = new kms.EncryptCommand({ KeyId: 'alias/aws/rds', Plaintext: HELLO })
    await assert.rejects(client.send(use), { name: 'AccessDeniedException' })
  })

  it('has grants', async () => {
    const grant = new kms.CreateGrantCommand({
      KeyId: key,
      Name: 'g',
      GranteePrincipal: `arn:aws:iam::${api.plane.account}:root`,
      Operations: ['Decrypt'],
    })
    const { GrantId, GrantToken } = await client.send(grant)
    assert.equal((await client.send(grant)).GrantId, GrantId)
    const { Grants } = await client.send(new kms.ListGrantsCommand({ KeyId: key }))
    assert.deepEqual(Grants?.[0]?.Operations, ['Decrypt'])
    await client.send(new kms.RetireGrantCommand({ GrantToken }))
    await assert.rejects(client.send(new kms.RevokeGrantCommand({ KeyId: key, GrantId })), kms.NotFoundException)
  })

  it('reports errors as AWS does', async () => {
    const unknown = new kms.DescribeKeyCommand({ KeyId: 'nothing' })
    await assert.rejects(client.send(unknown), (error: kms.NotFoundException) => {
      assert.ok(error instanceof kms.NotFoundException)
      assert.match(error.message, /^Key 'arn:aws:kms:local-1:\d{12}:key\/nothing' does not exist$/)
      return error.$metadata.httpStatusCode === 400
    })
    await assert.rejects(client.send(new kms.CreateKeyCommand({ KeySpec: 'RSA_2048' })), {
      name: 'UnsupportedOperationException',
    })
    await assert.rejects(
      client.send(new kms.SignCommand({ KeyId: key, Message: HELLO, SigningAlgorithm: 'ECDSA_SHA_256' })),
      {
        name: 'UnsupportedOperationException',
      },
    )
    const { endpoint, region } = api
    const credentials = { ...api.credentials, secretAccessKey: 'x' }
    const wrong = new kms.KMSClient({ endpoint, region, credentials, maxAttempts: 1 })
    await assert.rejects(wrong.send(unknown), { name: 'InvalidSignatureException' })
    wrong.destroy()
  })

  it('answers that the root key is missing, and other services continue', async () => {
    const giveBack = api.fake.rootKey.remove()
    const encrypt = new kms.EncryptCommand({ KeyId: key, Plaintext: HELLO })
    await assert.rejects(client.send(encrypt), kms.KeyUnavailableException)
    await client.send(new kms.DescribeKeyCommand({ KeyId: key }))
    giveBack()
    await client.send(encrypt)
  })

  it('provides another region with data keys', async () => {
    await using other = await startApi()
    const { accessKeyId, secretAccessKey } = api.credentials
    const dataKeys = new RegionDataKeys(other.plane.security.keys, {
      external: key,
      env: {
        AWS_ACCESS_KEY_ID: accessKeyId,
        AWS_SECRET_ACCESS_KEY: secretAccessKey,
        AWS_ENDPOINT_URL_KMS: api.endpoint,
      },
    })
    const context = { cluster: 'demo' }
    const made = await dataKeys.generate(null, 'rds', context)
    assert.equal(made.key, key)
    assert.deepEqual(await dataKeys.decrypt(made, context), made.plaintext)
    await assert.rejects(dataKeys.decrypt(made, {}), { code: 'InvalidCiphertextException' })
    const again = await dataKeys.encrypt(null, 'rds', made.plaintext, context)
    assert.deepEqual(await dataKeys.decrypt(again, context), made.plaintext)
    await dataKeys.check(again, context)
    await client.send(new kms.DisableKeyCommand({ KeyId: key }))
    await assert.rejects(dataKeys.check(again, context), { code: 'DisabledException' })
    await client.send(new kms.EnableKeyCommand({ KeyId: key }))
    const giveBack = api.fake.rootKey.remove()
    await assert.rejects(dataKeys.decrypt(made, context), { code: 'KeyUnavailableException' })
    giveBack()
    // Keys of its own region stay there.
    const own = await dataKeys.generate('alias/aws/rds', 'rds', context)
    assert.match(own.key, new RegExp(`:${other.plane.account}:key/`))
    assert.deepEqual(await dataKeys.decrypt(own, context), own.plaintext)
  })
})

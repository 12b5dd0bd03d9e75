/** The rights that callers need to a key which another service uses for them. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { KMS } from '@aws-sdk/client-kms'
import { SecretsManager } from '@aws-sdk/client-secrets-manager'
import { SNS } from '@aws-sdk/client-sns'
import { signingOf, userWithPolicy } from '../../../test/support/api/account-fixture.ts'
import { suiteApi } from '../../../test/support/api/api-server.ts'

const ALL = { Effect: 'Allow', Action: '*', Resource: '*' }

describe("a denial by a service's encryption context", () => {
  const api = suiteApi({ writesData: false, hasBackupStore: false })
  const newKey = async (): Promise<string> => (await new KMS(signingOf(api)).createKey({})).KeyMetadata?.Arn ?? ''
  const deniedBy = (user: string, pair: string) =>
    userWithPolicy(api, user, [
      ALL,
      { ...ALL, Effect: 'Deny', Condition: { StringLike: { [`kms:EncryptionContext:${pair}`]: '*:closed*' } } },
    ])

  it('applies to secrets', async () => {
    const [root, KmsKeyId] = [new SecretsManager(signingOf(api)), await newKey()]
    const user = new SecretsManager(await deniedBy('reader', 'SecretARN'))
    for (const Name of ['open', 'closed']) await root.createSecret({ Name, KmsKeyId, SecretString: 'x' })
    await user.getSecretValue({ SecretId: 'open' })
    await assert.rejects(user.getSecretValue({ SecretId: 'closed' }), /kms:Decrypt.*explicit deny/)
    await assert.rejects(user.putSecretValue({ SecretId: 'closed', SecretString: 'y' }), /explicit deny/)
  })

  it('applies to a key in another KMS', async () => {
    const user = new SecretsManager(await deniedBy('outsider', 'SecretARN'))
    const KmsKeyId = 'arn:aws:kms:local-9:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab'
    await assert.rejects(user.createSecret({ Name: 'closed-too', KmsKeyId, SecretString: 'x' }), /explicit deny/)
  })

  it('applies to topics', async () => {
    const user = new SNS(await deniedBy('publisher', 'aws:sns:topicArn'))
    const Attributes = { KmsMasterKeyId: await newKey() }
    await user.createTopic({ Name: 'open', Attributes })
    await assert.rejects(user.createTopic({ Name: 'closed', Attributes }), /explicit deny/)
    const { TopicArn } = await new SNS(signingOf(api)).createTopic({ Name: 'closed', Attributes })
    await assert.rejects(user.publish({ TopicArn, Message: 'x' }), /explicit deny/)
  })
})

import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { CloudWatchLogs } from '@aws-sdk/client-cloudwatch-logs'
import { KMS } from '@aws-sdk/client-kms'
import { signingOf, userWithPolicy } from '../../../test/support/api/account-fixture.ts'
import { suiteApi } from '../../../test/support/api/api-server.ts'
import { deleteKey } from '../../services/keys/key-records.ts'
import { logReplica } from '../../services/logs/log-copies.ts'
import { deleteExpiredEvents } from '../../services/logs/log-expiry.ts'
import { LogExports } from '../../services/logs/log-exports.ts'
import { readEvents } from '../../services/logs/log-reading.ts'
import { LogStore } from '../../services/logs/log-store.ts'
import { readFeed } from '../../system/files/change-feed.ts'

describe('log groups with a KMS key', () => {
  const api = suiteApi({ writesData: false })
  let logs: CloudWatchLogs
  let kms: KMS
  before(() => {
    logs = new CloudWatchLogs({ ...signingOf(api), maxAttempts: 1 })
    kms = new KMS(signingOf(api))
  })
  const newKey = async (): Promise<string> => (await kms.createKey({})).KeyMetadata?.Arn ?? ''
  const append = (group: string, timeMs: number, message: string, store = api.plane.logGroups) =>
    store.append(group, 'stream', [{ timeMs, message }], timeMs)
  const messages = async (logGroupName: string, more = {}) =>
    (await logs.filterLogEvents({ logGroupName, ...more })).events?.map(({ message }) => message)
  const described = async (name: string) => (await logs.describeLogGroups({ logGroupNamePrefix: name })).logGroups?.[0]
  const isStored = (text: string, store = api.plane.logGroups): boolean =>
    Buffer.from(store.database.serialize()).includes(text)

  it('store no plaintext, and are read and searched as usual', async () => {
    const [logGroupName, kmsKeyId] = ['app', await newKey()]
    await logs.createLogGroup({ logGroupName, kmsKeyId })
    await append(logGroupName, 1, 'card 4111 declined')
    await append(logGroupName, 2, 'card 5500 accepted ✓')
    assert.equal((await described(logGroupName))?.kmsKeyId, kmsKeyId)
    assert.equal(isStored('card'), false)
    assert.deepEqual(await messages(logGroupName, { filterPattern: 'accepted' }), ['card 5500 accepted ✓'])
    const { events = [] } = await logs.getLogEvents({ logGroupName, logStreamName: 'stream' })
    assert.deepEqual(
      events.map(({ message }) => message),
      ['card 4111 declined', 'card 5500 accepted ✓'],
    )
    await logs.putRetentionPolicy({ logGroupName, retentionInDays: 1 })
    await deleteExpiredEvents(api.plane.logGroups, Date.now())
    assert.equal((await described(logGroupName))?.storedBytes, 0)
  })

  it('are also encrypted by a manager that has none of their events', async () => {
    const { plane, security } = api.plane.accounts.of(undefined)
    const other = new LogStore(':memory:')
    other.useKeys({ database: plane.database, cache: security.dataKeyCache })
    await append('app', 3, 'card 3400', other)
    assert.deepEqual([other.group('app')?.name, isStored('card', other)], ['app', false])
    other.close()
  })

  it('are copied to other managers as ciphertext, which these decrypt once they are active', async () => {
    await append('app', 4, 'card 6011 declined')
    const other = new LogStore(':memory:')
    const page = readFeed(api.plane.logGroups.database, { after: 0, seen: {} })
    logReplica(other).addCopies(page)
    assert.deepEqual([JSON.stringify(page).includes('card'), isStored('card', other)], [false, false])
    const { plane, security } = api.plane.accounts.of(undefined)
    other.useKeys({ database: plane.database, cache: security.dataKeyCache })
    const events = [...readEvents(other, { of: { group: other.group('app')! }, fromMs: 0, toMs: 9 })]
    assert.deepEqual(
      (await other.decrypt(events)).map(({ message }) => message),
      ['card 6011 declined'],
    )
    other.close()
  })

  it('keep each event under the key that it was written with', async () => {
    const [logGroupName, first, second] = ['mixed', await newKey(), await newKey()]
    await logs.createLogGroup({ logGroupName })
    await append(logGroupName, 1, 'before any key')
    await logs.associateKmsKey({ logGroupName, kmsKeyId: first })
    await append(logGroupName, 2, 'under the first')
    await logs.associateKmsKey({ logGroupName, kmsKeyId: second })
    await append(logGroupName, 3, 'under the second')
    await logs.disassociateKmsKey({ logGroupName })
    await append(logGroupName, 4, 'after all keys')
    assert.deepEqual([isStored('before any'), isStored('under the'), isStored('after all')], [true, false, true])
    assert.equal((await messages(logGroupName))?.length, 4)
    deleteKey(api.plane.security.keys.database, first.split('/')[1] ?? '')
    await assert.rejects(messages(logGroupName), { name: 'AccessDeniedException', message: /does not exist/ })
    assert.deepEqual(await messages(logGroupName, { startTime: 3 }), ['under the second', 'after all keys'])
    await logs.deleteLogGroup({ logGroupName })
  })

  it('are neither read nor written while the key is disabled, and their export catches up', async () => {
    const [logGroupName, KeyId] = ['/aws/rds/cluster/shop/instance', await newKey()]
    await logs.createLogGroup({ logGroupName, kmsKeyId: KeyId })
    await append(logGroupName, 1, 'first')
    await kms.disableKey({ KeyId })
    await assert.rejects(messages(logGroupName), { name: 'AccessDeniedException', message: /is disabled/ })
    const { store, hosts } = api.fake
    api.fake.createCluster('shop')
    await api.fake.settled()
    api.plane.modifyCluster('shop', { logExports: ['instance'] }, true)
    const errors: string[] = []
    const exports = new LogExports({
      store,
      hosts,
      logsOf: () => api.plane.logGroups,
      logError: (_, error) => errors.push(`${error}`),
    })
    await exports.run(() => false)
    await exports.run(() => false)
    assert.match(errors.join('\n'), /^[^\n]* is disabled\.$/)
    await kms.enableKey({ KeyId })
    assert.deepEqual(await messages(logGroupName), ['first'])
    await exports.run(() => false)
    assert.match((await messages(logGroupName))?.[1] ?? '', /RDS-EVENT/)
    assert.equal(isStored('RDS-EVENT'), false)
  })

  it('need a usable key, and the right to it', async () => {
    const [logGroupName, kmsKeyId] = ['refused', await newKey()]
    const user = new CloudWatchLogs(
      await userWithPolicy(api, 'dev', [{ Effect: 'Allow', Action: 'logs:*', Resource: '*' }]),
    )
    await assert.rejects(user.createLogGroup({ logGroupName, kmsKeyId }), /kms:DescribeKey/)
    await kms.disableKey({ KeyId: kmsKeyId })
    await assert.rejects(logs.createLogGroup({ logGroupName, kmsKeyId }), {
      name: 'InvalidParameterException',
      message: /disabled/,
    })
    assert.equal(await described(logGroupName), undefined)
  })

  const allow = (...Action: string[]) => ({ Effect: 'Allow', Action, Resource: '*' })
  const forGroup = (name: string) => ({
    ArnLike: { 'kms:EncryptionContext:aws:logs:arn': `arn:aws:logs:*:*:log-group:${name}` },
  })
  const userWith = async (name: string, ...statements: object[]) =>
    new CloudWatchLogs(await userWithPolicy(api, name, [allow('logs:*', 'kms:DescribeKey'), ...statements]))

  it('get a key only if its policy admits the service, or the caller may encrypt with it', async () => {
    const [user, kmsKeyId] = [await userWith('describer'), await newKey()]
    await assert.rejects(user.createLogGroup({ logGroupName: 'admitted', kmsKeyId }), /kms:GenerateDataKey/)
    await assert.rejects(user.associateKmsKey({ logGroupName: 'app', kmsKeyId }), /logs.local-1.amazonaws.com/)
    await (await userWith('encrypter', allow('kms:GenerateDataKey'))).createLogGroup({ logGroupName: 'own', kmsKeyId })
    const service = { ...allow('kms:GenerateDataKey*'), Principal: { Service: 'logs.local-1.amazonaws.com' } }
    const Statement = [
      { ...allow('kms:*'), Principal: { AWS: api.plane.account } },
      { ...service, Condition: forGroup('admitted') },
    ]
    await kms.putKeyPolicy({ KeyId: kmsKeyId, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) })
    await user.createLogGroup({ logGroupName: 'admitted', kmsKeyId })
    await assert.rejects(user.createLogGroup({ logGroupName: 'other', kmsKeyId }), /kms:GenerateDataKey/)
  })

  it('are read only by callers that may decrypt, also after the key was disassociated', async () => {
    const logGroupName = 'private'
    await logs.createLogGroup({ logGroupName, kmsKeyId: await newKey() })
    await append(logGroupName, 1, 'card 4111')
    await logs.disassociateKmsKey({ logGroupName })
    const stranger = await userWith('stranger', { ...allow('kms:Decrypt'), Condition: forGroup('other') })
    await assert.rejects(stranger.filterLogEvents({ logGroupName, filterPattern: 'absent' }), /kms:Decrypt/)
    await assert.rejects(stranger.getLogEvents({ logGroupName, logStreamName: 'stream' }), /kms:Decrypt/)
    const reader = await userWith('reader', { ...allow('kms:Decrypt'), Condition: forGroup(logGroupName) })
    assert.equal((await reader.filterLogEvents({ logGroupName })).events?.[0]?.message, 'card 4111')
  })
})

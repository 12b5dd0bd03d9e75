import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CreateDBClusterCommand, DeleteDBClusterCommand, DescribeDBClustersCommand } from '@aws-sdk/client-rds'
import { GetSecretValueCommand, PutSecretValueCommand, SecretsManagerClient } from '@aws-sdk/client-secrets-manager'
import { suiteApi } from '../../../test/support/api/api-server.ts'

const PASSWORD = 'correct-horse-battery'
const CLUSTER = {
  DBClusterIdentifier: 'demo',
  Engine: 'aurora-postgresql',
  MasterUsername: 'clara',
  Tags: [{ Key: 'stage', Value: 'test' }],
}

describe('the log of API calls', () => {
  const api = suiteApi()

  it('has who called what, without passwords', async () => {
    await api.client.send(new CreateDBClusterCommand({ ...CLUSTER, MasterUserPassword: PASSWORD }))
    const { eventTime, eventID, requestID, userAgent, ...call } = api.calls.at(-1) ?? {}
    const { accessKeyId } = api.credentials
    const arn = `arn:aws:iam::${api.plane.account}:root`
    assert.deepEqual(call, {
      eventVersion: '1.11',
      eventSource: 'rds.amazonaws.com',
      eventName: 'CreateDBCluster',
      userIdentity: { type: 'Root', principalId: api.plane.account, arn, accountId: api.plane.account, accessKeyId },
      awsRegion: 'local-1',
      sourceIPAddress: '127.0.0.1',
      requestParameters: {
        dBClusterIdentifier: 'demo',
        engine: 'aurora-postgresql',
        masterUsername: 'clara',
        masterUserPassword: '****',
        tags: [{ key: 'stage', value: 'test' }],
      },
      readOnly: false,
      eventType: 'AwsApiCall',
      managementEvent: true,
      recipientAccountId: api.plane.account,
      eventCategory: 'Management',
    })
    assert.ok(Date.now() - Date.parse(String(eventTime)) < 60_000)
    assert.match(String(userAgent), /aws-sdk-js/)
    assert.ok(eventID && requestID && eventID !== requestID)
  })

  it('has errors, and whether a call only reads', async () => {
    await api.client.send(new DescribeDBClustersCommand({}))
    assert.equal(api.calls.at(-1)?.readOnly, true)
    await assert.rejects(api.client.send(new DeleteDBClusterCommand({ DBClusterIdentifier: 'other' })))
    const { eventName, errorCode, errorMessage } = api.calls.at(-1) ?? {}
    assert.deepEqual(
      { eventName, errorCode, errorMessage },
      { eventName: 'DeleteDBCluster', errorCode: 'DBClusterNotFoundFault', errorMessage: 'DBCluster other not found.' },
    )
  })

  it('has the calls of services with other protocols', async () => {
    const secrets = new SecretsManagerClient({ ...api, maxAttempts: 1 })
    for (const command of [
      new PutSecretValueCommand({ SecretId: 'none', SecretString: PASSWORD }),
      new GetSecretValueCommand({ SecretId: 'none' }),
    ])
      await assert.rejects(secrets.send(command as GetSecretValueCommand))
    secrets.destroy()
    const [put, get] = api.calls.slice(-2)
    assert.deepEqual([put?.eventName, put?.eventSource], ['PutSecretValue', 'secretsmanager.amazonaws.com'])
    assert.match(JSON.stringify(put?.requestParameters), /"secretString":"\*{4}"/)
    assert.deepEqual([get?.eventName, get?.readOnly], ['GetSecretValue', true])
  })

  it('never has a password', () => {
    assert.ok(!JSON.stringify(api.calls).includes(PASSWORD))
  })
})

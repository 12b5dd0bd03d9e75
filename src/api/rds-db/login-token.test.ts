import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as iam from '@aws-sdk/client-iam'
import * as sts from '@aws-sdk/client-sts'
import { suiteApi } from '../../../test/support/api/api-server.ts'
import { type Credentials, loginToken } from '../../../test/support/api/login-token.ts'
import { refusalOfLogin } from './login-token.ts'

const HOST = 'shop.cluster-abc.local-1.rds.borealis.internal'
const CLUSTER = 'cluster-SHOP'

const tokenOf = (credentials: Credentials, user = 'app', region = 'local-1'): Promise<string> =>
  loginToken(credentials, HOST, user, region)

describe('a token of IAM for a database', () => {
  const api = suiteApi()

  const login = (
    token: string,
    { user = 'app', cluster = CLUSTER, minutes = 0, hosts = [HOST], isSession = false } = {},
  ) => refusalOfLogin(api.plane, { user, cluster, token, isSession }, new Set(hosts), Date.now() + minutes * 60_000)

  it('is accepted for 15 minutes, repeatedly', async () => {
    const token = await tokenOf(api.credentials)
    assert.equal(await login(token), undefined)
    assert.equal(await login(token, { minutes: 14 }), undefined)
    assert.match((await login(token, { minutes: 16 })) ?? '', /expired/i)
    assert.equal(await login(token, { minutes: 16, hosts: ['renamed'], isSession: true }), undefined)
  })

  it('is refused for another user, host or region, if it was changed, and if it is none', async () => {
    const token = await tokenOf(api.credentials)
    assert.match((await login(token, { user: 'admin' })) ?? '', /another user/)
    assert.match((await login(token, { hosts: ['other'] })) ?? '', /another host/)
    assert.match((await login(await tokenOf(api.credentials, 'app', 'eu-west-1'))) ?? '', /valid region/)
    assert.match((await login(token.replace('DBUser=app', 'DBUser=admin'), { user: 'admin' })) ?? '', /signature/)
    assert.match((await login(token.replace('Expires=900', 'Expires=9000'))) ?? '', /too long/)
    assert.match((await login(await tokenOf({ ...api.credentials, secretAccessKey: 'x' }))) ?? '', /signature/)
    for (const text of ['secret', '', 'a/?b', '/?Action=connect', 'http://x/?Action=connect', `${token}#a b`])
      assert.notEqual(await login(text), undefined, text)
  })

  it('needs the right rds-db:connect for the user and the cluster', async () => {
    const client = new iam.IAMClient({ endpoint: api.endpoint, region: 'local-1', credentials: api.credentials })
    await client.send(new iam.CreateUserCommand({ UserName: 'developer' }))
    const { AccessKey } = await client.send(new iam.CreateAccessKeyCommand({ UserName: 'developer' }))
    const keys = { accessKeyId: AccessKey?.AccessKeyId ?? '', secretAccessKey: AccessKey?.SecretAccessKey ?? '' }
    const token = await tokenOf(keys)
    assert.match((await login(token)) ?? '', /developer is not authorized to perform rds-db:connect/)
    assert.match((await login(token, { isSession: true })) ?? '', /not authorized/)
    const Resource = `arn:aws:rds-db:local-1:${api.plane.account}:dbuser:${CLUSTER}/app`
    const Statement = [{ Effect: 'Allow', Action: 'rds-db:connect', Resource }]
    const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement })
    await client.send(new iam.PutUserPolicyCommand({ UserName: 'developer', PolicyName: 'app', PolicyDocument }))
    client.destroy()
    assert.equal(await login(token), undefined)
    assert.match((await login(token, { cluster: 'cluster-OTHER' })) ?? '', /not authorized/)
    assert.match((await login(await tokenOf(keys, 'admin'), { user: 'admin' })) ?? '', /not authorized/)
  })

  it('can be made with temporary credentials', async () => {
    const client = new sts.STSClient({ endpoint: api.endpoint, region: 'local-1', credentials: api.credentials })
    const { Credentials } = await client.send(new sts.GetSessionTokenCommand({}))
    client.destroy()
    const { AccessKeyId = '', SecretAccessKey = '', SessionToken = '' } = Credentials ?? {}
    const token = await tokenOf({
      accessKeyId: AccessKeyId,
      secretAccessKey: SecretAccessKey,
      sessionToken: SessionToken,
    })
    assert.equal(await login(token), undefined)
  })
})

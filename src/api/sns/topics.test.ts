import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type PublishInput, SNS } from '@aws-sdk/client-sns'
import { signingOf, userWithPolicy } from '../../../test/support/api/account-fixture.ts'
import { NotifyingApi } from '../../../test/support/api/notifying-api.ts'

const policyOf = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement })

describe('a topic', () => {
  const region = new NotifyingApi()
  const attributesOf = async (TopicArn: string) => (await region.sns.getTopicAttributes({ TopicArn })).Attributes ?? {}
  const set = (TopicArn: string, AttributeName: string, AttributeValue: string) =>
    region.sns.setTopicAttributes({ TopicArn, AttributeName, AttributeValue })

  it('has attributes and tags, is created once, and takes its subscriptions with it', async () => {
    const { sns, api } = region
    const request = { Name: 'Team_1', Attributes: { DisplayName: 'Team' }, Tags: [{ Key: 'a', Value: '1' }] }
    const { TopicArn = '' } = await sns.createTopic(request)
    assert.equal(TopicArn, `arn:aws:sns:local-1:${api.plane.account}:Team_1`)
    assert.equal((await sns.createTopic(request)).TopicArn, TopicArn)
    await assert.rejects(sns.createTopic({ ...request, Attributes: { DisplayName: 'Other' } }), /already exists/)
    await set(TopicArn, 'HTTPSuccessFeedbackSampleRate', '0')
    await set(TopicArn, 'DisplayName', '')
    await sns.tagResource({ ResourceArn: TopicArn, Tags: [{ Key: 'b', Value: '2' }] })
    await sns.untagResource({ ResourceArn: TopicArn, TagKeys: ['a'] })
    assert.deepEqual((await sns.listTagsForResource({ ResourceArn: TopicArn })).Tags, [{ Key: 'b', Value: '2' }])
    const subscription = await region.subscribe(TopicArn, '/team')
    const expected = { DisplayName: '', HTTPSuccessFeedbackSampleRate: '0', SubscriptionsConfirmed: '1' }
    assert.partialDeepStrictEqual(await attributesOf(TopicArn), expected)
    assert.deepEqual((await sns.listTopics({})).Topics, [{ TopicArn }])
    await sns.deleteTopic({ TopicArn })
    await sns.deleteTopic({ TopicArn })
    await assert.rejects(attributesOf(TopicArn), { name: 'NotFoundException' })
    await assert.rejects(region.attributesOf(subscription), { name: 'NotFoundException' })
    assert.deepEqual((await sns.listSubscriptions({})).Subscriptions, [])
  })

  it('refuses invalid input and missing features, and changes nothing', async () => {
    const { sns, web } = region
    const TopicArn = await region.createTopic('strict')
    const before = await attributesOf(TopicArn)
    await assert.rejects(region.createTopic('a.fifo', { FifoTopic: 'true' }), /no FIFO topics/)
    await assert.rejects(region.createTopic('a:b'), /Name: it must have/)
    for (const [name, value, message] of [
      ['Policy', '', /Syntax errors/],
      [
        'Policy',
        policyOf({ Effect: 'Allow', Principal: { AWS: '111122223333' }, Action: '*', Resource: '*' }),
        /Invalid principal/,
      ],
      ['DisplayName', 'a\r\nBcc: b', /control characters/],
      ['DeliveryPolicy', '{"http": {"defaultHealthyRetryPolicy": {"numRetries": 101}}}', /numRetries must be/],
      ['KmsMasterKeyId', 'alias/absent', /is not found/],
      ['HTTPFailureFeedbackRoleArn', 'arn:aws:iam::111122223333:role/a', /deliveries are not logged/],
      ['constructor', 'a', /no attribute constructor/],
    ] as const)
      await assert.rejects(set(TopicArn, name, value), message)
    const subscription = { TopicArn, Protocol: 'http', Endpoint: web.url }
    for (const [more, message] of [
      [{ Protocol: 'sqs' }, /supports http, https/],
      [{ Protocol: 'https' }, /starts with https:/],
      [{ Endpoint: web.url.replace('//', '//a:b@') }, /need the protocol https/],
      [{ Attributes: { FilterPolicy: '{"a": {"b": [1]}}' } }, /must have a list of conditions/],
      [{ Attributes: { RedrivePolicy: '{}' } }, /no SQS/],
    ] as const)
      await assert.rejects(sns.subscribe({ ...subscription, ...more }), message)
    const messages: readonly [Partial<PublishInput>, RegExp][] = [
      [{ Message: '' }, /must not be empty/],
      [{ Message: 'ä'.repeat((128 << 10) + 1) }, /at most 262144 bytes/],
      [{ Subject: 'a\nb' }, /no line breaks/],
      [{ MessageStructure: 'json' }, /"default"/],
      [{ MessageAttributes: { a: { DataType: 'Number', StringValue: 'x' } } }, /such a value/],
      [{ TopicArn: TopicArn.replace('local-1', 'local-2') }, /a topic in local-1/],
    ]
    for (const [more, message] of messages)
      await assert.rejects(sns.publish({ TopicArn, Message: 'a', ...more }), message)
    assert.deepEqual(await attributesOf(TopicArn), before)
  })

  it('keeps messages and tokens out of the log of API calls', async () => {
    const { sns, web, api } = region
    const TopicArn = await region.createTopic('logged')
    await sns.subscribe({ TopicArn, Protocol: 'http', Endpoint: `${web.url}/logged` })
    const { Token } = await web.confirmation('/logged')
    await sns.confirmSubscription({ TopicArn, Token })
    const MessageAttributes = { kind: { DataType: 'String', StringValue: 'confidential' } }
    await sns.publish({ TopicArn, Subject: 'confidential', Message: 'confidential', MessageAttributes })
    const logged = JSON.stringify(api.calls.slice(-2))
    assert.match(logged, /ConfirmSubscription.*:logged.*Publish.*:logged/)
    assert.doesNotMatch(logged, new RegExp(`confidential|${Token}`))
  })

  it('has subscriptions that lose the scope of a filter policy with the policy', async () => {
    const SubscriptionArn = await region.subscribe(await region.createTopic('scope'), '/scope')
    const scopeAfter = async (AttributeName: string, AttributeValue: string) => {
      await region.sns.setSubscriptionAttributes({ SubscriptionArn, AttributeName, AttributeValue })
      return (await region.attributesOf(SubscriptionArn)).FilterPolicyScope
    }
    // Terraform sets this scope before its policy.
    assert.equal(await scopeAfter('FilterPolicyScope', 'MessageBody'), undefined)
    assert.equal(await scopeAfter('FilterPolicy', '{"a": {"b": [1]}}'), 'MessageBody')
    assert.equal(await scopeAfter('FilterPolicy', '{}'), undefined)
    assert.equal(await scopeAfter('FilterPolicy', '{"a": [1]}'), 'MessageAttributes')
  })

  it('is open to users and other accounts only as far as policies allow', async () => {
    const { api } = region
    const TopicArn = await region.createTopic('guarded')
    await region.subscribe(TopicArn, '/guarded')
    const { id } = api.plane.accounts.create('member', Date.now())
    const member = new SNS(signingOf(api, id))
    const user = new SNS(await userWithPolicy(api, 'reader', [{ Effect: 'Allow', Action: 'sns:Get*', Resource: '*' }]))
    const denied = { name: 'AuthorizationErrorException' }
    await user.getTopicAttributes({ TopicArn })
    for (const each of [member, user]) await assert.rejects(each.publish({ TopicArn, Message: 'no' }), denied)
    const AWS = [id, `arn:aws:iam::${api.plane.account}:user/reader`]
    await set(
      TopicArn,
      'Policy',
      policyOf({ Effect: 'Allow', Principal: { AWS }, Action: 'sns:*', Resource: TopicArn }),
    )
    await member.publish({ TopicArn, Message: 'member' })
    await user.publish({ TopicArn, Message: 'user' })
    assert.deepEqual(await region.texts('/guarded', 2), ['member', 'user'])
    await assert.rejects(member.deleteTopic({ TopicArn }), denied)
    await set(TopicArn, 'Policy', policyOf({ Effect: 'Deny', Principal: '*', Action: '*', Resource: '*' }))
    await assert.rejects(region.sns.publish({ TopicArn, Message: 'no' }), denied)
    await region.sns.deleteTopic({ TopicArn })
    await member.createTopic({ Name: 'own' })
    await assert.rejects(api.plane.accounts.delete(id), /still has 1 SNS topic/)
  })

  it("shows an endpoint's credentials only to callers that may subscribe it", async () => {
    const { sns, api, web } = region
    const url = web.url.replace('http:', 'https:')
    await region.restart({ BOREALIS_NOTIFICATION_TARGETS: url })
    await region.stop()
    const TopicArn = await region.createTopic('credentials')
    const read = { Effect: 'Allow', Action: ['sns:Get*', 'sns:List*'], Resource: '*' }
    const subscribe = { Effect: 'Allow', Action: 'sns:Subscribe', Resource: TopicArn }
    const byMail = { ...subscribe, Condition: { StringEquals: { 'sns:Protocol': 'email' } } }
    const user = async (name: string, ...more: object[]) => new SNS(await userWithPolicy(api, name, [read, ...more]))
    const [auditor, mailer, deployer] = [
      await user('auditor'),
      await user('mailer', byMail),
      await user('deployer', subscribe),
    ]
    for (const [login, masked] of [
      ['user:sesame', 'user:****'],
      ['me@home:open@sesame', 'me@home:****'],
      ['sesame', '****'],
      ['sesame:', '****'],
    ]) {
      const [Endpoint, shown] = [login, masked].map((each) => url.replace('//', `//${each}@`))
      const { SubscriptionArn } = await sns.subscribe({
        TopicArn,
        Protocol: 'https',
        Endpoint,
        ReturnSubscriptionArn: true,
      })
      const seenBy = async (client: SNS) =>
        (await client.getSubscriptionAttributes({ SubscriptionArn })).Attributes?.Endpoint
      assert.deepEqual(await Promise.all([auditor, mailer, deployer].map(seenBy)), [shown, shown, Endpoint])
    }
    assert.doesNotMatch(JSON.stringify([await auditor.listSubscriptions({}), api.calls]), /sesame/)
  })
})

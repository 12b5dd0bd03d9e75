import assert from 'node:assert/strict'
import dns from 'node:dns'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire, syncBuiltinESMExports } from 'node:module'
import { connect, type LookupFunction } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, it } from 'node:test'
import { createServer, setDefaultCACertificates } from 'node:tls'
import { promisify } from 'node:util'
import { SNS } from '@aws-sdk/client-sns'
import { AccountClients, signingOf, userWithPolicy } from '../../../test/support/api/account-fixture.ts'
import { listen, MailReceiver, WebReceiver } from '../../../test/support/api/notification-receivers.ts'
import { NotifyingApi } from '../../../test/support/api/notifying-api.ts'
import { pause, until } from '../../../test/support/harness/waiting.ts'
import { createAuthority, issueServer } from '../../system/crypto/certificates.ts'

/** AWS's own verifier of signatures. */
const Validator = createRequire(import.meta.url)('sns-validator')

describe('a message', () => {
  const region = new NotifyingApi()
  afterEach(async () => {
    region.web.statusFor = () => 200
    await region.restart()
  })
  const publish = async (TopicArn: string, ...messages: string[]): Promise<void> => {
    for (const Message of messages) await region.sns.publish({ TopicArn, Message })
  }
  const lastError = (arn: string | undefined, pattern: RegExp) =>
    until(`${pattern}`, async () => pattern.test((await region.attributesOf(arn)).LastDeliveryError ?? ''))
  const storedBytes = (): Buffer => Buffer.from(region.api.plane.database.serialize())

  it('reaches an HTTP endpoint only between its confirmation and its end', async () => {
    const { sns, web } = region
    const TopicArn = await region.createTopic('life')
    const request = { TopicArn, Protocol: 'http', Endpoint: `${web.url}/life` }
    assert.equal((await sns.subscribe(request)).SubscriptionArn, 'pending confirmation')
    await publish(TopicArn, 'too early')
    const { SubscribeURL = '' } = await web.confirmation('/life')
    assert.equal((await fetch(`${SubscribeURL}0`)).status, 400)
    assert.equal(
      (await sns.listSubscriptionsByTopic({ TopicArn })).Subscriptions?.[0]?.SubscriptionArn,
      'PendingConfirmation',
    )
    assert.equal((await fetch(SubscribeURL)).status, 200)
    const { SubscriptionArn } = await sns.subscribe(request)
    const MessageAttributes = { size: { DataType: 'Number', StringValue: '3' } }
    const { MessageId } = await sns.publish({ TopicArn, Subject: 'größer', Message: 'a\n"b"', MessageAttributes })
    const [message = {}] = await web.received('/life', 1)
    assert.partialDeepStrictEqual(message, {
      ...{ Type: 'Notification', MessageId, TopicArn, Subject: 'größer', Message: 'a\n"b"' },
      MessageAttributes: { size: { Type: 'Number', Value: '3' } },
    })
    assert.equal(web.at('/life')[0]?.headers['x-amz-sns-subscription-arn'], SubscriptionArn)
    const { UnsubscribeURL = '' } = message
    assert.equal((await fetch(UnsubscribeURL.replace(/&Token=.*/, ''))).status, 400)
    assert.equal((await fetch(UnsubscribeURL)).status, 200)
    await assert.rejects(region.attributesOf(SubscriptionArn), { name: 'NotFoundException' })
  })

  it('has signatures that AWS’s validator accepts, and goes only to HTTPS servers with a trusted certificate', async () => {
    const { sns, api } = region
    const validity = { nowMs: Date.now(), days: 1 }
    const authority = createAuthority('test', validity)
    const tls = issueServer(authority, ['127.0.0.1'], validity)
    using web = await WebReceiver.start(tls)
    // The validator fetches certificates only by HTTPS.
    const front = createServer({ key: tls.key, cert: tls.certificate }, (client) => {
      const server = connect(Number(new URL(api.endpoint).port), '127.0.0.1')
      client
        .on('error', () => {})
        .pipe(server.on('error', () => {}))
        .pipe(client)
    }).unref()
    await region.restart({
      BOREALIS_NOTIFICATION_TARGETS: web.url,
      BOREALIS_API_URL: `https://127.0.0.1:${await listen(front)}`,
    })
    const TopicArn = await region.createTopic('signed')
    const Endpoint = `${web.url.replace('//', '//user:open%40sesame@')}/signed`
    const { SubscriptionArn } = await sns.subscribe({
      TopicArn,
      Protocol: 'https',
      Endpoint,
      ReturnSubscriptionArn: true,
    })
    await lastError(SubscriptionArn, /certificate/)
    setDefaultCACertificates([authority.certificate])
    const confirmation = await web.confirmation('/signed')
    await sns.confirmSubscription({ TopicArn, Token: confirmation.Token, AuthenticateOnUnsubscribe: 'true' })
    await sns.publish({ TopicArn, Message: 'größer\n', Subject: 'one' })
    await web.received('/signed', 1)
    await sns.setTopicAttributes({ TopicArn, AttributeName: 'SignatureVersion', AttributeValue: '2' })
    await publish(TopicArn, 'two')
    const [first = {}, second = {}] = await web.received('/signed', 2)
    const validator = new Validator(/^127\.0\.0\.1:\d+$/)
    const validate = promisify(validator.validate.bind(validator))
    for (const message of [confirmation, first, second]) await validate(message)
    assert.deepEqual([first.SignatureVersion, second.SignatureVersion], ['1', '2'])
    await assert.rejects(validate({ ...second, Message: 'other' }), /signature is invalid/)
    assert.equal((await fetch(first.UnsubscribeURL ?? '')).status, 403)

    assert.equal(web.at('/signed')[0]?.headers.authorization, `Basic ${btoa('user:open@sesame')}`)
    assert.equal((await region.attributesOf(SubscriptionArn)).Endpoint, Endpoint)
    const { Subscriptions = [] } = await sns.listSubscriptionsByTopic({ TopicArn })
    assert.match(Subscriptions[0]?.Endpoint ?? '', /\/\/user:\*{4}@127/)
    for (const secret of ['sesame', 'PRIVATE KEY']) assert.ok(!storedBytes().includes(secret), secret)
    assert.doesNotMatch(JSON.stringify(api.calls), /sesame/)
    front.close()
  })

  async function restartWithHealthyEndpoints(): Promise<void> {
    await region.stop()
    // An endpoint first has to refuse a retry that the stop has interrupted. Otherwise it accepts that message twice.
    await fetch(region.web.url)
    region.web.statusFor = () => 200
    await region.restart()
  }

  it('keeps its place in the order while its endpoint fails, and delays no other endpoint', async () => {
    const { web } = region
    const topic = await region.createTopic('order')
    const failing = await region.subscribe(topic, '/failing')
    await region.subscribe(topic, '/hanging')
    await region.subscribe(topic, '/healthy')
    web.statusFor = (path) => (path === '/hanging' ? undefined : path === '/failing' ? 503 : 200)
    const texts = Array.from({ length: 12 }, (_, i) => `${i}`)
    await publish(topic, ...texts)
    assert.deepEqual(await region.texts('/healthy', 12), texts)
    await lastError(failing, /status 503/)
    assert.equal((await region.attributesOf(failing)).PendingMessages, '12')
    await until('the request hangs', () => web.at('/hanging').length === 1)
    await restartWithHealthyEndpoints()
    assert.deepEqual([await region.texts('/failing', 12), await region.texts('/hanging', 12)], [texts, texts])
    const [interrupted, repeated] = web.at('/hanging')
    assert.equal(repeated?.body, interrupted?.body)
    await until('nothing is stored', () => !region.api.plane.database.prepare('SELECT 1 FROM sns_message').get())
    assert.equal((await region.attributesOf(failing)).LastDeliveryError, undefined)
  })

  it('is not sent by a manager that has lost its lease', async () => {
    const topic = await region.createTopic('fenced')
    const arn = await region.subscribe(topic, '/fenced')
    await region.restart({}, () => Promise.reject(new Error('the lease is lost')))
    await publish(topic, 'kept')
    await lastError(arn, /lease is lost/)
    assert.deepEqual(region.web.at('/fenced'), [])
    await region.restart()
    assert.deepEqual(await region.texts('/fenced', 1), ['kept'])
  })

  it('is discarded if the endpoint rejects it, or its delivery policy has no more retries', async () => {
    const { web } = region
    const topic = await region.createTopic('poison')
    const DeliveryPolicy = JSON.stringify({ healthyRetryPolicy: { numRetries: 2, numNoDelayRetries: 2 } })
    await region.subscribe(topic, '/rejecting')
    await region.subscribe(topic, '/limited', { DeliveryPolicy })
    web.statusFor = (path, body) => (body.includes('"bad"') ? (path === '/limited' ? 500 : 413) : 200)
    await publish(topic, 'bad', 'good')
    assert.deepEqual([await region.texts('/rejecting', 1), await region.texts('/limited', 1)], [['good'], ['good']])
    assert.deepEqual([web.at('/rejecting').length, web.at('/limited').length], [2, 4])
    assert.equal(region.said.filter((line) => /:poison:.* was discarded/.test(line)).length, 2)
  })

  it('is retried only after the statuses 5xx and 429', async () => {
    const { web } = region
    const topic = await region.createTopic('statuses')
    await region.subscribe(topic, '/statuses')
    const seen = new Set<string>()
    web.statusFor = (_, body) => (seen.has(body) ? 200 : seen.add(body) && Number(JSON.parse(body).Message))
    await publish(topic, '302', '401', '403', '404', '409', '429', '500', '200')
    assert.deepEqual(await region.texts('/statuses', 3), ['429', '500', '200'])
  })

  it('does not hold up later messages if the endpoint fails only on this one', async () => {
    const { web } = region
    const TopicArn = await region.createTopic('overtaken')
    const DeliveryPolicy = JSON.stringify({
      healthyRetryPolicy: { numRetries: 30, minDelayTarget: 2, maxDelayTarget: 2 },
    })
    const paths = ['/overtaken', '/scheduled']
    const arns = [
      await region.subscribe(TopicArn, '/overtaken'),
      await region.subscribe(TopicArn, '/scheduled', { DeliveryPolicy }),
    ]
    web.statusFor = (_, body) => (body.includes('"bad"') ? 500 : 200)
    const bad = Array.from({ length: 7 }, () => 'bad')
    await publish(TopicArn, ...bad, 'alarm', 'ok')
    for (const path of paths) assert.deepEqual(await region.texts(path, 2), ['alarm', 'ok'])
    for (const arn of arns)
      await until(
        'only the failing messages wait',
        async () => (await region.attributesOf(arn)).PendingMessages === '7',
      )
    await restartWithHealthyEndpoints()
    for (const path of paths) assert.deepEqual(await region.texts(path, 9), ['alarm', 'ok', ...bad])
  })

  it('is discarded, oldest first, when the backlog of its account is full', async () => {
    const topic = await region.createTopic('full')
    const arn = await region.subscribe(topic, '/full')
    await region.stop()
    await publish(topic, ...Array.from({ length: 66 }, (_, i) => `${i}`.padEnd(256 << 10)))
    await region.restart()
    await until('the queue is empty', async () => (await region.attributesOf(arn)).PendingMessages === '0')
    const numbers = (await region.texts('/full', 1)).map(Number)
    assert.deepEqual(
      numbers,
      Array.from({ length: 63 }, (_, i) => i + 3),
    )
    assert.match(region.said.join('\n'), /exceeds 16 MiB: its 3 oldest messages were discarded/)
  })

  it('is filtered, raw, or has a text for each protocol', async () => {
    const { sns, web } = region
    const TopicArn = await region.createTopic('forms')
    await region.subscribe(TopicArn, '/raw', { RawMessageDelivery: 'true', FilterPolicy: '{"kind": ["wanted"]}' })
    for (const StringValue of ['other', 'wanted'])
      await sns.publish({
        ...{ TopicArn, MessageStructure: 'json', Message: JSON.stringify({ default: 'no', http: StringValue }) },
        MessageAttributes: { kind: { DataType: 'String', StringValue } },
      })
    const { body, headers } = await until('a request', () => web.at('/raw')[0])
    assert.deepEqual([body, headers['x-amz-sns-rawdelivery']], ['wanted', 'true'])
  })

  it('is stored encrypted with the KMS key of its topic, and waits while that is disabled', async () => {
    using clients = new AccountClients(region.api)
    const { KeyId } = (await clients.call('kms', 'CreateKey')).KeyMetadata as { KeyId: string }
    const topic = await region.createTopic('encrypted', { KmsMasterKeyId: KeyId })
    const arn = await region.subscribe(topic, '/encrypted', {
      DeliveryPolicy: '{"healthyRetryPolicy": {"numRetries": 0}}',
    })
    await region.stop()
    await publish(topic, 'confidential')
    assert.ok(!storedBytes().includes('confidential'))
    await clients.call('kms', 'DisableKey', { KeyId })
    await assert.rejects(publish(topic, 'refused'), { name: 'KMSDisabledException' })
    await region.sns.setTopicAttributes({
      TopicArn: topic,
      AttributeName: 'KmsMasterKeyId',
      AttributeValue: 'alias/aws/sns',
    })
    await publish(topic, 'second')
    await region.restart()
    await lastError(arn, /disabled/)
    await clients.call('kms', 'EnableKey', { KeyId })
    assert.deepEqual(await region.texts('/encrypted', 2), ['confidential', 'second'])
  })

  it('goes to no address that the operator does not allow: by its URL, a redirect, DNS, or a later change', async (t) => {
    const lookup: LookupFunction = (_name, _options, callback) => callback(null, [{ address: '127.0.0.1', family: 4 }])
    const resolver = t.mock.method(dns, 'lookup', lookup)
    syncBuiltinESMExports()
    t.after(() => {
      resolver.mock.restore()
      syncBuiltinESMExports()
    })
    const { sns, web } = region
    const TopicArn = await region.createTopic('guarded')
    const subscribe = async (Endpoint: string) =>
      (await sns.subscribe({ TopicArn, Protocol: 'http', Endpoint, ReturnSubscriptionArn: true })).SubscriptionArn
    const named = web.url.replace('127.0.0.1', 'hooks.test')
    await assert.rejects(subscribe(`${named}/named`), /must add it to BOREALIS_NOTIFICATION_TARGETS/)

    web.statusFor = (path) => ({ '/redirecting': 307, '/waiting': 503 })[path] ?? 200
    const redirecting = await subscribe(`${web.url}/redirecting`)
    await lastError(redirecting, /status 307, and redirects are not followed/)
    const waiting = await subscribe(`${web.url}/waiting`)
    await region.restart({ BOREALIS_NOTIFICATION_TARGETS: named })
    await lastError(waiting, /is not allowed/)
    await lastError(await subscribe(`${named}/named`), /hooks.test resolves to a private address/)
    assert.deepEqual(
      web.requests.filter(({ path }) => ['/moved', '/named'].includes(path)),
      [],
    )

    await region.restart({ BOREALIS_NOTIFICATION_TARGETS: `${named}, 127.0.0.1/32` })
    await web.confirmation('/named')
    await sns.deleteTopic({ TopicArn })
  })

  it('is sent as e-mail through the operator’s server', async () => {
    const { sns } = region
    using server = await MailReceiver.start()
    const TopicArn = await region.createTopic('mail', { DisplayName: 'Shop "DB"' })
    const subscribe = (Endpoint: string, Protocol = 'email') => sns.subscribe({ TopicArn, Protocol, Endpoint })
    await assert.rejects(subscribe('team@example.com'), /must name a server in BOREALIS_SMTP/)
    await region.restart({
      BOREALIS_NOTIFICATION_TARGETS: '*@example.com',
      BOREALIS_SMTP: `smtp://user:p%40ss@127.0.0.1:${server.port}`,
      BOREALIS_SMTP_FROM: 'db@example.com',
    })
    await assert.rejects(subscribe('team@example.org'), /is not allowed/)
    await assert.rejects(subscribe('team@example.org, team@example.com'), /must be an e-mail address/)
    await subscribe('team@example.com')
    const confirmation = await server.next()
    assert.deepEqual(confirmation.commands.slice(1, 4), [
      `AUTH PLAIN ${btoa('\0user\0p@ss')}`,
      'MAIL FROM:<db@example.com>',
      'RCPT TO:<team@example.com>',
    ])
    assert.equal((await fetch(/http:\S+/.exec(confirmation.text)?.[0] ?? '')).status, 200)
    server.refusals.push('554 spam', '451 later')
    await publish(TopicArn, 'rejected')
    await sns.publish({ TopicArn, Subject: 'Disk', Message: 'first\n.\nlast' })
    const { text } = await server.next()
    for (const part of [/^From: "Shop \\"DB\\"" <db@/m, /^Subject: Disk$/m, /^first\n\.\nlast$/m, /Action=Unsubscribe/])
      assert.match(text, part)
    await subscribe('robot@example.com', 'email-json')
    assert.match((await server.next()).text, /"Type": "SubscriptionConfirmation"/)
  })

  it('invokes a function until it succeeds, if its subscriber may', async () => {
    const { sns, api } = region
    using directory = mkdtempDisposableSync(join(tmpdir(), 'borealis-sns-'))
    const [list, output] = [join(directory.path, 'functions.json'), join(directory.path, 'event')]
    writeFileSync(list, JSON.stringify({ notify: ['/bin/false'] }))
    await region.restart({ BOREALIS_FUNCTIONS: list })
    const TopicArn = await region.createTopic('function')
    const Endpoint = `arn:aws:lambda:${api.region}:${api.plane.account}:function:notify`
    const request = { TopicArn, Protocol: 'lambda', Endpoint }
    await assert.rejects(sns.subscribe({ ...request, Endpoint: `${Endpoint}2` }), /must add it to BOREALIS_FUNCTIONS/)
    const user = new SNS(await userWithPolicy(api, 'subscriber', [{ Effect: 'Allow', Action: 'sns:*', Resource: '*' }]))
    await assert.rejects(user.subscribe(request), /not authorized to perform: lambda:InvokeFunction/)
    const { id } = api.plane.accounts.create('member', Date.now())
    const member = new SNS(signingOf(api, id))
    const own = { ...(await member.createTopic({ Name: 'own' })), Endpoint: Endpoint.replace(api.plane.account, id) }
    await assert.rejects(member.subscribe({ ...request, ...own }), /belong to the first account/)

    const { SubscriptionArn } = await sns.subscribe(request)
    await publish(TopicArn, 'hello')
    await lastError(SubscriptionArn, /function failed/)
    writeFileSync(list, JSON.stringify({ notify: ['/usr/bin/tee', output] }))
    await until('it is delivered', async () => (await region.attributesOf(SubscriptionArn)).PendingMessages === '0')
    assert.partialDeepStrictEqual(JSON.parse(readFileSync(output, 'utf8')), {
      Records: [
        { EventSource: 'aws:sns', EventSubscriptionArn: SubscriptionArn, Sns: { Message: 'hello', Subject: null } },
      ],
    })
  })

  it('arrives within a second', async () => {
    const topic = await region.createTopic('quick')
    await region.subscribe(topic, '/quick')
    const delays: number[] = []
    for (let count = 1; count <= 5; count++) {
      await pause(50 * count)
      await publish(topic, 'now')
      const publishedMs = performance.now()
      await region.web.received('/quick', count)
      delays.push(performance.now() - publishedMs)
    }
    // The median, as other tests share the CPUs.
    assert.ok((delays.sort((a, b) => a - b)[2] ?? 0) < 1000, `${delays}`)
  })
})

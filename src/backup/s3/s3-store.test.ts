/** Features that only stores in S3 have. `../object-stores.test.ts` tests their requests. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, it } from 'node:test'
import { S3_CREDENTIALS, S3Server } from '../../../test/support/fakes/s3-server.ts'
import { openStore } from '../repository/store-location.ts'
import { parseS3Location } from './s3-location.ts'
import { S3Store } from './s3-store.ts'

describe('lifecycle rules of a bucket', () => {
  const expiry = '<Expiration><Days>30</Days></Expiration>'
  const moving = (to: string): string => `<Transition><Days>30</Days><StorageClass>${to}</StorageClass></Transition>`
  const under = (prefix: string): string => `<Filter><Prefix>${prefix}</Prefix></Filter>`
  const deletes = 'deletes objects after 30 days'
  const RULES: readonly (readonly [rule: string, harm?: string])[] = [
    [`<Filter/>${expiry}`, deletes],
    [`<Prefix>some</Prefix>${expiry}`, deletes],
    [`${under('some/prefix/data/abc')}${expiry}`, deletes],
    [
      `<Filter><And><Prefix>some/</Prefix><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></And></Filter>${expiry}`,
      deletes,
    ],
    [`${under('')}<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>`, 'deletes objects from 2030-01-01 on'],
    [`${under('')}${moving('STANDARD_IA')}${moving('DEEP_ARCHIVE')}`, 'moves objects to DEEP_ARCHIVE'],
    [`${under('')}${moving('GLACIER_IR')}`],
    [`${under('logs/')}${expiry}`],
    [`<Prefix>logs/</Prefix>${expiry}`],
    [`${under('some/prefix/exports/')}${expiry}`],
    [`<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>${expiry}`],
    [`${under('')}<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>`],
    [`${under('')}<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>`],
  ]

  it('are harmful when they are enabled, and delete or archive objects of backups', async () => {
    await using server = await S3Server.start()
    const store = new S3Store(parseS3Location(server.location, {}), S3_CREDENTIALS)
    assert.deepEqual(await store.harmfulRules(), [])
    server.lifecycleRules = ['Enabled', 'Disabled']
      .flatMap((status) => RULES.map(([rule], i) => `<Rule><ID>r${i}</ID><Status>${status}</Status>${rule}</Rule>`))
      .join('')
    const expected = RULES.flatMap(([, harm], i) => (harm === undefined ? [] : [`"r${i}" ${harm}`]))
    assert.deepEqual(await store.harmfulRules(), expected)
  })

  it('do not count as absent when they cannot be read', async () => {
    await using server = await S3Server.start('AWS’s policy for exports')
    const store = new S3Store(parseS3Location(server.location, {}), S3_CREDENTIALS)
    await assert.rejects(store.harmfulRules(), { code: 'Forbidden' })
  })
})

describe('the metadata of an EC2 instance', () => {
  it('is only asked for credentials when the operator wants that', async (context) => {
    await using server = await S3Server.start()
    let requests = 0
    const { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey } = S3_CREDENTIALS
    const role = { AccessKeyId, SecretAccessKey, Token: '', Expiration: new Date(Date.now() + 3_600_000) }
    await using metadata = createServer(({ url = '' }, response) => {
      requests++
      response.setHeader('connection', 'close').end(url.endsWith('/role') ? JSON.stringify(role) : 'role')
    })
    await once(metadata.listen(0, '127.0.0.1'), 'listening')
    // The client reads the variables of the process. It must find nothing but this server.
    const { env } = process
    context.after(() => {
      process.env = env
    })
    process.env = {
      AWS_EC2_METADATA_SERVICE_ENDPOINT: `http://127.0.0.1:${(metadata.address() as AddressInfo).port}`,
      ...{ AWS_CONFIG_FILE: '/dev/null', AWS_SHARED_CREDENTIALS_FILE: '/dev/null', AWS_DEFAULTS_MODE: 'auto' },
    }
    await assert.rejects(openStore(server.location), { code: 'Forbidden', message: /AWS_EC2_METADATA_DISABLED=false/ })
    const keys = { AWS_ACCESS_KEY_ID: AccessKeyId, AWS_SECRET_ACCESS_KEY: SecretAccessKey }
    await (await openStore(server.location, {}, keys)).create('a', Buffer.from('a'))
    assert.equal(requests, 0)
    process.env.AWS_EC2_METADATA_DISABLED = 'false'
    assert.equal(`${await (await openStore(server.location)).read('a')}`, 'a')
    assert.ok(requests > 0)
  })
})

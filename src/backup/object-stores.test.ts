import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { S3_CREDENTIALS, S3_REGION, S3Server } from '../../test/support/fakes/s3-server.ts'
import { NetworkRelay } from '../../test/support/faults/network-relay.ts'
import { openStore } from './repository/store-location.ts'
import { parseS3Location } from './s3/s3-location.ts'
import { S3Store } from './s3/s3-store.ts'
import { FolderStore } from './stores/folder-store.ts'
import type { ObjectStore } from './stores/object-store.ts'
import { StoreError } from './stores/store-error.ts'

const hasCode = (code: string) => (error: unknown) => error instanceof StoreError && error.code === code

const listed = async (store: ObjectStore, folder: string): Promise<string[]> =>
  (await Array.fromAsync(store.list(folder))).sort()

const root = mkdtempSync(join(tmpdir(), 'borealis-store-'))
after(() => rmSync(root, { recursive: true }))

let server: S3Server
before(async () => {
  server = await S3Server.start()
})
after(() => server[Symbol.asyncDispose]())

const s3Store = (credentials = S3_CREDENTIALS): S3Store =>
  new S3Store(parseS3Location(server.location, {}), credentials, { pauseMs: 1 })

for (const [name, open] of [
  ['a folder', () => new FolderStore(root)],
  ['an S3 service', s3Store],
] as const)
  describe(`${name} as a backup store`, () => {
    it('keeps the first content of each key', async () => {
      const store = open()
      const contents = Array.from({ length: 8 }, (_, i) => new Uint8Array(1000).fill(i))
      const outcomes = await Promise.all(contents.map((content) => store.create('race/one', content)))
      const winner = outcomes.indexOf('created')
      assert.equal(outcomes.filter((outcome) => outcome === 'created').length, 1)
      assert.deepEqual(new Uint8Array(await store.read('race/one')), contents[winner])
    })

    it('replaces an object that is damaged', async () => {
      const store = open()
      await store.create('damaged/a', Buffer.from('damage'))
      await store.replace('damaged/a', Buffer.from('content'))
      assert.equal(`${await store.read('damaged/a')}`, 'content')
      assert.deepEqual(await listed(store, 'damaged/'), ['damaged/a'])
    })

    it('lists and deletes the objects of a folder', async () => {
      const store = open()
      const keys = Array.from({ length: 10 }, (_, i) => `many/a/${i}`)
      for (const key of [...keys, 'many-others/1']) await store.create(key, new Uint8Array(1))
      assert.deepEqual(await listed(store, 'many/'), keys)
      await store.delete([...keys.slice(1), 'many/missing', 'nothing/here'])
      assert.deepEqual(await listed(store, 'many/'), ['many/a/0'])
      assert.deepEqual(await listed(store, 'nothing/'), [])
      await assert.rejects(store.read('many/a/1'), hasCode('NotFound'))
    })
  })

describe('a folder', () => {
  it('is not created, unless it belongs to the home: the disk that should be there may be missing', async () => {
    const missing = join(root, 'missing')
    await assert.rejects(new FolderStore(missing).create('a/b', new Uint8Array()), hasCode('BadLocation'))
    await assert.rejects(listed(new FolderStore(missing), 'a/'), hasCode('BadLocation'))
    const own = new FolderStore(missing, { isCreated: true })
    assert.deepEqual(await listed(own, 'a/'), [])
    assert.equal(await own.create('a/b', new Uint8Array()), 'created')
  })

  it('neither misses nor accepts objects while its disk is not mounted', async () => {
    const place = join(root, 'mount')
    mkdirSync(place)
    const store = new FolderStore(place)
    await store.create('a/b', new Uint8Array(1))
    renameSync(place, `${place}-disk`)
    mkdirSync(place)
    const away = { code: 'BadLocation', retryable: true, message: /disk is mounted/ }
    await assert.rejects(store.read('a/b'), away)
    await assert.rejects(new FolderStore(place).read('a/b'), away)
    await assert.rejects(listed(store, 'a/'), away)
    await assert.rejects(store.create('a/c', new Uint8Array(1)), away)
    await assert.rejects(store.delete(['a/b']), away)
    assert.deepEqual(readdirSync(place), [])
    renameSync(`${place}-disk`, place)
    assert.deepEqual(await listed(store, 'a/'), ['a/b'])
  })

  it('does not list a folder as empty that it cannot examine', async () => {
    symlinkSync('loop', join(root, 'loop'))
    await assert.rejects(listed(new FolderStore(root), 'loop/'), hasCode('Unavailable'))
  })

  it('refuses objects when its disk would have too little free space', async () => {
    const store = new FolderStore(root, { freeBytesMin: Number.MAX_SAFE_INTEGER })
    await assert.rejects(store.create('full/a', new Uint8Array()), hasCode('Full'))
    assert.deepEqual(await listed(store, 'full/'), [])
  })

  it('reports a file where a folder must be', async () => {
    mkdirSync(join(root, 'blocked'))
    writeFileSync(join(root, 'blocked/a'), '')
    await assert.rejects(new FolderStore(root).create('blocked/a/b', new Uint8Array()), StoreError)
  })
})

describe('requests to an S3 service', () => {
  it('are repeated when the service is busy, and when an answer is lost or incomplete', async () => {
    const faults = ['busy', 'lost', 'busy', undefined, 'cut', undefined, 'lost', 'busy'] as const
    let i = 0
    server.fault = () => faults[i++]
    const store = s3Store()
    // The first attempt that the service receives succeeds, but its answer is lost.
    assert.equal(await store.create('lost/a', Buffer.from('content')), 'exists')
    assert.equal(`${await store.read('lost/a')}`, 'content')
    await store.delete(['lost/a'])
    assert.deepEqual(await listed(store, 'lost/'), [])
    assert.ok(i >= faults.length)
    server.fault = () => undefined
  })

  for (const fault of ['empty 404', 'text 404', 'page 404', 'no bucket', 'page 200'] as const)
    it(`take "${fault}" neither for a missing object nor for success`, async (context) => {
      context.after(() => {
        server.fault = () => undefined
      })
      const store = s3Store()
      const requests = {
        create: () => store.create('proxy/a', Buffer.from('content')),
        list: async () => assert.deepEqual(await listed(store, 'proxy/'), ['proxy/a']),
        // A page with status 200 is only recognised after the request, and is not an object.
        ...(fault !== 'page 200' && {
          read: async () => assert.equal(`${await store.read('proxy/a')}`, 'content'),
          delete: () => store.delete(['proxy/a']),
        }),
      }
      for (const request of Object.values(requests)) {
        server.fault = () => fault
        await assert.rejects(request(), { retryable: true })
        await assert.rejects(store.read('proxy/a'), { retryable: true })
        let faults = 1
        server.fault = () => (faults-- > 0 ? fault : undefined)
        await request()
      }
      assert.equal(server.objects.delete('some/prefix/proxy/a'), fault === 'page 200')
    })

  for (const timing of [{ silentMsMax: 200 }, { requestMsMax: 200 }])
    it(`end when an answer stalls, with ${Object.keys(timing)}`, async () => {
      await using stalling = await S3Server.start()
      stalling.objects.set('some/prefix/a', Buffer.from('content'))
      stalling.fault = () => 'stalled'
      const store = new S3Store(parseS3Location(stalling.location, {}), S3_CREDENTIALS, { ...timing, triesMax: 1 })
      await assert.rejects(store.read('a'), hasCode('Unavailable'))
      await assert.rejects(listed(store, ''), hasCode('Unavailable'))
    })

  it('transfer objects once over a link that is slower than their time limits', async () => {
    await using far = await S3Server.start()
    using link = new NetworkRelay()
    Object.assign(link, { bytesPerSecond: 125_000, roundTripMs: 300 })
    const { port } = new URL(far.endpoint)
    const location = far.location.replace(`:${port}`, `:${await link.forward(Number(port))}`)
    const timing = { silentMsMax: 4000, requestMsMax: 4000, triesMax: 2 }
    const store = new S3Store(parseS3Location(location, {}), S3_CREDENTIALS, timing)
    const content = randomBytes(600_000)
    far.objects.set('some/prefix/down', content)
    const [read] = await Promise.all([store.read('down'), store.replace('up', content)])
    assert(content.equals(read) && content.equals(far.objects.get('some/prefix/up')!))
    assert(link.bytes < 1.3 * 2 * content.length, `${link.bytes} bytes were transferred`)
  })

  for (const service of ['Backblaze B2', 'a bucket with Object Lock'] as const)
    it(`are accepted by ${service}`, async () => {
      await using other = await S3Server.start(service)
      const store = new S3Store(parseS3Location(other.location, {}), S3_CREDENTIALS, { pauseMs: 1 })
      for (const key of ['a/1', 'a/2', 'a/2']) await store.create(key, Buffer.from(key))
      await store.replace('a/1', Buffer.from('again'))
      await store.delete(['a/2'])
      assert.deepEqual([await listed(store, 'a/'), `${await store.read('a/1')}`], [['a/1'], 'again'])
    })

  it('fail after several attempts', async () => {
    server.fault = () => 'busy'
    const { requests } = server
    await assert.rejects(s3Store().read('a'), { code: 'Unavailable', message: /503 \(SlowDown\)/ })
    assert.equal(server.requests - requests, 8)
    server.fault = () => undefined
  })

  it('fail with wrong or missing credentials', async () => {
    const store = s3Store({ ...S3_CREDENTIALS, secretAccessKey: 'wrong' })
    await assert.rejects(store.read('a'), { code: 'Forbidden', message: /SignatureDoesNotMatch/ })
    await assert.rejects(openStore('s3://bucket', {}, {}), { code: 'Forbidden', message: /set AWS_ACCESS_KEY_ID/ })
  })
})

describe('the location of a backup store', () => {
  it('names bucket, prefix, endpoint and region', () => {
    assert.deepEqual(parseS3Location('s3://my-bucket/a/b/?endpoint=http://127.0.0.1:9000&region=x', {}), {
      bucket: 'my-bucket',
      prefix: 'a/b/',
      endpoint: 'http://127.0.0.1:9000',
      region: 'x',
    })
    assert.deepEqual(parseS3Location('s3://my-bucket', { AWS_REGION: S3_REGION }), {
      bucket: 'my-bucket',
      prefix: '',
      endpoint: `https://s3.${S3_REGION}.amazonaws.com`,
      region: S3_REGION,
    })
  })

  for (const wrong of [
    'relative/folder',
    's3://',
    's3://Bucket',
    's3://bucket/../other',
    's3://bucket?endpoint=ftp://x',
    's3://bucket?endpoint=http://user:secret@x',
    's3://bucket?key=1',
  ])
    it(`is refused: ${wrong}`, () => assert.rejects(openStore(wrong, {}, {}), hasCode('BadLocation')))
})
